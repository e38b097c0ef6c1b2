package io.flaredb.pd.testing;

import io.flaredb.pd.PdOptions;
import io.flaredb.pd.replication.PdNode;
import io.flaredb.rpc.ServerEnvironment;
import java.nio.file.Path;

/** Opens a placement driver that has one member and no port. */
public final class SingleMember {
    private SingleMember() {}

    /** Returns a node that is the leader. */
    public static PdNode open(Path dataDir, ServerEnvironment environment) {
        return PdNode.openInProcess(
                dataDir, PdOptions.defaults().withEnvironment(environment), failure -> {});
    }
}
