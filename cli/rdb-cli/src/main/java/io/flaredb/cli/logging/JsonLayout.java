package io.flaredb.cli.logging;

import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.classic.spi.IThrowableProxy;
import ch.qos.logback.classic.spi.ThrowableProxyUtil;
import ch.qos.logback.core.LayoutBase;
import com.google.gson.JsonObject;
import org.slf4j.event.KeyValuePair;

/**
 * Formats a log event as a JSON object on one line. The event's key-value pairs become fields.
 *
 * <p>Logback's JSON encoder nests those pairs in an array, which log collectors cannot index.
 * Thread-safe.
 */
final class JsonLayout extends LayoutBase<ILoggingEvent> {
    private final boolean stackTraces;

    JsonLayout(boolean stackTraces) {
        this.stackTraces = stackTraces;
    }

    @Override
    public String doLayout(ILoggingEvent event) {
        JsonObject json = new JsonObject();
        json.addProperty("time", LineLayout.TIME.format(event.getInstant()));
        json.addProperty("level", event.getLevel().toString());
        json.addProperty("logger", event.getLoggerName());
        json.addProperty("message", event.getFormattedMessage());
        if (event.getKeyValuePairs() != null) {
            for (KeyValuePair pair : event.getKeyValuePairs()) {
                switch (pair.value) {
                    case Long number -> json.addProperty(pair.key, number);
                    case Integer number -> json.addProperty(pair.key, number);
                    case null, default -> json.addProperty(pair.key, String.valueOf(pair.value));
                }
            }
        }
        IThrowableProxy thrown = event.getThrowableProxy();
        if (thrown != null) {
            json.addProperty("error", LineLayout.causes(thrown));
            if (stackTraces) {
                json.addProperty("stack_trace", ThrowableProxyUtil.asString(thrown));
            }
        }
        return json + "\n";
    }
}
