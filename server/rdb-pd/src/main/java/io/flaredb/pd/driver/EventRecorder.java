package io.flaredb.pd.driver;

import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.event.EventJournal;
import io.flaredb.pd.metadata.ClusterState;
import io.flaredb.pd.metadata.MetadataStore;
import io.flaredb.proto.pd.EventRecord;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Turns the changes of the cluster's state into the events that operators list. */
public final class EventRecorder {
    private static final Logger log = LoggerFactory.getLogger(EventRecorder.class);

    private final MetadataStore state;
    private final EventJournal journal;
    private final StoreEventLog storeEvents;

    EventRecorder(MetadataStore state, EventJournal journal, StoreEventLog storeEvents) {
        this.state = state;
        this.journal = journal;
        this.storeEvents = storeEvents;
    }

    /**
     * Records the changes since the previous call as events, and blocks while it commits any new
     * ones. One thread must call it periodically.
     */
    public void record() {
        ClusterState current = state.current();
        storeEvents.observe(current);
        journal.observe(current);
        try {
            state.persistEvents(journal.list());
        } catch (PlacementDriverException e) {
            log.debug("cannot persist the events; the next call retries", e);
        }
    }

    /** Returns the newest 200 events, oldest first, including any that are not committed yet. */
    public List<EventRecord> list() {
        return journal.list();
    }
}
