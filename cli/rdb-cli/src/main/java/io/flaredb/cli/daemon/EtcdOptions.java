package io.flaredb.cli.daemon;

import com.google.common.collect.Maps;
import io.flaredb.etcd.EtcdServer;
import io.flaredb.net.HostAndPort;
import io.flaredb.server.StoreServer;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;

/** The option that serves etcd key spaces. */
public final class EtcdOptions {
    private static final String OPTION = "--etcd-addr";

    @Spec(Spec.Target.MIXEE)
    @SuppressWarnings("NullAway.Init")
    private CommandSpec mixee;

    @Option(
            names = OPTION,
            paramLabel = "[NAME=]HOST:PORT,...",
            description =
                    "Serve the etcd v3 API at this address; port 0 selects a free port. Each NAME is a separate key space, and is \"default\" if omitted. Default: off.")
    private @Nullable String addresses;

    /** The running servers, in the order of the option. */
    public record Started(Map<String, EtcdServer> servers) {
        /**
         * Returns the field of the ready line with a leading space, or nothing if the API is off.
         */
        public String describe() {
            return servers.isEmpty()
                    ? ""
                    : " etcd " + format(Maps.transformValues(servers, EtcdServer::address));
        }

        /** Closes these servers, and then their store. */
        public void close(Runnable closeStore) {
            servers.values().forEach(EtcdServer::close);
            closeStore.run();
        }
    }

    /** Returns the address of each key space, or throws a {@link ParameterException}. */
    public Map<String, HostAndPort> parse() {
        Map<String, HostAndPort> parsed = new LinkedHashMap<>();
        if (addresses == null) {
            return parsed;
        }
        try {
            for (String item : addresses.split(",", -1)) {
                int equals = item.indexOf('=');
                String name =
                        equals < 0 ? EtcdServer.DEFAULT_NAME : item.substring(0, equals).strip();
                var _ = EtcdServer.namespaceOf(name);
                if (parsed.put(name, HostAndPort.parse(item.substring(equals + 1).strip()))
                        != null) {
                    throw new IllegalArgumentException(
                            "key space \"%s\" occurs twice; give each address its own NAME="
                                    .formatted(name));
                }
            }
        } catch (IllegalArgumentException e) {
            throw new ParameterException(mixee.commandLine(), OPTION + ": " + e.getMessage(), e);
        }
        return parsed;
    }

    /** Starts the servers. If that fails, it closes them and the store. */
    public Started start(StoreServer store, Runnable closeStore) {
        Started started = new Started(new LinkedHashMap<>());
        try {
            parse().forEach((name, address) ->
                    started.servers().put(name, EtcdServer.start(store, name, address)));
            return started;
        } catch (RuntimeException | Error e) {
            started.close(closeStore);
            throw e;
        }
    }

    /** Returns the option that makes a child process serve these addresses. */
    public static List<String> arguments(Map<String, HostAndPort> addresses) {
        return addresses.isEmpty() ? List.of() : List.of(OPTION + '=' + format(addresses));
    }

    private static String format(Map<String, HostAndPort> addresses) {
        return addresses.entrySet().stream()
                .map(each ->
                        (each.getKey().equals(EtcdServer.DEFAULT_NAME) ? "" : each.getKey() + '=')
                                + each.getValue())
                .collect(Collectors.joining(","));
    }
}
