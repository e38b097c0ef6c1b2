package io.flaredb.bench.report;

import io.flaredb.bench.DataSet;
import io.flaredb.bench.LoadOptions;
import io.flaredb.bench.LoadResult;
import java.time.Instant;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * The results of all loads in one benchmark run against one target.
 *
 * @param started the start time of the run
 * @param target the target's {@link io.flaredb.bench.Target#name()}
 * @param clients the number of clients that shared the in-flight operations
 * @param results every execution of every load, in chronological order
 */
public record Report(
        Instant started,
        String target,
        int clients,
        Machine machine,
        DataSet set,
        List<LoadResult> results) {
    public Report {
        results = List.copyOf(results);
    }

    /** Returns one summary per distinct load, in order of first execution. */
    public List<Summary> summaries() {
        Map<LoadOptions, List<LoadResult>> byLoad = new LinkedHashMap<>();
        for (LoadResult result : results) {
            byLoad.computeIfAbsent(result.options(), load -> new ArrayList<>()).add(result);
        }
        return byLoad.values().stream().map(Summary::of).toList();
    }
}
