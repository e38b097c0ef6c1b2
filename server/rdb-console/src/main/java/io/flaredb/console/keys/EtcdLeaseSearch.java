package io.flaredb.console.keys;

import com.google.common.base.CharMatcher;
import io.flaredb.console.keys.EtcdBrowser.Lease;
import java.util.ArrayList;
import java.util.List;

/**
 * Finds the leases of an etcd key space by the first digits of their IDs. The IDs are numbers
 * without a fixed length, so the matches of each length form their own range.
 */
public final class EtcdLeaseSearch {
    private static final int MAX_DIGITS = 16;

    private EtcdLeaseSearch() {}

    /**
     * Returns the matches that the browser's user may list, shortest first.
     *
     * @param prefix hexadecimal digits in lower case. It may have the leading zeros that etcdctl
     *     prints.
     */
    public static LeaseMatches<Lease> run(EtcdBrowser browser, String prefix) {
        String digits = CharMatcher.is('0').trimLeadingFrom(prefix);
        int maxOmitted = digits.isEmpty() ? -1 : MAX_DIGITS - prefix.length();
        List<Lease> matches = new ArrayList<>();
        for (int omitted = 0; omitted <= maxOmitted; omitted++) {
            int length = digits.length() + omitted;
            long first = Long.parseUnsignedLong(digits + "0".repeat(omitted), 16);
            EtcdBrowser.LeaseListing page = browser.leases(first - 1);
            List<Lease> found =
                    page.rows().stream()
                            .filter(lease ->
                                    lease.id().length() == length && lease.id().startsWith(digits))
                            .toList();
            matches.addAll(found);
            if (page.next() != null && found.size() == page.rows().size()) {
                return new LeaseMatches<>(LeaseMatches.firstOf(matches).rows(), true);
            }
        }
        return LeaseMatches.firstOf(matches);
    }
}
