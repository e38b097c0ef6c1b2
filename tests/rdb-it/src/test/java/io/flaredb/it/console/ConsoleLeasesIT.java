package io.flaredb.it.console;

import static io.flaredb.bytes.Bytes.utf8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.client.Expiry;
import io.flaredb.client.FlareDb;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.client.recipe.DistributedLock;
import io.grpc.ManagedChannel;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import org.junit.jupiter.api.Test;

/** Finds, follows and revokes leases in the console. */
class ConsoleLeasesIT extends ConsoleFixture {
    private static final Duration TTL = Duration.ofMinutes(50);

    @Test
    void showsTheHolderOfALockItsWaiterAndItsLease() throws Exception {
        DistributedLock lock = db.recipes().lock("locks/job", Duration.ofMinutes(5));
        try (var ignored = lock.acquire()) {
            var waiter = lock.async().acquire();
            browser.press("Locks");
            browser.awaitCount("td li", 1);
            browser.awaitText("locks/job", ProcessHandle.current().pid() + "@");
            browser.press("Leases");
            browser.press(
                    db.cas().get(utf8("locks/job")).orElseThrow().lease().orElseThrow().toString());
            browser.awaitText("Attached keys", "locks/job");
            waiter.cancel(false);
        }
    }

    @Test
    void findsALeaseByItsShortIdAndRevokesItAfterAConfirmation() throws IOException {
        LeaseId lease = db.leases().grantUnmanaged(TTL);
        db.cas().put(utf8("attached"), utf8("v"), Expiry.lease(lease));
        browser.open(url + "#leases");
        browser.search(" lease " + shortId(lease).toUpperCase(Locale.ROOT));
        browser.awaitTexts("td code", lease.toString());
        browser.awaitCount("dialog", 0);
        browser.press(lease.toString());
        browser.awaitText("Attached keys", lease.toString());

        browser.press("Revoke");
        browser.awaitPattern("[role=alertdialog]", "deletes its keys");
        browser.screenshot("revoke");
        assertThat(db.leases().inspect(lease)).isPresent();
        finishWith("Confirm revocation");
        assertThat(db.leases().inspect(lease)).isEmpty();
        assertThat(db.cas().get(utf8("attached"))).isEmpty();
    }

    @Test
    void theRemainingTimeCountsDownInTheListAndInTheDialog() {
        LeaseId lease = db.leases().grantUnmanaged(TTL);
        for (String page : List.of("leases", "leases?id=" + lease)) {
            browser.open(url + "#" + page);
            String bar = page.equals("leases") ? "td progress" : "dialog progress";
            String remaining =
                    "return document.querySelector(arguments[0])?.parentNode.textContent";
            Object first =
                    await().until(() -> browser.script(remaining, bar), text -> text != null);
            await().until(() -> !first.equals(browser.script(remaining, bar)));
        }
    }

    @Test
    void listsTheLeasesOfAnAmbiguousShortIdAlsoFromAnotherKeySpace() {
        long id = 0x694d71ddacfda227L;
        List.of(id, id + 1, id + (1L << 32)).forEach(this::grantEtcdLease);
        browser.open(url + "#leases");
        browser.search("694d71dd");
        browser.press("leases of etcd: default");
        browser.awaitTexts("td code", "694d71ddacfda227", "694d71ddacfda228");

        browser.press("694d71ddacfda228");
        browser.press("Revoke");
        finishWith("Confirm revocation");
        browser.awaitTexts("td code", "694d71ddacfda227");
        assertThat(isLiveEtcdLease(id + 1)).isFalse();
    }

    @Test
    void aUserFindsAndRevokesOnlyItsOwnLeases() throws Exception {
        LeaseId foreign = db.leases().grantUnmanaged(TTL);
        LeaseId own;
        try (FlareDb bob = connectAs("bob")) {
            own = bob.leases().grantUnmanaged(TTL);
        }
        signIn("bob");
        browser.open(url + "#leases");
        browser.search(shortId(foreign));
        assertThat(browser.awaitText("No lease of bob")).doesNotContain(foreign.toString());
        assertThat(postAs("bob", "revoke", "{'id':'%s'}".formatted(foreign)).statusCode())
                .isEqualTo(403);
        assertThat(postAs("bob", "lease_states", "{'ids':['%s']}".formatted(foreign)).body())
                .contains(foreign.toString())
                .doesNotContain("ttl", "remaining", "root");
        assertThat(db.leases().inspect(foreign)).isPresent();

        browser.search(shortId(own));
        browser.awaitTexts("td code", own.toString());
        browser.search(own.toString());
        browser.press("Revoke");
        finishWith("Confirm revocation");
        assertThat(db.leases().inspect(own)).isEmpty();
    }

    @Test
    void aUserFindsAndRevokesOnlyItsOwnEtcdLeases() throws Exception {
        long foreign = 0x1234567800000001L;
        long own = foreign + 1;
        grantEtcdLease(foreign);
        ManagedChannel bob = etcdAs("bob");
        try {
            grantEtcdLease(bob, own);
        } finally {
            bob.shutdownNow();
        }
        assertThat(
                        postAs("bob", "revoke", "{'etcd':'default','id':'%x'}".formatted(foreign))
                                .body())
                .contains("denied");

        signIn("bob");
        browser.open(url + "#leases?space=etcd:default");
        browser.search("12345678");
        browser.awaitTexts("td code", Long.toHexString(own));
        browser.press(Long.toHexString(own));
        browser.press("Revoke");
        finishWith("Confirm revocation");
        assertThat(isLiveEtcdLease(own)).isFalse();
        assertThat(isLiveEtcdLease(foreign)).isTrue();
    }

    private static String shortId(LeaseId lease) {
        return lease.toString().substring(0, 8);
    }
}
