package io.flaredb.embedded;

import com.google.protobuf.Message;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.internal.concurrent.AdminThreads;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.driver.PlacementDriver;
import io.flaredb.pd.policy.PolicyAdmin;
import io.flaredb.pd.replication.PdNode;
import io.flaredb.pd.tso.TimestampsUnavailableException;
import io.flaredb.proto.auth.AuthGrpc;
import io.flaredb.proto.auth.CreateTokenRequest;
import io.flaredb.proto.auth.WhoAmIResponse;
import io.flaredb.proto.kv.EmptyMessages;
import io.flaredb.proto.pd.AdvanceTsoRequest;
import io.flaredb.proto.pd.GetActivityRequest;
import io.flaredb.proto.pd.GetActivityResponse;
import io.flaredb.proto.pd.ListEventsResponse;
import io.flaredb.proto.pd.ListMembersResponse;
import io.flaredb.proto.pd.PdMember;
import io.flaredb.proto.pd.PdMemberState;
import io.flaredb.proto.pd.PdMemberStatus;
import io.flaredb.proto.pd.RecordBackupRequest;
import io.flaredb.proto.pd.SetRegionSettingRequest;
import io.grpc.MethodDescriptor;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/**
 * Serves the client's RPCs to an embedded placement driver. Users and roles apply only when a
 * server with TLS opens the data directory. Thread-safe.
 */
final class EmbeddedPd {
    private final PdNode node;
    private final PlacementDriver driver;

    /**
     * Creates the service.
     *
     * @param driver of the only member, which leads until it fails or is closed
     */
    EmbeddedPd(PdNode node, PlacementDriver driver) {
        this.node = node;
        this.driver = driver;
    }

    /** Responds from memory, on the calling thread. */
    @SuppressWarnings("unchecked") // the name of a method determines the type of its response
    <Q, R> R query(MethodDescriptor<Q, R> method, Q request) {
        Message response =
                switch (String.valueOf(method.getBareMethodName())) {
                    case "WhoAmI" -> WhoAmIResponse.getDefaultInstance();
                    case "GetPolicy" -> driver.policyAdmin().describe();
                    case "ExportPolicy" -> driver.policyAdmin().export();
                    case "GetConfig" -> driver.scheduling().config();
                    case "ListSchedulers" -> driver.scheduling().schedulers();
                    case "ListMembers" ->
                            ListMembersResponse.newBuilder().addMembers(onlyMember()).build();
                    case "ListEvents" ->
                            ListEventsResponse.newBuilder()
                                    .addAllEvents(driver.events().list())
                                    .build();
                    case "GetActivity" ->
                            GetActivityResponse.newBuilder()
                                    .addAllSamples(
                                            driver.activity()
                                                    .samplesAfter(
                                                            ((GetActivityRequest) request)
                                                                    .getAfterMs()))
                                    .build();
                    default -> throw requiresCluster("has one replica per region");
                };
        return (R) response;
    }

    private PdMemberStatus.Builder onlyMember() {
        long id = node.memberId();
        return PdMemberStatus.newBuilder()
                .setMember(
                        PdMember.newBuilder().setId(id).setAddress(node.addresses().addressOf(id)))
                .setLeader(true)
                .setState(PdMemberState.PD_MEMBER_STATE_UP)
                .setVersion(node.options().version());
    }

    /** Commits a change on another thread, so that a stalled disk cannot outlast the deadline. */
    <Q, R> R change(
            MethodDescriptor<Q, R> method, Q request, String unknownOutcome, Deadline deadline) {
        try {
            return AdminThreads.start(() -> commit(method, request))
                    .orTimeout(deadline.remainingNanos(), TimeUnit.NANOSECONDS)
                    .join();
        } catch (CompletionException e) {
            throw toApiException(Futures.unwrap(e), unknownOutcome);
        }
    }

    @SuppressWarnings("unchecked") // the type of a request determines the type of its response
    private <Q, R> R commit(MethodDescriptor<Q, R> method, Q request) {
        if (request instanceof AdvanceTsoRequest advance) {
            return (R) driver.timestamps().advance(advance);
        } else if (request instanceof RecordBackupRequest backup) {
            return (R) driver.recordBackup(backup.getClusterId());
        } else if (request instanceof CreateTokenRequest token) {
            return (R)
                    PolicyAdmin.describeCreatedToken(
                            driver.policyAdmin().change(token, token.getRequestId(), ""),
                            token.getTokenId());
        } else if (request instanceof SetRegionSettingRequest setting) {
            if (!setting.hasProtectPrefix() && !setting.hasUnprotectPrefix()) {
                throw requiresCluster("neither splits nor merges by itself");
            }
            driver.splits().set(setting);
        } else if (AuthGrpc.SERVICE_NAME.equals(method.getServiceName())) {
            long requestId = PolicyAdmin.longField(method, "request_id").applyAsLong(request);
            driver.policyAdmin().change((Message) request, requestId, "");
        } else {
            throw requiresCluster("has one replica per region");
        }
        return EmptyMessages.responseOf(method);
    }

    private static RequestRejectedException requiresCluster(String reason) {
        return new RequestRejectedException(
                "this operation requires a cluster; an embedded store " + reason);
    }

    private static RuntimeException toApiException(Throwable failure, String unknownOutcome) {
        String message = String.valueOf(failure.getMessage());
        if (failure instanceof PlacementDriverException.InvalidRequest
                || failure instanceof PlacementDriverException.NotFound) {
            return new InvalidRequestException(message, failure);
        }
        if (failure instanceof PlacementDriverException.Unavailable
                || failure instanceof TimestampsUnavailableException) {
            return new OutcomeUnknownException(unknownOutcome + ": " + message, failure);
        }
        if (failure instanceof TimeoutException) {
            return new OutcomeUnknownException(
                    unknownOutcome + ": the embedded store has not responded", failure);
        }
        return failure instanceof PlacementDriverException
                ? new RequestRejectedException(message, failure)
                : new CompletionException(failure);
    }
}
