package io.flaredb.it.torture.transaction;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.FlareDb;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.WriteOutcome;
import io.flaredb.client.snapshot.Snapshot;
import io.flaredb.client.transaction.Transaction;
import io.flaredb.it.torture.verdict.ProblemLog;
import io.flaredb.it.torture.workload.KeyPool;
import io.flaredb.it.torture.workload.OperationExecutor;
import io.flaredb.it.torture.workload.OperationExecutor.Result;
import io.flaredb.it.torture.workload.OperationStats.Kind;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import java.util.random.RandomGenerator;
import java.util.stream.IntStream;

/**
 * Transfers money between accounts in all regions, and audits the total with snapshots and batch
 * gets. An empty account is deleted. Thread-safe.
 */
final class BankWorkload {
    private static final int ACCOUNTS_PER_REGION = 3;
    private static final long OPENING_BALANCE = 100;

    private final List<Bytes> accounts;
    private final OperationExecutor executor;
    private final ProblemLog problems;

    BankWorkload(int regions, OperationExecutor executor, ProblemLog problems) {
        this.executor = executor;
        this.problems = problems;
        this.accounts =
                IntStream.range(0, regions * ACCOUNTS_PER_REGION)
                        .mapToObj(i -> Bytes.utf8(KeyPool.keyOf(i % regions, "bank-" + i)))
                        .toList();
    }

    List<Bytes> accounts() {
        return accounts;
    }

    void openAccounts(FlareDb db) {
        db.runTransaction(tx -> accounts.forEach(account -> add(tx, account, OPENING_BALANCE)));
    }

    void transfer(FlareDb db, RandomGenerator random) {
        Bytes from = accounts.get(random.nextInt(accounts.size()));
        Bytes to = accounts.get(random.nextInt(accounts.size()));
        long limit = random.nextLong(1, OPENING_BALANCE);
        boolean increments = random.nextBoolean();
        Function<Transaction, Long> body =
                tx -> {
                    long amount = Math.min(limit, balance(tx, from));
                    add(tx, from, -amount);
                    if (increments && amount > 0) {
                        tx.increment(to, amount);
                    } else {
                        add(tx, to, amount);
                    }
                    return amount;
                };
        executor.executeAndResolve(
                Kind.BANK_TRANSFER,
                () -> db.transaction(body).timestamp(),
                outcome -> ((WriteOutcome.Commit) outcome).timestamp());
    }

    /** Audits with a batch get and with a snapshot. Returns whether the snapshot could be read. */
    boolean audit(FlareDb db) {
        if (executor.attempt(Kind.BANK_BATCH_GET, () -> db.cas().batchGet(accounts))
                instanceof Result.Completed(var found)) {
            checkTotal("a batch get", found);
        }
        KeyRange range = new KeyRange(Collections.min(accounts), Collections.max(accounts).next());
        return executor.attempt(
                        Kind.BANK_AUDIT, () -> ShortSnapshot.read(db, range, this::checkTotal))
                instanceof Result.Completed;
    }

    private void checkTotal(Snapshot snapshot) {
        checkTotal("snapshot " + snapshot.timestamp(), snapshot.batchGet(accounts));
    }

    private void checkTotal(String source, Map<Bytes, VersionedValue> found) {
        var balances = found.values().stream().mapToLong(BankWorkload::parse).summaryStatistics();
        long expected = OPENING_BALANCE * accounts.size();
        if (balances.getSum() != expected || balances.getMin() <= 0) {
            problems.report(
                    ProblemLog.Kind.WRONG_TOTAL,
                    "%s has a total of %d; expected %d in positive balances: %s"
                            .formatted(source, balances.getSum(), expected, found));
        }
    }

    private static void add(Transaction tx, Bytes account, long amount) {
        long balance = balance(tx, account) + amount;
        if (balance == 0) {
            tx.delete(account);
        } else {
            tx.put(account, Bytes.utf8(Long.toString(balance)));
        }
    }

    private static long balance(Transaction tx, Bytes account) {
        return tx.get(account).map(BankWorkload::parse).orElse(0L);
    }

    private static long parse(VersionedValue account) {
        return Long.parseLong(account.value().utf8());
    }
}
