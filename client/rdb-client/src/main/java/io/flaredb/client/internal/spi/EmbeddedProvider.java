package io.flaredb.client.internal.spi;

import io.flaredb.client.EmbeddedOptions;
import io.flaredb.client.FlareDbException;
import io.flaredb.net.flow.Timer;
import java.nio.file.Path;

/**
 * Opens a store in this process. Implementations are loaded with {@link java.util.ServiceLoader}.
 */
public interface EmbeddedProvider {
    /**
     * Opens the store in a data directory.
     *
     * @param timer must remain open until the backend is closed
     * @throws FlareDbException if the directory cannot be opened
     */
    Backend open(Path dataDir, EmbeddedOptions options, Timer timer);
}
