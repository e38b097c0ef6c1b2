package io.flaredb.compare.rheakv;

import com.alipay.sofa.jraft.rhea.client.DefaultRheaKVStore;
import com.alipay.sofa.jraft.rhea.options.RheaKVStoreOptions;
import com.alipay.sofa.jraft.rhea.options.RocksDBOptions;
import com.alipay.sofa.jraft.rhea.options.StoreEngineOptions;
import com.alipay.sofa.jraft.rhea.options.configured.PlacementDriverOptionsConfigured;
import com.alipay.sofa.jraft.rhea.options.configured.RheaKVStoreOptionsConfigured;
import com.alipay.sofa.jraft.rhea.storage.StorageType;
import com.alipay.sofa.jraft.util.Endpoint;
import java.nio.file.Path;
import java.util.concurrent.locks.LockSupport;

/** Runs one RheaKV server with a single statically configured region and no placement driver. */
final class RheaKvServer {
    static final String CLUSTER = "bench";

    private RheaKvServer() {}

    /**
     * Runs until the process is killed. Arguments: this server's address, all addresses, and the
     * data directory.
     */
    public static void main(String[] arguments) {
        String[] self = arguments[0].split(":", 2);
        Path directory = Path.of(arguments[2]);
        RocksDBOptions rocksDb = new RocksDBOptions();
        rocksDb.setDbPath(directory.resolve("db").toString());
        // As in FlareDB, only the Raft log is synced before a write is acknowledged.
        rocksDb.setSync(false);
        StoreEngineOptions engine = new StoreEngineOptions();
        engine.setStorageType(StorageType.RocksDB);
        engine.setRocksDBOptions(rocksDb);
        engine.setRaftDataPath(directory.resolve("raft").toString());
        engine.setServerAddress(new Endpoint(self[0], Integer.parseInt(self[1])));
        RheaKVStoreOptions options =
                RheaKVStoreOptionsConfigured.newConfigured()
                        .withClusterName(CLUSTER)
                        .withInitialServerList(arguments[1])
                        .withStoreEngineOptions(engine)
                        .withPlacementDriverOptions(
                                PlacementDriverOptionsConfigured.newConfigured()
                                        .withFake(true)
                                        .config())
                        .config();
        if (!new DefaultRheaKVStore().init(options)) {
            System.err.println("RheaKV failed to start; see the log above");
            System.exit(1);
        }
        while (true) {
            LockSupport.park();
        }
    }
}
