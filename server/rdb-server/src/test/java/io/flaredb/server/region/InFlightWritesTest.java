package io.flaredb.server.region;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.internal.RejectionReason;
import io.flaredb.kv.apply.ApplyResult;
import io.flaredb.kv.command.ClientRequestId;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.session.DedupResult;
import io.flaredb.storage.RawEntry;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class InFlightWritesTest {
    private static final Command LARGE_PUT =
            new Command.RawPut(Bytes.utf8("k"), Bytes.wrap(new byte[InFlightWrites.MIN_BYTES]));

    private final InFlightWrites writes = new InFlightWrites();
    private final List<CompletableFuture<ApplyResult>> proposals = new ArrayList<>();

    private CompletableFuture<ApplyResult> write(ClientRequestId id) {
        return writes.proposeOrJoin(
                new RaftCommand.IdempotentWrite(id, 0, LARGE_PUT),
                InFlightWrites.MIN_BYTES,
                () -> {
                    proposals.add(new CompletableFuture<>());
                    return proposals.getLast();
                });
    }

    @Test
    void retryJoinsAttemptInFlight() {
        CompletableFuture<ApplyResult> first =
                write(new ClientRequestId(1, 1, 5, 2, ClientRequestId.NO_OWNER));
        CompletableFuture<ApplyResult> retry =
                write(new ClientRequestId(1, 1, 5, 4, ClientRequestId.NO_OWNER));
        ApplyResult result = new ApplyResult.Completed(new DedupResult.Fenced());

        assertThat(proposals).hasSize(1);
        proposals.getFirst().complete(result);

        assertThat(first).isCompletedWithValue(result);
        assertThat(retry).isCompletedWithValue(result);
    }

    @Test
    void otherWritesAreProposed() {
        write(new ClientRequestId(1, 1, 1, 1, ClientRequestId.NO_OWNER));
        write(new ClientRequestId(2, 1, 1, 1, ClientRequestId.NO_OWNER));
        write(new ClientRequestId(1, 2, 1, 1, ClientRequestId.NO_OWNER));
        write(new ClientRequestId(1, 1, 2, 1, ClientRequestId.NO_OWNER));

        assertThat(proposals).hasSize(4);
    }

    @Test
    void retryAfterFailureIsProposed() {
        ClientRequestId id = new ClientRequestId(1, 1, 1, 1, ClientRequestId.NO_OWNER);
        CompletableFuture<ApplyResult> retry = write(id).exceptionallyCompose(failure -> write(id));

        proposals
                .getFirst()
                .completeExceptionally(RegionErrors.serverIsBusy(RejectionReason.WRITE_MEMORY));

        assertThat(proposals).hasSize(2);
        assertThat(retry).isNotDone();
    }

    @Test
    void proposesEachPartOfAMultiRegionWrite() {
        var inFlight = new InFlightWrites();
        var outcomes =
                Stream.of("a", "x")
                        .map(key ->
                                new RawEntry(
                                        Bytes.utf8(key),
                                        Bytes.wrap(new byte[InFlightWrites.MIN_BYTES])))
                        .map(entry ->
                                new RaftCommand.IdempotentWrite(
                                        new ClientRequestId(1, 1, 1, 1, ClientRequestId.NO_OWNER),
                                        0,
                                        new Command.RawPutAll(List.of(entry))))
                        .map(part ->
                                inFlight.proposeOrJoin(
                                        part, InFlightWrites.MIN_BYTES, CompletableFuture::new));

        assertThat(outcomes).doesNotHaveDuplicates();
    }
}
