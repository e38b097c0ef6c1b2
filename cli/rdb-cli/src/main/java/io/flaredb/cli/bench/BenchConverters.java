package io.flaredb.cli.bench;

import io.flaredb.bench.Workload;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.cli.command.Converters;

/** Parsers for the option values of {@code flaredb bench}. */
final class BenchConverters {
    private BenchConverters() {}

    static final class Workloads extends Converters.Choice<Workload> {
        Workloads() {
            super(Workload.values());
        }
    }

    static final class InFlight extends Converters.Count {
        InFlight() {
            super(65_536);
        }
    }

    static final class Clients extends Converters.Count {
        Clients() {
            super(10_000);
        }
    }

    static final class Seconds extends Converters.Count {
        Seconds() {
            super(86_400);
        }
    }

    static final class Rate extends Converters.Count {
        Rate() {
            super(10_000_000);
        }
    }

    static final class Runs extends Converters.Count {
        Runs() {
            super(100);
        }
    }

    static final class Keys extends Converters.Count {
        Keys() {
            super(100_000_000);
        }
    }

    static final class ContendedKeys extends Converters.Count {
        ContendedKeys() {
            super(999_999); // these keys have six digits
        }
    }

    static final class Watchers extends Converters.Count {
        Watchers() {
            super(100_000);
        }
    }

    static final class Leases extends Converters.Count {
        Leases() {
            super(1_000_000);
        }
    }

    static final class ValueSize extends Converters.Count {
        ValueSize() {
            super(SizeLimits.MAX_VALUE_BYTES);
        }
    }
}
