package io.flaredb.pd.event;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.pd.driver.Requests;
import io.flaredb.pd.metadata.ClusterState;
import io.flaredb.pd.metadata.MemberList;
import io.flaredb.pd.metadata.MetadataCodec;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.EventRecord;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.rpc.time.TimeSource;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class EventJournalTest {
    private static final ClusterState EMPTY = new MetadataCodec.StateBuilder().build();

    private long seconds;
    private final EventJournal journal =
            new EventJournal(
                    List.of(),
                    EMPTY,
                    new TimeSource(() -> seconds * 1_000, () -> seconds * 1_000_000_000));

    @Test
    void summarizesAThousandElectionsAndListsALaterOneAgain() {
        observeFor(20, elected(1_000, 1));
        observeFor(1, elected(1, 2));

        assertThat(messages())
                .hasSize(10)
                .endsWith(
                        "992 more region elections; most recently, region 1000 elected a leader on store 1",
                        "region 1 elected a leader on store 1");
    }

    @Test
    void anHourOfElectionsDoesNotDisplaceOtherEvents() {
        journal.warn("cause");
        for (int term = 1; term <= 3_600; term++) {
            observeFor(1, elected(1, term));
        }

        assertThat(messages()).startsWith("cause").hasSizeLessThan(30);
    }

    @Test
    void reportsAddedAndRemovedMembers() {
        observeFor(2, EMPTY.after(List.of(MetadataCodec.members(MemberList.EMPTY.with(2, "a:1")))));
        observeFor(2, EMPTY);

        assertThat(messages())
                .containsExactly(
                        "PD member 2 at a:1 has been added", "PD member 2 at a:1 has been removed");
    }

    @Test
    void keepsTheNewest200() {
        IntStream.rangeClosed(1, 250).forEach(i -> journal.info("event " + i));

        assertThat(messages()).hasSize(200).startsWith("event 51");
    }

    private void observeFor(int duration, ClusterState state) {
        for (int i = 0; i < duration; i++) {
            seconds++;
            journal.observe(state);
        }
    }

    private List<String> messages() {
        return journal.list().stream().map(EventRecord::getMessage).toList();
    }

    private static ClusterState elected(int regions, long term) {
        List<RegionRoute> routes = new ArrayList<>();
        for (int id = 1; id <= regions; id++) {
            Region region = Requests.region(id, "%04d".formatted(id), "%04d".formatted(id + 1), 1);
            routes.add(
                    RegionRoute.newBuilder()
                            .setRegion(region)
                            .setLeader(region.getPeers(0))
                            .setTerm(term)
                            .build());
        }
        return EMPTY.after(routes.stream().map(MetadataCodec::region).toList());
    }
}
