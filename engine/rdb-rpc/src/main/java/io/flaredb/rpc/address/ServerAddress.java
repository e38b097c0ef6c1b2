package io.flaredb.rpc.address;

import io.flaredb.net.HostAndPort;

/**
 * The address on which a server listens, and the address at which clients and other servers reach
 * it. They differ in a container or behind NAT.
 *
 * @param listen may be a wildcard address; port 0 selects a free port
 * @param advertised port 0 stands for the port on which the server listens
 */
public record ServerAddress(HostAndPort listen, HostAndPort advertised) {
    /** Returns the addresses of a server that advertises its listen address. */
    public static ServerAddress of(HostAndPort address) {
        return new ServerAddress(address, address);
    }

    /** Returns the addresses of the server after it has bound a port. */
    public ServerAddress boundTo(int port) {
        return new ServerAddress(
                listen.withPort(port),
                advertised.port() == 0 ? advertised.withPort(port) : advertised);
    }

    /**
     * Returns the address at which the server's own process reaches it. The advertised address does
     * not work there if a NAT has no hairpinning. May block on name resolution.
     */
    public HostAndPort local() {
        return listen.isWildcard() ? new HostAndPort("127.0.0.1", listen.port()) : listen;
    }
}
