package io.flaredb.pd.replication;

import com.google.protobuf.InvalidProtocolBufferException;
import io.flaredb.net.HostAndPort;
import io.flaredb.pd.metadata.MemberList;
import io.flaredb.proto.pd.GetClusterInfoResponse;
import io.flaredb.proto.pd.PdMember;
import io.flaredb.raft.StoreAddresses;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageEngine;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/**
 * The addresses at which one placement driver member reaches the others.
 *
 * <p>The list follows the replicated {@link MemberList}, but is also stored locally, as the Raft
 * group's descriptor. A member needs it when it has no metadata: before it has received any, and
 * after an interrupted snapshot install. It also needs it to elect a leader before it can replay
 * its log. Thread-safe; lookups never block.
 */
public final class MemberAddresses implements StoreAddresses {
    private final StorageEngine engine;
    private final RegionId group;
    private final Map<Long, HostAndPort> overrides = new ConcurrentHashMap<>();

    /** Replaced while holding this object's monitor, and never modified. */
    private volatile NavigableMap<Long, String> stored;

    MemberAddresses(StorageEngine engine, RegionId group) {
        this.engine = engine;
        this.group = group;
        byte[] descriptor = engine.regions().getOrDefault(group, new byte[0]);
        try {
            this.stored = byId(GetClusterInfoResponse.parseFrom(descriptor).getMembersList());
        } catch (InvalidProtocolBufferException e) {
            throw new DataCorruptionException("the placement driver's member list is corrupt", e);
        }
    }

    @Override
    public @Nullable HostAndPort of(long memberId) {
        HostAndPort override = overrides.get(memberId);
        if (override != null) {
            return override;
        }
        String address = stored.getOrDefault(memberId, "");
        return address.isEmpty() ? null : HostAndPort.parse(address);
    }

    /** Returns a member's "host:port", or an empty string if it is unknown. */
    public String addressOf(long memberId) {
        HostAndPort address = of(memberId);
        return address == null ? "" : address.toString();
    }

    /** Returns a member's address without any override, or an empty string if it is unknown. */
    public String recordedAddressOf(long memberId) {
        return stored.getOrDefault(memberId, "");
    }

    /** Returns the known members in ID order. */
    public List<PdMember> members() {
        return stored.keySet().stream().map(id -> member(id, addressOf(id))).toList();
    }

    /**
     * Uses an address that the member list does not have yet. The override is not persisted. It
     * ends when the member list has the same address or drops the member.
     */
    public void override(long memberId, HostAndPort address) {
        overrides.put(memberId, address);
    }

    public void clearOverride(long memberId) {
        overrides.remove(memberId);
    }

    /** Durably replaces the list of an uninitialized node. */
    synchronized void reset(List<PdMember> members) {
        store(byId(members));
    }

    /**
     * Durably records an applied member list. A member that replays the log sees old lists, so the
     * members that were added after the list are kept.
     */
    synchronized void update(MemberList applied) {
        NavigableMap<Long, String> next = byId(applied.members());
        next.putAll(stored.tailMap(applied.nextId(), true));
        store(next);
        overrides
                .entrySet()
                .removeIf(override ->
                        applied.wasRemoved(override.getKey())
                                || override.getValue()
                                        .toString()
                                        .equals(next.get(override.getKey())));
    }

    private void store(NavigableMap<Long, String> next) {
        if (!next.equals(stored)) {
            GetClusterInfoResponse.Builder descriptor = GetClusterInfoResponse.newBuilder();
            next.forEach((id, address) -> descriptor.addMembers(member(id, address)));
            engine.putRegion(group, descriptor.build().toByteArray());
            stored = next;
        }
    }

    private static PdMember member(long id, String address) {
        return PdMember.newBuilder().setId(id).setAddress(address).build();
    }

    private static NavigableMap<Long, String> byId(List<PdMember> members) {
        NavigableMap<Long, String> addresses = new TreeMap<>(Long::compareUnsigned);
        members.forEach(member -> addresses.put(member.getId(), member.getAddress()));
        return addresses;
    }
}
