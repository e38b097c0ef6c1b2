package io.flaredb.cli.export;

import static java.util.Objects.requireNonNull;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.cli.kv.WriteOutcomeResolver;
import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.client.CasOperation;
import io.flaredb.client.Expiry;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbException;
import java.util.ArrayDeque;
import java.util.Collections;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.BooleanSupplier;

/**
 * Writes entries in batches, several at a time. A batch waits for earlier batches that share a key
 * with it, so the later entry wins. Not thread-safe.
 */
final class ImportPipeline {
    private static final int BATCH_BYTES = 1 << 20;
    private static final int BATCHES_IN_FLIGHT = 4;

    /** The entries of consecutive lines. */
    private static final class Batch {
        final Map<Bytes, Bytes> raw = new LinkedHashMap<>();
        final Map<Bytes, CasOperation> cas = new LinkedHashMap<>();
        int entries;
        int bytes;
        long lastLine;

        boolean sharesKeyWith(Batch other) {
            return !Collections.disjoint(raw.keySet(), other.raw.keySet())
                    || !Collections.disjoint(cas.keySet(), other.cas.keySet());
        }
    }

    private record Sent(Batch batch, CompletableFuture<Void> done) {}

    private final FlareDb db;
    private final BooleanSupplier countsLines;
    private final Deque<Sent> inFlight = new ArrayDeque<>();
    private Batch open = new Batch();
    private long importedEntries;
    private long importedLines;

    /**
     * @param countsLines whether messages number the lines of the input instead of its entries
     */
    ImportPipeline(FlareDb db, BooleanSupplier countsLines) {
        this.db = db;
        this.countsLines = countsLines;
    }

    /**
     * Adds an entry, and blocks while the pipeline is full.
     *
     * @throws CommandException if a batch has failed
     */
    void add(ExportEntry entry, long line) {
        if (entry.cas()) {
            Expiry expiry = entry.ttl().map(Expiry::after).orElse(Expiry.none());
            open.cas.put(entry.key(), CasOperation.put(entry.key(), entry.value(), expiry));
        } else {
            open.raw.put(entry.key(), entry.value());
        }
        open.entries++;
        open.bytes += entry.key().size() + entry.value().size();
        open.lastLine = line;
        if (open.entries == SizeLimits.MAX_CAS_BATCH_OPERATIONS || open.bytes >= BATCH_BYTES) {
            send();
        }
    }

    /** Waits until all entries are durable, and returns their number. Fails like {@link #add}. */
    long finish() {
        if (open.entries > 0) {
            send();
        }
        while (!inFlight.isEmpty()) {
            awaitOldest();
        }
        return importedEntries;
    }

    /** Describes the part of the input that is known to be durable. */
    String progress() {
        if (importedEntries == 0) {
            return "nothing was imported";
        }
        String last =
                countsLines.getAsBoolean() ? "line " + importedLines : "entry " + importedEntries;
        return "everything up to " + last + " was imported";
    }

    private String describeInFlight() {
        if (countsLines.getAsBoolean()) {
            return "lines " + (importedLines + 1) + " to " + inFlight.getLast().batch().lastLine;
        }
        long entries = inFlight.stream().mapToLong(sent -> sent.batch().entries).sum();
        return "entries " + (importedEntries + 1) + " to " + (importedEntries + entries);
    }

    private void send() {
        Batch batch = open;
        open = new Batch();
        while (inFlight.size() == BATCHES_IN_FLIGHT
                || inFlight.stream().anyMatch(sent -> sent.batch().sharesKeyWith(batch))) {
            awaitOldest();
        }
        inFlight.add(
                new Sent(
                        batch,
                        CompletableFuture.runAsync(
                                () -> write(batch), Thread::startVirtualThread)));
    }

    private void write(Batch batch) {
        if (!batch.raw.isEmpty()) {
            WriteOutcomeResolver.write(() -> db.raw().batchPut(batch.raw));
        }
        if (!batch.cas.isEmpty()) { // unconditional puts have no conflicts
            WriteOutcomeResolver.batch(() -> db.cas().batch(List.copyOf(batch.cas.values())));
        }
    }

    private void awaitOldest() {
        try {
            inFlight.getFirst().done().join();
        } catch (CompletionException e) {
            throw failure(e);
        }
        Batch batch = inFlight.remove().batch();
        importedEntries += batch.entries;
        importedLines = batch.lastLine;
    }

    private CommandException failure(CompletionException e) {
        // A write that is still in flight could overtake a repeated import.
        inFlight.forEach(sent -> sent.done().handle((_, _) -> true).join());
        Throwable cause = requireNonNull(e.getCause());
        ExitCode exitCode =
                switch (cause) {
                    case FlareDbException failure -> ExitCode.of(failure);
                    case CommandException failure -> failure.exitCode();
                    default -> throw e;
                };
        return new CommandException(
                exitCode,
                "%s; %s%s may be partly imported; the import can be repeated"
                        .formatted(
                                cause.getMessage(),
                                importedEntries == 0 ? "" : progress() + ", and ",
                                describeInFlight()));
    }
}
