package io.flaredb.cli.kv;

import io.flaredb.cli.command.TtlConverter;
import io.flaredb.client.Expiry;
import io.flaredb.client.lease.LeaseId;
import java.time.Duration;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;
import picocli.CommandLine.TypeConversionException;

/** The options with which a CAS write sets or clears the expiry of its keys. */
class ExpiryOptions {
    @Spec(Spec.Target.MIXEE)
    CommandSpec mixee;

    @Option(
            names = "--ttl",
            paramLabel = "DURATION",
            converter = TtlConverter.OfKey.class,
            description =
                    "Delete the key after this time, from 1ms to 3650d. Units: ms, s, m, h, d. Default: the key keeps its deadline or lease.")
    private @Nullable Duration ttl;

    @Option(
            names = "--lease",
            paramLabel = "ID",
            converter = LeaseIdConverter.class,
            description = "Delete the key when this lease ends; see 'flaredb lease'.")
    private @Nullable LeaseId lease;

    @Option(names = "--no-ttl", description = "Remove the key's TTL or lease.")
    private boolean noTtl;

    Expiry expiry() {
        if (countGiven() > 1) {
            throw new ParameterException(
                    mixee.commandLine(), "specify only one of --ttl, --lease and --no-ttl");
        }
        if (ttl != null) {
            return Expiry.after(ttl);
        }
        if (lease != null) {
            return Expiry.lease(lease);
        }
        return noTtl ? Expiry.none() : Expiry.keep();
    }

    /** Returns an expiry that changes an existing key. */
    Expiry newExpiry() {
        if (countGiven() == 0) {
            throw new ParameterException(mixee.commandLine(), "specify --ttl, --lease or --no-ttl");
        }
        return expiry();
    }

    long countGiven() {
        return Stream.of(ttl != null, lease != null, noTtl).filter(given -> given).count();
    }

    /** The options of a write that may create its key. */
    static final class OfUpsert extends ExpiryOptions {
        @Option(
                names = "--ttl-if-created",
                paramLabel = "DURATION",
                converter = TtlConverter.OfKey.class,
                description = "Like --ttl, but only if the write creates the key.")
        private @Nullable Duration ttlIfCreated;

        @Override
        Expiry expiry() {
            if (ttlIfCreated != null && countGiven() > 0) {
                throw new ParameterException(
                        mixee.commandLine(),
                        "--ttl-if-created cannot be combined with --ttl, --lease or --no-ttl");
            }
            return ttlIfCreated == null ? super.expiry() : Expiry.afterIfCreated(ttlIfCreated);
        }
    }

    /** Parses a lease ID. */
    static final class LeaseIdConverter implements ITypeConverter<LeaseId> {
        @Override
        public LeaseId convert(String text) {
            try {
                return LeaseId.parse(text);
            } catch (IllegalArgumentException e) {
                throw new TypeConversionException(e.getMessage());
            }
        }
    }
}
