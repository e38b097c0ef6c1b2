package io.flaredb.client;

import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.function.Supplier;

/**
 * Validates the tokens of another supplier. Neither its description nor its error messages contain
 * a token.
 */
final class TokenSupplier implements Supplier<String> {
    private static final int MAX_TOKEN_CHARS = 1024;

    private final String source;
    private final Supplier<String> supplier;

    private TokenSupplier(String source, Supplier<String> supplier) {
        this.source = source;
        this.supplier = supplier;
    }

    static TokenSupplier of(Supplier<String> supplier) {
        return supplier instanceof TokenSupplier validated
                ? validated
                : new TokenSupplier("the token", supplier);
    }

    /** Returns a supplier that reads the file on every call. */
    static TokenSupplier ofFile(Path file) {
        return new TokenSupplier("the token in " + file, () -> read(file));
    }

    private static String read(Path file) {
        try (InputStream in = Files.newInputStream(file)) {
            return new String(in.readNBytes(2 * MAX_TOKEN_CHARS), StandardCharsets.UTF_8)
                    .replace("\uFEFF", "");
        } catch (NoSuchFileException e) {
            throw new InvalidRequestException("token file " + file + " does not exist", e);
        } catch (IOException e) {
            throw new InvalidRequestException("cannot read token file " + file + ": " + e, e);
        }
    }

    /**
     * Returns the token without surrounding white space.
     *
     * @throws InvalidRequestException if there is no token, or if it cannot be sent in a header
     */
    @Override
    public String get() {
        String supplied = supplier.get();
        String token = supplied == null ? "" : supplied.strip();
        if (token.isEmpty()) {
            throw new InvalidRequestException(source + " is empty");
        }
        if (token.length() > MAX_TOKEN_CHARS || token.chars().anyMatch(c -> c <= ' ' || c > '~')) {
            throw new InvalidRequestException(
                    source
                            + " is malformed; it must have at most "
                            + MAX_TOKEN_CHARS
                            + " printable ASCII characters and no spaces, and a file must be UTF-8");
        }
        return token;
    }

    @Override
    public String toString() {
        return "(hidden)";
    }
}
