package io.flaredb.pd.metadata;

import io.flaredb.net.HostAndPort;
import io.flaredb.proto.pd.PdMember;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The members of the placement driver and their advertised addresses.
 *
 * @param nextId the next member ID to allocate, unsigned; greater than every ID ever used
 * @param members the members in ID order. The address of an embedded member is empty
 */
public record MemberList(long nextId, List<PdMember> members) {
    /** The lowest number of members that keeps a quorum when one member fails. */
    public static final int MIN_FAULT_TOLERANT_SIZE = 3;

    /** The list before the first leader has recorded itself. */
    public static final MemberList EMPTY = new MemberList(1, List.of());

    /**
     * Validates and sorts the members.
     *
     * @throws IllegalArgumentException if an ID or an address is invalid
     */
    public MemberList {
        members =
                members.stream()
                        .sorted(Comparator.comparing(PdMember::getId, Long::compareUnsigned))
                        .toList();
        for (PdMember member : members) {
            if (member.getId() == 0 || Long.compareUnsigned(member.getId(), nextId) >= 0) {
                throw new IllegalArgumentException(
                        "member ID %s has not been allocated"
                                .formatted(Long.toUnsignedString(member.getId())));
            }
            if (!member.getAddress().isEmpty()) {
                HostAndPort.parse(member.getAddress());
            }
        }
    }

    public @Nullable PdMember find(long id) {
        return members.stream().filter(member -> member.getId() == id).findFirst().orElse(null);
    }

    /** Returns whether this ID has been allocated and is not a member's. */
    public boolean wasRemoved(long id) {
        return id != 0 && Long.compareUnsigned(id, nextId) < 0 && find(id) == null;
    }

    /** Adds a member or changes its address. */
    public MemberList with(long id, String address) {
        PdMember member = PdMember.newBuilder().setId(id).setAddress(address).build();
        return new MemberList(
                Long.compareUnsigned(id, nextId) < 0 ? nextId : id + 1,
                Stream.concat(without(id).members.stream(), Stream.of(member)).toList());
    }

    /** Removes a member. Its ID is never reused. */
    public MemberList without(long id) {
        return new MemberList(
                nextId, members.stream().filter(member -> member.getId() != id).toList());
    }
}
