package io.flaredb.cli.kv;

import io.flaredb.cli.command.Between;
import io.flaredb.cli.output.UsageException;
import io.flaredb.client.Expiry;
import io.flaredb.client.lease.LeaseId;
import java.time.Duration;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** The options with which a CAS write sets or clears the expiry of its keys. */
class ExpiryOptions {

    @Between(min = "1ms", max = "3650d")
    @Option(
            names = "--ttl",
            description =
                    "Delete the key after this time, from 1ms to 3650d. Units: ms, s, m, h, d.")
    private @Nullable Duration ttl;

    @Option(
            names = "--lease",
            paramLabel = "ID",
            description = "Delete the key when this lease ends; see 'flaredb lease'.")
    private @Nullable LeaseId lease;

    @Option(names = "--no-ttl", description = "Remove the key's TTL or lease.")
    private boolean noTtl;

    /** Returns the expiry that the options select, or {@code otherwise} if none is given. */
    Expiry expiry(Expiry otherwise) {
        if (countGiven() > 1) {
            throw new UsageException("specify only one of --ttl, --lease and --no-ttl");
        }
        if (ttl != null) {
            return Expiry.after(ttl);
        }
        if (lease != null) {
            return Expiry.lease(lease);
        }
        return noTtl ? Expiry.none() : otherwise;
    }

    /** Returns an expiry that changes an existing key. */
    Expiry newExpiry() {
        if (countGiven() == 0) {
            throw new UsageException("specify --ttl, --lease or --no-ttl");
        }
        return expiry(Expiry.none());
    }

    long countGiven() {
        return Stream.of(ttl != null, lease != null, noTtl).filter(given -> given).count();
    }

    /** The options of a write that may create its key. */
    static final class OfUpsert extends ExpiryOptions {
        @Between(min = "1ms", max = "3650d")
        @Option(
                names = "--ttl-if-created",
                description = "Like --ttl, but only if the write creates the key.")
        private @Nullable Duration ttlIfCreated;

        @Option(
                names = "--keep-ttl",
                description =
                        "Keep the key's deadline or lease. This is the default, except for a put with the version 'any'.")
        private boolean keepTtl;

        @Override
        Expiry expiry(Expiry otherwise) {
            if (keepTtl && (ttlIfCreated != null || countGiven() > 0)) {
                throw new UsageException(
                        "--keep-ttl cannot be combined with --ttl, --ttl-if-created, --lease or --no-ttl");
            }
            if (ttlIfCreated == null) {
                return super.expiry(keepTtl ? Expiry.keep() : otherwise);
            }
            if (countGiven() > 0) {
                throw new UsageException(
                        "--ttl-if-created cannot be combined with --ttl, --lease or --no-ttl");
            }
            return Expiry.afterIfCreated(ttlIfCreated);
        }
    }
}
