package io.flaredb.cli.daemon;

import com.google.common.collect.Maps;
import com.google.common.collect.Sets;
import io.flaredb.cli.daemon.EtcdValues.ClientUrl;
import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.UsageException;
import io.flaredb.cli.tls.SecurityOptions;
import io.flaredb.etcd.EtcdServer;
import io.flaredb.etcd.EtcdServerOptions;
import io.flaredb.etcd.proto.Retention;
import io.flaredb.etcd.request.EtcdRequestLimits;
import io.flaredb.net.HostAndPort;
import io.flaredb.net.tls.TlsFileException;
import io.flaredb.net.tls.TlsFiles;
import io.flaredb.node.tls.DedicatedCertificateCheck;
import io.flaredb.server.StoreServer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Function;
import java.util.function.ToIntFunction;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

/** The options that serve etcd key spaces. Each has one value per key space. Not thread-safe. */
public final class EtcdOptions {
    private static final String OPTION = "--etcd-addr";
    private static final String CA = "--etcd-trusted-ca-file";
    private static final String CERT = "--etcd-cert-file";
    private static final String KEY = "--etcd-key-file";
    private static final String URL = "--etcd-advertise-client-url";
    private static final String MODE = "--etcd-auto-compaction-mode";
    private static final String RETENTION = "--etcd-auto-compaction-retention";
    private static final String TXN_OPS = "--etcd-max-txn-ops";
    private static final String REQUEST_BYTES = "--etcd-max-request-bytes";

    @Spec(Spec.Target.MIXEE)
    @SuppressWarnings("NullAway.Init")
    private CommandSpec mixee;

    @Option(
            names = OPTION,
            paramLabel = "[NAME=]HOST:PORT,...",
            description =
                    "Serve the etcd v3 API at this address; port 0 selects a free port. Each NAME is a separate key space, and is \"default\" if omitted. Default: off.")
    private @Nullable String addresses;

    @Option(
            names = CA,
            paramLabel = "[NAME=]FILE,...",
            description =
                    "PEM file with the CAs of a key space's clients. Its port then requires a certificate of these CAs, which gives access to this key space and to nothing else. Needs TLS on the node, or --insecure. Default: the node's TLS and users.")
    private @Nullable String caFiles;

    @Option(
            names = CERT,
            paramLabel = "[NAME=]FILE,...",
            description =
                    "PEM file with the server certificate of a key space that has --etcd-trusted-ca-file.")
    private @Nullable String certificateFiles;

    @Option(
            names = KEY,
            paramLabel = "[NAME=]FILE,...",
            description = "PEM file with the private key of --etcd-cert-file.")
    private @Nullable String keyFiles;

    @Option(
            names = URL,
            paramLabel = "[NAME=]URL,...",
            description =
                    "The URL of this node in a key space's member list, for clients behind NAT or a load balancer. Default: from --etcd-addr, or on all interfaces from --advertise-addr.")
    private @Nullable String clientUrls;

    @Option(
            names = MODE,
            paramLabel = "[NAME=]MODE,...",
            description =
                    "The unit of --etcd-auto-compaction-retention: periodic for an age, or revision. Default: periodic.")
    private @Nullable String compactionModes;

    @Option(
            names = RETENTION,
            paramLabel = "[NAME=]VALUE,...",
            description =
                    "The history that automatic compaction keeps: hours, a duration such as 30m, or a number of revisions. Default: 0, which turns it off.")
    private @Nullable String retentions;

    @Option(
            names = TXN_OPS,
            paramLabel = "[NAME=]N,...",
            description =
                    "Maximum number of operations in an etcd transaction, from 1 to 32768. Default: 128.")
    private @Nullable String maxTxnOps;

    @Option(
            names = REQUEST_BYTES,
            paramLabel = "[NAME=]N,...",
            description =
                    "Maximum size of an etcd write request in bytes, from 1 to 12582912 (12 MiB). Default: 1572864.")
    private @Nullable String maxRequestBytes;

    private final Map<String, TlsFiles> tlsFiles = new LinkedHashMap<>();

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

    /** Throws a {@link UsageException} if an option is invalid. Reads no files. */
    public void check() {
        // Without a key space, this still rejects the other options.
        for (String name : Sets.union(parse().keySet(), Set.of(EtcdServer.DEFAULT_NAME))) {
            optionsOf(name);
        }
    }

    /** Returns the address of each key space. */
    private Map<String, HostAndPort> parse() {
        return parse(OPTION, addresses, HostAndPort::parse);
    }

    /** Parses a list of {@code [NAME=]VALUE}. */
    private <T> Map<String, T> parse(
            String option, @Nullable String list, Function<String, T> converter) {
        Map<String, T> parsed = new LinkedHashMap<>();
        if (list == null) {
            return parsed;
        }
        try {
            for (String item : list.split(",", -1)) {
                int equals = item.indexOf('=');
                String name =
                        equals < 0 ? EtcdServer.DEFAULT_NAME : item.substring(0, equals).strip();
                EtcdServer.namespaceOf(name);
                if (parsed.put(name, converter.apply(item.substring(equals + 1).strip())) != null) {
                    throw new IllegalArgumentException(
                            "key space \"%s\" occurs twice; give it one value, or name another key space with NAME="
                                    .formatted(name));
                }
            }
        } catch (IllegalArgumentException e) {
            throw invalid(option, e);
        }
        return parsed;
    }

    private static UsageException invalid(String option, IllegalArgumentException cause) {
        return new UsageException(option + ": " + cause.getMessage(), cause);
    }

    /** Parses an option whose key spaces must have an address. */
    private <T> Map<String, T> setting(
            String option, @Nullable String list, Function<String, T> converter) {
        Map<String, T> values = parse(option, list, converter);
        for (String name : values.keySet()) {
            if (!parse().containsKey(name)) {
                throw new UsageException(
                        "%s is set for the key space \"%s\", but %s has only %s; use NAME=VALUE"
                                .formatted(option, name, OPTION, parse().keySet()));
            }
        }
        return values;
    }

    /** Returns the addresses that have TLS exactly if the node has it. */
    Stream<HostAndPort> addressesWithoutOwnTls() {
        Set<String> secured = setting(CA, caFiles, Path::of).keySet();
        return Maps.filterKeys(parse(), name -> !secured.contains(name)).values().stream();
    }

    /** Loads the files of the key spaces that have their own CA, after the node's files. */
    void loadTls(SecurityOptions node) {
        Map<String, Path> authorities = setting(CA, caFiles, Path::of);
        Map<String, Path> certificates = setting(CERT, certificateFiles, Path::of);
        Map<String, Path> keys = setting(KEY, keyFiles, Path::of);
        for (String name : parse().keySet()) {
            Path ca = authorities.get(name);
            Path certificate = certificates.get(name);
            Path key = keys.get(name);
            if (ca == null && certificate == null && key == null) {
                continue;
            }
            if (ca == null || certificate == null || key == null) {
                throw new UsageException(
                        "key space \"%s\" needs all of %s, %s and %s, or none"
                                .formatted(name, CA, CERT, KEY));
            }
            if (node.isLoopbackOnly()) {
                throw new CommandException(
                        ExitCode.USAGE,
                        "%s needs TLS on the node, because its own port and its console would serve the key space \"%s\" without a certificate; set --tls-ca, --tls-cert and --tls-key (see 'flaredb cert'), or add --insecure to accept that"
                                .formatted(CA, name));
            }
            try {
                tlsFiles.put(
                        name,
                        new DedicatedCertificateCheck(ca, certificate, node.files())
                                .load(key, node.clock()));
            } catch (TlsFileException e) {
                throw new CommandException(ExitCode.FAILED, String.valueOf(e.getMessage()));
            }
        }
    }

    /** Returns the files that {@link #loadTls} has loaded, by key space. */
    Map<String, TlsFiles> tlsFiles() {
        return tlsFiles;
    }

    EtcdServerOptions optionsOf(String name) {
        ClientUrl url = setting(URL, clientUrls, EtcdValues::url).get(name);
        return new EtcdServerOptions(
                tlsFiles.get(name),
                url == null ? null : url.toString(),
                new EtcdRequestLimits(
                        limitOf(name, TXN_OPS, maxTxnOps, EtcdRequestLimits::txnOperations),
                        limitOf(
                                name,
                                REQUEST_BYTES,
                                maxRequestBytes,
                                EtcdRequestLimits::writeBytes)),
                retentionOf(name));
    }

    private int limitOf(
            String name,
            String option,
            @Nullable String list,
            ToIntFunction<EtcdRequestLimits> limit) {
        int max = limit.applyAsInt(EtcdRequestLimits.MAX);
        return setting(option, list, text -> (int) EtcdValues.integer(text, 1, max))
                .getOrDefault(name, limit.applyAsInt(EtcdRequestLimits.DEFAULT));
    }

    private @Nullable Retention retentionOf(String name) {
        var mode =
                setting(MODE, compactionModes, EtcdValues::compactionMode)
                        .getOrDefault(name, EtcdValues::age);
        try {
            return mode.apply(setting(RETENTION, retentions, text -> text).getOrDefault(name, "0"))
                    .orElse(null);
        } catch (IllegalArgumentException e) {
            throw invalid(RETENTION, e);
        }
    }

    /** Starts the servers. If that fails, it closes them and the store. */
    public Started start(StoreServer store, Runnable closeStore) {
        Started started = new Started(new LinkedHashMap<>());
        try {
            parse().forEach((name, address) ->
                    started.servers()
                            .put(name, EtcdServer.start(store, name, address, optionsOf(name))));
            store.node().services().withdrawPrevious();
            return started;
        } catch (RuntimeException | Error e) {
            started.close(closeStore);
            throw e;
        }
    }

    /** Returns these options for a child process, given the mapping to its addresses. */
    public List<String> arguments(UnaryOperator<HostAndPort> toOwn) {
        Map<String, String> own =
                Map.of(
                        OPTION,
                        format(parse(OPTION, addresses, toOwn.compose(HostAndPort::parse))),
                        URL,
                        format(parse(URL, clientUrls, text -> EtcdValues.url(text).map(toOwn))));
        List<String> arguments = new ArrayList<>();
        for (OptionSpec option : mixee.options()) {
            String name = option.longestName();
            if (name.startsWith("--etcd-") && option.getValue() instanceof String value) {
                arguments.add(name + '=' + own.getOrDefault(name, value));
            }
        }
        return arguments;
    }

    private static String format(Map<String, ?> values) {
        return values.entrySet().stream()
                .map(each ->
                        (each.getKey().equals(EtcdServer.DEFAULT_NAME) ? "" : each.getKey() + '=')
                                + each.getValue())
                .collect(Collectors.joining(","));
    }
}
