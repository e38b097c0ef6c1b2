package io.flaredb.cli.daemon;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.cli.output.Encoding;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.Option;
import picocli.CommandLine.TypeConversionException;

/** The {@code --initial-regions} option: the split keys of a new cluster. */
public final class InitialRegionsOption {
    @Option(
            names = "--initial-regions",
            paramLabel = "KEY,KEY",
            converter = SplitKeysConverter.class,
            description =
                    "Split keys for the regions of a new cluster: UTF-8, comma-separated, in"
                            + " ascending order. Default: one region.")
    private @Nullable SplitKeys splitKeys;

    /** Returns the split keys in ascending order. An empty list means one region. */
    public List<Bytes> splitKeys() {
        return splitKeys == null ? List.of() : splitKeys.keys();
    }

    /** Wraps the list, which picocli would otherwise parse itself. */
    record SplitKeys(List<Bytes> keys) {}

    /** Parses {@code KEY,KEY}. A split key cannot contain a comma. */
    static final class SplitKeysConverter implements ITypeConverter<SplitKeys> {
        @Override
        public SplitKeys convert(String text) {
            List<Bytes> keys = new ArrayList<>();
            for (String part : text.split(",", -1)) {
                Bytes key = key(text, part);
                if (!keys.isEmpty() && key.compareTo(keys.getLast()) <= 0) {
                    throw new TypeConversionException(
                            "'"
                                    + text
                                    + "' has "
                                    + key
                                    + " after "
                                    + keys.getLast()
                                    + "; split keys must be unique and in ascending order");
                }
                keys.add(key);
            }
            return new SplitKeys(List.copyOf(keys));
        }

        private static Bytes key(String text, String part) {
            Bytes key = Bytes.utf8(part);
            if (Encoding.hasReplacementCharacter(part)) {
                throw new TypeConversionException("'" + text + "' is not valid UTF-8");
            }
            String problem = SizeLimits.keyProblem(key.size());
            if (problem != null) {
                throw new TypeConversionException("'" + text + "': " + problem);
            }
            return key;
        }
    }
}
