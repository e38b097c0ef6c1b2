package io.flaredb.rpc.memory;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.runtime.HeapBudget;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

class MemoryBudgetTest {
    private static final int LARGE = 4_096;

    private final MemoryBudget budget = new MemoryBudget(HeapBudget.WRITES, 100);
    private final MemoryBudget requests = new MemoryBudget(HeapBudget.WRITES, 1 << 20);

    @Test
    void userLeavesAQuarterToTheOthers() {
        var first = budget.newReservation("a");

        assertThat(first.tryAdd(75)).isTrue();
        assertThat(budget.tryReserve("a", 1)).isNull();
        assertThat(budget.tryReserve("b", 25)).isNotNull();
        assertThat(budget.tryReserve("c", 1)).as("the users together exceed no budget").isNull();
        first.close();
        first.close();
        assertThat(budget.usedBytes()).isEqualTo(25);
        assertThat(budget.tryReserve("", 75)).isNotNull();
    }

    @Test
    void largeRequestsLeaveRoomForSmallOnesAndThoseForUrgentOnes() {
        assertThat(fill("", LARGE, false)).isPositive();
        assertThat(fill("", 10, false)).isGreaterThan(25);
        assertThat(fill("", 10, true)).isGreaterThan(25);
        assertThat(requests.usedBytes()).isLessThanOrEqualTo(requests.maxBytes());
    }

    @Test
    void userWhoseUrgentRequestsFillItsShareLeavesRoomForOthers() {
        assertThat(fill("a", 10, true)).isPositive();

        assertThat(requests.tryReserveRequest("b", 10, false)).isNotNull();
        assertThat(requests.tryReserveRequest("b", LARGE, false)).isNotNull();
    }

    @Test
    void admitsOneRequestThatExceedsTheBudgetAndStillServesItsUsersRenewals() {
        assertThat(requests.tryReserveRequest("a", 10, false)).isNotNull();

        assertThat(requests.tryReserveRequest("a", 16 << 20, false)).isNotNull();
        assertThat(requests.tryReserveRequest("c", 16 << 20, false)).isNull();
        assertThat(requests.tryReserveRequest("a", 10, true)).isNotNull();
    }

    @Test
    void responsesThatExceedTheShareOfOneUserLeaveCapacityForAnother() {
        budget.newReservation("a").add(500);
        assertThat(budget.hasCapacity("a")).isFalse();
        assertThat(budget.hasCapacity("b")).isTrue();

        budget.newReservation("b").add(25);
        assertThat(budget.hasCapacity("b")).isFalse();
        assertThat(budget.hasCapacity("c")).isFalse();
    }

    @Test
    void waitersAreServedInTurnUnlessTheirOwnShareIsFull() {
        var first = budget.reserveInTurn("a", 1_000).join();
        var sameUser = budget.reserveInTurn("a", 10);
        var otherUser = budget.reserveInTurn("b", 10);
        var large = budget.reserveInTurn("c", 50);
        var small = budget.reserveInTurn("d", 1);
        assertThat(otherUser).isCompleted();
        assertThat(List.of(sameUser, large, small)).noneMatch(CompletableFuture::isDone);

        first.close();

        assertThat(List.of(sameUser, large, small)).allMatch(CompletableFuture::isDone);
        assertThat(budget.hasWaiters()).isFalse();
    }

    @Test
    void rejectsReservationsAndDrainsAfterClose() {
        var held = budget.newReservation("");
        held.add(1);

        budget.close();
        held.close();

        assertThat(budget.usedBytes()).isZero();
        assertThat(held.tryAdd(1)).isFalse();
    }

    private int fill(String user, int requestBytes, boolean isUrgent) {
        int count = 0;
        while (requests.tryReserveRequest(user, requestBytes, isUrgent) != null) {
            count++;
        }
        return count;
    }
}
