package io.flaredb.console.keys;

import io.flaredb.client.FlareDb;

/** The service through which the module of the etcd API extends the console. Thread-safe. */
public interface EtcdBrowserProvider {
    /**
     * Returns a browser.
     *
     * @param asNode forwards the user's requests, because only nodes and administrators may call
     *     extensions
     * @throws IllegalArgumentException if the name is invalid
     */
    EtcdBrowser open(ConsoleUser user, FlareDb asNode, String keySpace);
}
