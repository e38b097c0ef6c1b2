package io.flaredb.rpc.auth;

import io.grpc.Status;
import io.micrometer.core.instrument.FunctionCounter;
import io.micrometer.core.instrument.MeterRegistry;
import java.net.InetSocketAddress;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongSupplier;
import java.util.regex.Pattern;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.spi.LoggingEventBuilder;

/**
 * Writes denials, tunnels and administrative actions to the logger {@value #LOGGER}, at the info
 * level and with key-value pairs. Every value is printable ASCII of bounded length.
 *
 * <p>Denials and tunnels are rate-limited, because any caller could otherwise displace all other
 * entries. Each user has a separate limit, so one user cannot hide the denials of another.
 * Thread-safe.
 */
public final class AuditLog {
    /** The name of the SLF4J logger. */
    public static final String LOGGER = "io.flaredb.audit";

    static final int MAX_ENTRIES_PER_CALLER = 20;
    static final long WINDOW_NANOS = TimeUnit.SECONDS.toNanos(10);
    private static final int MAX_CALLERS = 100;
    private static final int MAX_VALUE_CHARS = 1_024;
    private static final String OTHER_CALLERS = "(others)";

    /** An administrator may paste a complete token where a token ID or a name is expected. */
    private static final Pattern TOKEN = Pattern.compile("flaredb_[\\w-]{32,}");

    private final Logger log;
    private final LongSupplier nanoClock;
    private final AtomicLong unauthenticated = new AtomicLong();
    private final AtomicLong permissionDenied = new AtomicLong();

    // Guarded by this.
    private final Map<String, Long> denialsInWindow = new HashMap<>();
    private final Map<String, Long> tunnelsInWindow = new HashMap<>();
    private long windowStartNanos;

    AuditLog() {
        this(LoggerFactory.getLogger(LOGGER), System::nanoTime);
    }

    AuditLog(Logger log, LongSupplier nanoClock) {
        this.log = log;
        this.nanoClock = nanoClock;
        this.windowStartNanos = nanoClock.getAsLong();
    }

    /** Publishes the number of denials, including those that the rate limit has suppressed. */
    public void registerMetrics(MeterRegistry registry) {
        if (registry.find("flaredb.auth.denials").meter() != null) {
            return; // the servers of one process share this log, and Micrometer would warn
        }
        Map.of("unauthenticated", unauthenticated, "permission_denied", permissionDenied)
                .forEach((reason, count) ->
                        FunctionCounter.builder("flaredb.auth.denials", count, AtomicLong::get)
                                .description("Requests that were denied")
                                .tag("reason", reason)
                                .register(registry));
    }

    /**
     * Records that a request was rejected. Does nothing unless the status is UNAUTHENTICATED or
     * PERMISSION_DENIED.
     */
    public void denied(CallerIdentity caller, String operation, Status status) {
        switch (status.getCode()) {
            case UNAUTHENTICATED -> unauthenticated.incrementAndGet();
            case PERMISSION_DENIED -> permissionDenied.incrementAndGet();
            default -> {
                return;
            }
        }
        if (isWithinLimit(denialsInWindow, caller.name())) {
            withResult(entry("denied", caller, operation), status).log("access denied");
        }
    }

    /**
     * Records that an administrative action is about to run. This entry remains if the process dies
     * during the action.
     *
     * @param arguments must not contain a secret or a stored value
     */
    public void started(CallerIdentity caller, String operation, String arguments) {
        entry("admin_started", caller, operation)
                .addKeyValue("arguments", printable(arguments))
                .log("administrative action started");
    }

    /** Records the result of an administrative action. */
    public void finished(CallerIdentity caller, String operation, String arguments, Status result) {
        withResult(
                        entry("admin_finished", caller, operation)
                                .addKeyValue("arguments", printable(arguments)),
                        result)
                .log("administrative action finished");
    }

    /**
     * Records that this server relays a connection.
     *
     * @param source the local address of that connection, which the target logs as its peer
     */
    public void tunnelOpened(
            CallerIdentity caller, InetSocketAddress source, InetSocketAddress target) {
        if (isWithinLimit(tunnelsInWindow, caller.name())) {
            entry("tunnel", caller, "OpenTunnel")
                    .addKeyValue("source", format(source))
                    .addKeyValue("target", format(target))
                    .log("tunnel opened");
        }
    }

    /** Reports the suppressed entries if their window has ended. Call it periodically. */
    public synchronized void reportSuppressed() {
        long now = nanoClock.getAsLong();
        if (now - windowStartNanos < WINDOW_NANOS) {
            return;
        }
        endWindow(denialsInWindow, "denials");
        endWindow(tunnelsInWindow, "tunnels");
        windowStartNanos = now;
    }

    private void endWindow(Map<String, Long> counts, String kind) {
        counts.forEach((name, count) -> {
            if (count > MAX_ENTRIES_PER_CALLER) {
                log.atInfo()
                        .addKeyValue("event", kind + "_suppressed")
                        .addKeyValue("user", name)
                        .addKeyValue("count", count - MAX_ENTRIES_PER_CALLER)
                        .log("further " + kind + " were not logged");
            }
        });
        counts.clear();
    }

    private synchronized boolean isWithinLimit(Map<String, Long> counts, String caller) {
        reportSuppressed();
        String name = printable(caller);
        boolean isTracked = counts.size() < MAX_CALLERS || counts.containsKey(name);
        return counts.merge(isTracked ? name : OTHER_CALLERS, 1L, Long::sum)
                <= MAX_ENTRIES_PER_CALLER;
    }

    private LoggingEventBuilder entry(String event, CallerIdentity caller, String operation) {
        LoggingEventBuilder entry =
                log.atInfo()
                        .addKeyValue("event", event)
                        .addKeyValue("user", printable(caller.name()))
                        .addKeyValue("auth", authenticationOf(caller));
        if (!caller.tokenId().isEmpty()) {
            entry = entry.addKeyValue("token_id", printable(caller.tokenId()));
        }
        if (caller.address() instanceof InetSocketAddress address) {
            entry = entry.addKeyValue("peer", format(address));
        }
        return entry.addKeyValue("operation", printable(operation));
    }

    private static String format(InetSocketAddress address) {
        String host = address.getHostString();
        return printable((host.contains(":") ? "[" + host + "]" : host) + ":" + address.getPort());
    }

    private static String authenticationOf(CallerIdentity caller) {
        return switch (caller.kind()) {
            case ANONYMOUS, EMBEDDED -> "none";
            case NODE -> "certificate";
            case USER -> {
                if (caller.forwarded()) {
                    yield "forwarded";
                }
                yield caller.tokenId().isEmpty()
                                || caller.tokenId().startsWith(CallerIdentity.COMMON_NAME)
                        ? "certificate"
                        : "token";
            }
        };
    }

    private static LoggingEventBuilder withResult(LoggingEventBuilder entry, Status status) {
        LoggingEventBuilder result =
                entry.addKeyValue("result", status.getCode().name().toLowerCase(Locale.ROOT));
        String reason = status.getDescription();
        return reason == null ? result : result.addKeyValue("reason", printable(reason));
    }

    /** Removes tokens, and escapes all but printable ASCII so that a caller cannot forge a line. */
    public static String printable(String value) {
        String start = value.substring(0, Math.min(value.length(), 2 * MAX_VALUE_CHARS));
        String text = TOKEN.matcher(start).replaceAll("(token)");
        StringBuilder escaped = new StringBuilder();
        for (int i = 0; i < text.length(); i++) {
            if (escaped.length() >= MAX_VALUE_CHARS) {
                return escaped + "...";
            }
            char c = text.charAt(i);
            if (c >= ' ' && c <= '~') {
                escaped.append(c);
            } else {
                escaped.append("\\u%04x".formatted((int) c));
            }
        }
        return escaped.toString();
    }
}
