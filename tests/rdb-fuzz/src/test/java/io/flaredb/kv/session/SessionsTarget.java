package io.flaredb.kv.session;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.fuzz.harness.FuzzFields;
import io.flaredb.fuzz.harness.FuzzTarget;
import io.flaredb.kv.command.ClientRequestId;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.command.ResultCodec;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.RegionId;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;

/**
 * Fuzzes the deduplication records: the session clock, sessions, result blocks and results. The
 * fields of an input alternate between keys and values. Each field is also decoded as a result.
 */
public final class SessionsTarget implements FuzzTarget {
    private static final RegionId REGION = new RegionId(1);
    private static final SessionKeys KEYS = new SessionKeys(REGION, SessionKeys.FIRST_AREA);

    @Override
    public List<byte[]> seeds() {
        List<byte[]> results = new ArrayList<>();
        results.add(ResultCodec.fenced());
        Stream.of(
                        new CommandResult.Written(),
                        new CommandResult.Written(KeyRange.startingWith(Bytes.utf8("k"))),
                        new CommandResult.Swapped(1),
                        new CommandResult.Incremented(1, 2),
                        new CommandResult.NotAnInteger(),
                        new CommandResult.Overflow(3),
                        new CommandResult.Conflict(2, null),
                        new CommandResult.BatchSwapped(List.of(1L, 2L)),
                        new CommandResult.BatchConflict(List.of(3L)))
                .map(ResultCodec::encode)
                .forEach(results::add);
        ResultBlock block = new ResultBlock(0);
        for (int i = 0; i < results.size(); i++) {
            block.put(i + 1, results.get(i));
        }
        SessionId session = new SessionId(2, 3, ClientRequestId.NO_OWNER);
        List<byte[]> seeds = new ArrayList<>(results);
        seeds.add(
                FuzzFields.join(
                        SessionKeys.summary(REGION),
                        SessionSummary.EMPTY.encode(),
                        KEYS.session(session),
                        FuzzFields.u64(1, 9, 1_024, 0),
                        KEYS.block(session, 0),
                        block.encode()));
        SessionId owned = session.withOwner(4);
        seeds.add(
                FuzzFields.join(
                        KEYS.ownerFloor(4),
                        FuzzFields.u64(1),
                        KEYS.session(owned),
                        FuzzFields.u64(1, 9, 1_024, 0),
                        KEYS.block(owned, 0),
                        block.encode()));
        return seeds;
    }

    @Override
    public void run(byte[] input) {
        List<byte[]> fields = FuzzFields.split(input, 0);
        fields.forEach(SessionsTarget::roundTripResult);
        Map<Bytes, RawEntry> stored = new TreeMap<>();
        for (int i = 0; i + 1 < fields.size(); i += 2) {
            Bytes key = Bytes.wrap(fields.get(i));
            stored.put(key, new RawEntry(key, Bytes.wrap(fields.get(i + 1))));
        }
        try {
            SessionStore.canonicalize(
                    stored.values().stream(), part -> assertThat(part).isNotEmpty());
        } catch (DataCorruptionException e) {
            // This is the documented rejection.
        }
    }

    private static void roundTripResult(byte[] stored) {
        CommandResult result;
        try {
            result = ResultCodec.decode(stored);
        } catch (DataCorruptionException e) {
            return;
        }
        assertThat(ResultCodec.encode(result)).isEqualTo(stored);
    }
}
