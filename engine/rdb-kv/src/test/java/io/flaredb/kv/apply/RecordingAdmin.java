package io.flaredb.kv.apply;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.RaftCommand;
import java.util.ArrayList;
import java.util.List;

/** Records the administrative entries that a state machine passes on. */
final class RecordingAdmin implements KvStateMachine.AdminHandler {
    final List<String> calls = new ArrayList<>();

    @Override
    public void updateRegion(Bytes descriptor) {
        calls.add("updateRegion " + descriptor.utf8());
    }

    @Override
    public void computeHash(long checkId, long index) {
        calls.add("computeHash " + checkId + " at " + index);
    }

    @Override
    public void updatePins(RaftCommand.PinCommand command, long index) {
        calls.add("updatePins at " + index);
    }
}
