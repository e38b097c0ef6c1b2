package io.flaredb.etcd.apply;

import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.etcd.mvcc.EtcdException;
import io.flaredb.etcd.proto.AlarmRequest;
import io.flaredb.etcd.proto.AlarmResponse;
import io.flaredb.etcd.proto.AlarmType;
import io.flaredb.etcd.proto.KeySpaceState;
import java.util.ArrayList;
import java.util.List;

/** The NOSPACE alarms that clients have activated. The alarm for a full disk is not stored. */
final class SpaceAlarms {
    /** Every request reads the record that contains them. */
    private static final int MAX_ALARMS = 16;

    private SpaceAlarms() {}

    /** Rejects a command that adds data while an alarm is active. */
    static void checkInactive(KeySpaceState.Builder state) {
        EtcdError.NO_SPACE.throwIf(state.getAlarmedMembersCount() > 0);
    }

    /** Activates or deactivates an alarm, and returns it unless there was none to deactivate. */
    static AlarmResponse change(KeySpaceState.Builder state, AlarmRequest request) {
        if (request.getAlarm() != AlarmType.NOSPACE) {
            return AlarmResponse.getDefaultInstance();
        }
        List<Long> members = new ArrayList<>(state.getAlarmedMembersList());
        boolean wasActive = members.remove(Long.valueOf(request.getMemberID()));
        if (request.getAction() == AlarmRequest.AlarmAction.ACTIVATE) {
            members.add(request.getMemberID());
        } else if (!wasActive) {
            return AlarmResponse.getDefaultInstance();
        }
        if (members.size() > MAX_ALARMS) {
            throw EtcdException.limitExceeded(
                    "%d alarms are active, which is the maximum".formatted(MAX_ALARMS));
        }
        state.clearAlarmedMembers().addAllAlarmedMembers(members);
        var response = AlarmResponse.newBuilder();
        response.addAlarmsBuilder().setMemberID(request.getMemberID()).setAlarm(AlarmType.NOSPACE);
        return response.build();
    }
}
