package io.flaredb.pd.execution;

import io.flaredb.pd.schedule.SchedulerKind;
import io.flaredb.pd.schedule.Step;
import io.flaredb.proto.pd.ScheduledStep;
import io.flaredb.proto.pd.StepKind;

/** Converts between the schedulers' steps and their persisted form. */
final class StepMapper {
    private StepMapper() {}

    static ScheduledStep toProto(Step step, long createdMillis) {
        ScheduledStep.Builder proto =
                switch (step) {
                    case Step.AddReplica add -> of(StepKind.STEP_KIND_ADD_REPLICA, 0, add.to());
                    case Step.MoveReplica move ->
                            of(StepKind.STEP_KIND_MOVE_REPLICA, move.from(), move.to());
                    case Step.RemoveReplica remove ->
                            of(StepKind.STEP_KIND_REMOVE_REPLICA, remove.from(), 0);
                    case Step.Merge merge ->
                            of(StepKind.STEP_KIND_MERGE, 0, 0)
                                    .setSourceRegionId(merge.sourceRegionId());
                    case Step.TransferLeader transfer ->
                            of(StepKind.STEP_KIND_TRANSFER_LEADER, transfer.from(), transfer.to());
                };
        return proto.setRegionId(step.regionId())
                .setScheduler(step.scheduler().label())
                .setCreatedMs(createdMillis)
                .build();
    }

    private static ScheduledStep.Builder of(StepKind kind, long source, long target) {
        return ScheduledStep.newBuilder()
                .setKind(kind)
                .setSourceStoreId(source)
                .setTargetStoreId(target);
    }

    /** Returns whether this version can execute a step that another version may have stored. */
    static boolean isKnown(ScheduledStep step) {
        return step.getKind() != StepKind.STEP_KIND_UNSPECIFIED
                && step.getKind() != StepKind.UNRECOGNIZED
                && SchedulerKind.ofLabel(step.getScheduler()).isPresent();
    }

    /** Converts a step for which {@link #isKnown} is true. */
    static Step fromProto(ScheduledStep step) {
        SchedulerKind scheduler = SchedulerKind.ofLabel(step.getScheduler()).orElseThrow();
        long region = step.getRegionId();
        long from = step.getSourceStoreId();
        long to = step.getTargetStoreId();
        return switch (step.getKind()) {
            case STEP_KIND_ADD_REPLICA -> new Step.AddReplica(scheduler, region, to);
            case STEP_KIND_MOVE_REPLICA -> new Step.MoveReplica(scheduler, region, from, to);
            case STEP_KIND_REMOVE_REPLICA -> new Step.RemoveReplica(scheduler, region, from);
            case STEP_KIND_TRANSFER_LEADER -> new Step.TransferLeader(scheduler, region, from, to);
            case STEP_KIND_MERGE -> new Step.Merge(scheduler, region, step.getSourceRegionId());
            case STEP_KIND_UNSPECIFIED, UNRECOGNIZED ->
                    throw new IllegalArgumentException("unknown step kind " + step.getKindValue());
        };
    }
}
