package io.flaredb.cli.daemon;

import io.flaredb.cli.command.Converters;
import io.flaredb.cli.output.UsageException;
import io.flaredb.net.HostAndPort;
import io.flaredb.rpc.address.ServerAddress;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** The options that set a server's listen address and advertised address. */
public final class AddressOptions {

    @Option(
            names = "--listen-addr",
            paramLabel = "HOST:PORT",
            description =
                    "Address to listen on; port 0 selects a free port. 0.0.0.0 and [::] listen on"
                            + " all interfaces, and require --advertise-addr. Default:"
                            + " 127.0.0.1:2379; 127.0.0.1:20160 for a store on its own port.")
    private @Nullable HostAndPort listen;

    @Option(
            names = "--advertise-addr",
            paramLabel = "HOST:PORT",
            converter = Converters.AdvertisedAddress.class,
            description =
                    "Address at which clients and other servers reach this one; port 0 stands for"
                            + " the listen port. Default: the listen address.")
    private @Nullable HostAndPort advertised;

    @Option(
            names = "--addr",
            paramLabel = "HOST:PORT",
            converter = Converters.AdvertisedAddress.class,
            description = "Sets both --listen-addr and --advertise-addr.")
    private @Nullable HostAndPort both;

    /** Returns whether the command line has any of these options. */
    public boolean isGiven() {
        return listen != null || advertised != null || both != null;
    }

    /**
     * Returns the addresses.
     *
     * @param defaultAddress applies if none of the options is given
     * @throws UsageException if the options contradict each other or are incomplete
     */
    public ServerAddress address(String defaultAddress) {
        if (both != null) {
            if (listen != null || advertised != null) {
                throw new UsageException(
                        "--addr sets both addresses; use either --addr, or --listen-addr and"
                                + " --advertise-addr");
            }
            return ServerAddress.of(both);
        }
        if (listen == null) {
            if (advertised != null) {
                throw new UsageException(
                        "--advertise-addr requires --listen-addr, for example 0.0.0.0:"
                                + advertised.port());
            }
            return ServerAddress.of(HostAndPort.parse(defaultAddress));
        }
        if (advertised != null) {
            return new ServerAddress(listen, advertised);
        }
        if (listen.isWildcard()) {
            throw new UsageException(
                    "--listen-addr "
                            + listen
                            + " is a wildcard address; add --advertise-addr with the address at"
                            + " which clients and other servers reach this one");
        }
        return ServerAddress.of(listen);
    }

    /** Formats the addresses for a ready line: the advertised one, then the other if it differs. */
    public static String describe(ServerAddress address) {
        return address.advertised().equals(address.listen())
                ? address.advertised().toString()
                : address.advertised() + " listen " + address.listen();
    }
}
