package io.flaredb.it.simulation.cluster;

import com.google.protobuf.ByteString;
import io.flaredb.it.simulation.world.World;
import io.flaredb.proto.kv.TxnFinishRequest;
import io.flaredb.proto.kv.TxnStatusRequest;
import io.flaredb.proto.kv.TxnStatusResponse;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.Map;

/**
 * Checks that the stores announce only one outcome for each transaction. Clients would not notice
 * the wrong one if it arrived second, or at a participant that only reads.
 */
final class DecisionChecker {
    private final World world;
    private final Map<ByteString, Boolean> commits = new HashMap<>();

    DecisionChecker(World world) {
        this.world = world;
    }

    void onRequest(Object request) {
        if (request instanceof TxnFinishRequest finish) {
            ByteString id = finish.getTransactionId();
            if (commits.computeIfAbsent(id, _ -> finish.getCommit()) != finish.getCommit()) {
                world.fail(
                        "transaction "
                                + HexFormat.of().formatHex(id.toByteArray())
                                + " is both committed and aborted");
            }
        }
    }

    /** An anchor also reports an abort after it has deleted the record of a finished commit. */
    void onResponse(Object request, Object response) {
        if (request instanceof TxnStatusRequest query
                && response instanceof TxnStatusResponse status
                && status.hasCommit()) {
            commits.putIfAbsent(query.getTransactionId(), status.getCommit());
        }
    }
}
