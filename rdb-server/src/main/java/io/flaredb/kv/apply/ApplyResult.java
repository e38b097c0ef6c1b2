package io.flaredb.kv.apply;

import io.flaredb.kv.session.DedupResult;
import java.util.List;

/** What an entry of the log came to. */
public sealed interface ApplyResult {
    /** Of a write, numbered or not, or of the question what became of one. */
    record Completed(DedupResult outcome) implements ApplyResult {}

    /** Of several in one entry, in their order. */
    record Batch(List<ApplyResult> parts) implements ApplyResult {}

    /** Of what only has to happen. */
    record Done() implements ApplyResult {}

    /** Of a write that no state of the region allows. */
    record Rejected(String reason) implements ApplyResult {}
}
