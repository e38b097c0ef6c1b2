package io.flaredb.cli.daemon;

import io.flaredb.cli.command.Converters;
import io.flaredb.proto.label.StoreLabels;
import io.flaredb.server.StoreOptions;
import java.util.HashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.Option;
import picocli.CommandLine.TypeConversionException;

/** The {@code --labels} option: where a store runs. */
public final class LabelsOption {
    @Option(
            names = "--labels",
            paramLabel = "KEY=VALUE,...",
            converter = LabelsConverter.class,
            description =
                    "Up to 16 labels of this store, for example zone=eu-1a,rack=7. The replicas of a region are placed on stores with different values of zone. Default: none.")
    private @Nullable Labels labels;

    public StoreOptions applyTo(StoreOptions options) {
        return labels == null ? options : options.withLabels(labels.byKey());
    }

    /** Wraps the map, which picocli would otherwise parse itself. */
    record Labels(Map<String, String> byKey) {}

    static final class LabelsConverter implements ITypeConverter<Labels> {
        @Override
        public Labels convert(String text) {
            Map<String, String> labels = new HashMap<>();
            for (String label : text.split(",", -1)) {
                String[] keyAndValue = label.split("=", 2);
                if (keyAndValue.length != 2) {
                    throw new TypeConversionException(
                            "'" + label + "' is not KEY=VALUE; for example, use zone=a");
                }
                if (labels.put(keyAndValue[0], keyAndValue[1]) != null) {
                    throw new TypeConversionException(
                            "'" + text + "' has the key " + keyAndValue[0] + " twice");
                }
            }
            return new Labels(Converters.parse(labels, StoreLabels::copyOf));
        }
    }
}
