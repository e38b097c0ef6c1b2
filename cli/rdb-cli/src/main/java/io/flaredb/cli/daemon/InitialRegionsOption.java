package io.flaredb.cli.daemon;

import io.flaredb.bytes.Bytes;
import io.flaredb.cli.command.Converters;
import io.flaredb.cli.output.Encoding;
import io.flaredb.server.InitialRegions;
import java.util.List;
import java.util.stream.Stream;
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
            String subject = "'" + text + "'";
            if (Encoding.hasReplacementCharacter(text)) {
                throw new TypeConversionException(subject + " is not valid UTF-8");
            }
            List<Bytes> keys = Stream.of(text.split(",", -1)).map(Bytes::utf8).toList();
            return new SplitKeys(
                    Converters.parse(keys, all -> InitialRegions.checkSplitKeys(subject, all)));
        }
    }
}
