package io.flaredb.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.cli.output.ExitCode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** An invalid command line exits with code 2 and prints one line that says what is wrong. */
class UsageTest {
    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '`',
            textBlock =
"""
get k                                  | unknown command 'get'; did you mean 'cas get' or 'raw get'?
increment k                            | unknown command 'increment'; did you mean 'cas increment'?
raws                                   | unknown command 'raws'; did you mean raw? Expected one of dev, node, init, pd, server
xyzzy                                  | unknown command 'xyzzy'; expected one of dev, node, init, pd, server, raw, cas,
xyzzy                                  | bench, completion, help (see flaredb --help)
raw putt k v                           | unknown command 'putt'; did you mean put? Expected one of put, get
raw                                    | missing command; expected one of put, get, delete, scan
raw get                                | missing required parameter: 'KEY' (see flaredb raw get --help)
raw get a b                            | unexpected argument 'b' (see flaredb raw get --help)
raw scan --limt 3                      | unknown option '--limt'; did you mean --limit? (see
raw get k --zzz                        | unknown option '--zzz'; put -- before a key or value that starts with a dash
raw get -key                           | unknown option '-key'; put -- before a key or value that starts with a dash (see
raw put -key                           | unknown option '-key'; put -- before a key or value that starts with a dash (see
raw put k --value-file -old            | but found '-old'; put ./ before a file name that starts with a dash
cas put k v other                      | missing required option: '--expect=N
raw help put                           | one of put, get, delete, scan, count,
raw gett get                           | unknown command 'gett'; did you mean get?
dev -o text                            | unknown option '-o' (see flaredb dev --help)
region transfer-leader 2 --too 3       | unknown option '--too'; did you mean --to or --token-file?
bench run --plot 5                     | unknown option '--plot' (see flaredb bench run --help)
dev --pd 127.0.0.1:2379                | unknown option '--pd'; did you mean --pd-addr? (see flaredb dev --help)
--endpoints 127.0.0.1:2379 dev --data-dir=/dev/null | '--endpoints' is not an option of dev (see flaredb dev --help)
--endpoints 127.0.0.1:2379 pd --data-dir=/dev/null | '--endpoints' is not an option of pd
-o text dev --data-dir=/dev/null       | '--output' is not an option of dev
--timeout 1s server --data-dir=/dev/null | '--timeout' is not an option of server
--encoding hex server --data-dir=/dev/null --initial-regions 40,80 | '--encoding' is not an option of server
raw put k                              | specify exactly one of VALUE and --value-file
raw put k v --value-file f             | specify exactly one of VALUE and --value-file
raw put k --value-file=                | '--value-file': '' is not a file or directory path
raw put k --value-file=caf�            | is not a valid UTF-8 path
raw batch-put a b c                    | the last KEY has no VALUE
raw batch-put a 1 b --timeout 9s       | the last KEY has no VALUE
raw get -- -k --timeout 5s             | option '--timeout' must come before --
cas put k -- -5 --expect 3             | option '--expect' must come before --
cas --expect=0 put k v                 | option '--expect=0' must come after 'put'
raw scan --limit 0                     | '--limit': '0' is not an integer between 1 and 2147483647
raw scan --limit many                  | '--limit': 'many' is not an integer between 1 and 2147483647
cas put k v                            | missing required option: '--expect=N
cas put k v --expect x                 | '--expect': 'x' is not an integer between 0 and 18446744073709551615
cas put k v --expect -1                | '--expect': '-1' is not an integer between 0 and 18446744073709551615
cas put k v --expect +1                | '--expect': '+1' is not an integer between 0 and 18446744073709551615
cas put k v --expect 18446744073709551616 | is not an integer between 0 and 18446744073709551615
cas put k v --expect all               | 'all' is not an integer between 0 and 18446744073709551615; specify a version or 'any'
cas expire k                           | specify --ttl, --lease or --no-ttl
cas delete k --expect all              | '--expect': 'all' is not
cas batch-get                          | missing required parameter: 'KEY'
raw count --prefix a --from b          | --prefix cannot be combined with --from or --to
cas count --to zz --encoding hex       | --to is not valid hex
cas delete k --expect 1.5              | '--expect': '1.5' is not an integer between 0 and 18446744073709551615
cas batch                              | batch is empty; it must have between 1 and 1000 operations
cas batch --put k 1                    | --put
cas batch --put k 0 -hello             | but found '-hello'; use --encoding hex or base64 for a key or value that starts with a dash (see
cas batch --put k 0 -hello             | flaredb: expected parameter 3 (of 3 mandatory parameters) for option '--put'
cas batch --put k x v                  | invalid value for VERSION of option '--put': 'x' is not an integer between 0 and 18446744073709551615
cas batch --delete k -1                | invalid value for VERSION of option '--delete': '-1' is not an integer between 0 and 18446744073709551615
cas batch --check k 1 --delete k 1     | batch contains key "k" twice; use one operation per key
cas batch --check zz 1 --encoding hex  | KEY is not valid hex
tso --count 0                          | '--count': '0' is not an integer between 1 and 262144
tso --count 262145                     | '--count': '262145' is not an integer between 1 and 262144
status --timeout 5                     | '--timeout': '5' is not a duration between
status --timeout 0s                    | '--timeout': '0s' is not a duration between 1ms and 1440m
status --timeout 1441m                 | '--timeout': '1441m' is not a duration between 1ms and 1440m
status -o xml                          | '--output': 'xml' is not one of text, json
status --encoding latin1               | '--encoding': 'latin1' is not one of utf8, hex, base64
status --endpoints somewhere           | --endpoints: address "somewhere" is not host:port, for example 127.0.0.1:2379
status --endpoints a:1,,b:2            | --endpoints: address "" is not host:port
status --pd a:1                        | unknown option '--pd'
status --endpoints my_pd:2379          | --endpoints: address "my_pd:2379": "my_pd" is neither an IP address nor a name of letters
status --endpoints 127.0.0.1:99999     | address "127.0.0.1:99999": port must be between 1 and 65535
status --endpoints 127.0.0.1:0         | address "127.0.0.1:0": port must be between 1 and 65535
server --data-dir d --endpoints 127.0.0.1:0 | address "127.0.0.1:0": port must be between 1 and 65535
server --data-dir d --addr here        | '--addr': address "here" is not host:port
server --data-dir=/dev/null --addr 0.0.0.0:20160 | '--addr': '0.0.0.0:20160' is not an address that clients and other stores can connect to
server --data-dir=/dev/null --addr [::]:0 | '--addr': '[::]:0' is not an address that clients and other stores can connect to
server --data-dir=/dev/null --listen-addr 0.0.0.0:1 | --listen-addr 0.0.0.0:1 is a wildcard address; add --advertise-addr
server --data-dir=/dev/null --advertise-addr a:1 | --advertise-addr requires --listen-addr, for example 0.0.0.0:1
server --data-dir=/dev/null --addr a:1 --listen-addr a:1 | --addr sets both addresses
server --data-dir=/dev/null --listen-addr a:1 --advertise-addr [::]:1 | '--advertise-addr': '[::]:1' is not an address that clients
dev --data-dir=/dev/null --addr 0.0.0.0:0 | '--addr': '0.0.0.0:0' is not an address that clients and other stores can connect to
server                                 | missing required option: '--data-dir=DIR'
server --data-dir=                     | '--data-dir': '' is not a file or directory path
pd --data-dir=                         | '--data-dir': '' is not a file or directory path
dev --data-dir=                        | '--data-dir': '' is not a file or directory path
server --data-dir d --log-level loud   | '--log-level': 'loud' is not one of off, error, warn, info, debug
pd --data-dir d --memory 256MiB | '--memory': '256MiB' is not a size between 512MiB and 1024GiB
server --data-dir d --block-cache-size 5    | '--block-cache-size': '5' is not a size between 1MiB and 1024GiB
server --data-dir d --row-cache-size 5   | '--row-cache-size': '5' is not 0 or a size between 1MiB and
dev --row-cache-size 2000GiB             | '--row-cache-size': '2000GiB' is not 0 or a size between
server --data-dir d --write-buffer-size 63KiB  | '--write-buffer-size': '63KiB' is not a size between 64KiB and 4GiB
dev --write-buffer-size 9999999999GiB       | '--write-buffer-size': '9999999999GiB' is not a size between
dev --block-cache-size 2000GiB              | '--block-cache-size': '2000GiB' is not a size between
server --data-dir d --initial-replicas 0 | '--initial-replicas': '0' is not an integer between 1 and 7
server --data-dir d --initial-replicas 8 | '--initial-replicas': '8' is not an integer between 1 and 7
server --data-dir d --initial-regions b,a | '--initial-regions': 'b,a' has "a" after "b"; split keys must be unique and in ascending order
server --data-dir d --initial-regions a,a | split keys must be unique and in ascending order
server --data-dir d --initial-regions a, | '--initial-regions': 'a,': key is empty; it must be between 1 and 4096 bytes
server --data-dir d --read-mode fast       | '--read-mode': 'fast' is not one of read-index, lease
server --data-dir d --election-timeout 99ms | '99ms' is not a duration between 100ms and 60s (units: ms, s, m, h; for example 5s)
server --data-dir d --election-timeout 2m   | '2m' is not a duration between 100ms and 60s (units: ms, s, m, h; for example 5s)
dev --election-timeout 0ms             | '0ms' is not a duration between 100ms and 60s (units: ms, s, m, h; for example 5s)
server --data-dir d --session-ttl 999ms | '999ms' is not a duration between 1s and 1440m (units: ms, s, m, h; for example 5s)
dev --session-ttl 1441m            | '1441m' is not a duration between 1s and 1440m (units: ms, s, m, h; for example 5s)
server --data-dir d --election-timeout 5    | '--election-timeout': '5' is not a duration between
server --data-dir d --snapshot-count 0 | '--snapshot-count': '0' is not an integer between 1 and 1000000000
node --data-dir=/dev/null              | missing required option: '--join=HOST:PORT,...'
node --data-dir=/dev/null --join a:1,b | invalid value for --join: address "b" is not host:port
node --data-dir=/dev/null --join a:1 --listen-addr [::]:1 | is a wildcard address; add --advertise-addr
pd --data-dir=/dev/null --listen-addr 0.0.0.0:1 | is a wildcard address; add --advertise-addr
init --pd-members 2                    | '--pd-members': '2' is not 1, 3 or 5
init --replicas 8                      | '--replicas': '8' is not an integer between 1 and 7
dev --nodes 0                          | '--nodes': '0' is not an integer between 1 and 7
dev --nodes 8                          | '--nodes': '8' is not an integer between 1 and 7
dev --nodes 3 --addr 127.0.0.1:65534   | address 127.0.0.1:65534 leaves too few ports for 3 nodes
region                                 | missing command; expected one of list, check-consistency, split, merge, transfer-leader, add-peer, remove-peer
region check-consistency first                     | 'first' is not an integer between 0 and 18446744073709551615
region transfer-leader                 | missing required
region transfer-leader 2               | missing required option: '--to=STORE'
region transfer-leader 2 --to x        | '--to': 'x' is not an integer between 0 and 18446744073709551615
region add-peer 2                      | missing required option: '--store=STORE'
region remove-peer 2                   | missing required option: '--store=STORE'
bench                                  | missing command; expected one of run
bench run --workload putt              | 'putt' is not one of put, get, get-stale, cas, cas-contended, scan, mixed, tso, watch-latency, watch-fanout, lock, transfer
bench run --workload put,get-stale,put | --workload contains a duplicate: [put, get-stale, put]
bench run --in-flight 64,1,64          | --in-flight contains a duplicate: [64, 1, 64]
bench run --in-flight 64,64            | --in-flight contains a duplicate: [64, 64]
bench run --in-flight 0                | '0' is not an integer between 1 and 65536
bench run --in-flight 1,x              | 'x' is not an integer between 1 and 65536
bench run --in-flight 65537            | '65537' is not an integer between 1 and 65536
bench run --in-flight 64 --keys 63     | --in-flight is 64 but --keys is 63; each operation in flight needs its own key
bench run --seconds 0                  | '--seconds': '0' is not an integer between 1 and 86400
bench run --warm-up 5                  | '--warm-up': '5' is not a duration between
bench run --warm-up 5s --warm-up-limit 4s | --warm-up-limit is 4000 ms; it must be at least --warm-up (5000 ms)
bench run --value-size 0               | '--value-size': '0' is not an integer between 1 and 4194304
bench run --keys 100000001             | '--keys': '100000001' is not an integer between 1 and 100000000
bench run --contended-keys 0           | '--contended-keys': '0' is not an integer between 1 and 999999
bench run --clients 10001              | '--clients': '10001' is not an integer between 1 and 10000
bench run --clients 8 --in-flight 8,4  | --in-flight is 4 but --clients is 8
bench run --clients 300 --keys 299     | --in-flight is 300 but --keys is 299
bench run --rate 0                     | '--rate': '0' is not an integer between 1 and 10000000
bench run --runs 101                   | '--runs': '101' is not an integer between 1 and 100
bench run --json /no/such/file         | --json: cannot write /no/such/file: no such directory: /no/such
bench run --json=                      | '--json': '' is not a file or directory path
bench run --json /                     | --json: cannot write /: it is a directory
raw get abc --encoding hex             | KEY is not valid hex; it must consist of pairs of the digits 0-9 and a-f
raw get zz --encoding hex              | KEY is not valid hex
raw put 00 zz --encoding hex           | VALUE is not valid hex
raw get a* --encoding base64           | KEY is not valid base64
raw scan --from zz --encoding hex      | --from is not valid hex
raw scan --prefix a --to b             | --prefix cannot be combined with --from or --to
help raw fly                           | unknown command 'fly'
completion csh                         | unexpected argument 'csh'
""")
    void reportsUsageErrorOnOneLine(String arguments, String message) {
        CliRun run = CliRun.words(arguments);
        assertThat(run.err()).startsWith("flaredb: ").contains(message).hasLineCount(1);
        assertThat(run.exitCode()).isEqualTo(ExitCode.USAGE.number());
        assertThat(run.out()).isEmpty();
    }

    @Test
    void listsCommandsWhenNoneIsGiven() {
        CliRun run = CliRun.flaredb();
        assertThat(run.err())
                .startsWith(
                        "flaredb: missing command; expected one of dev, node, init, pd, server");
        assertThat(run.exitCode()).isEqualTo(2);
    }

    @Test
    void rejectsKeysAndValuesBeyondTheLimits(@TempDir Path directory) throws IOException {
        Path large = Files.write(directory.resolve("large"), new byte[4 * 1024 * 1024 + 1]);
        assertUsage(
                CliRun.flaredb("raw", "get", ""),
                "key is empty; it must be between 1 and 4096 bytes");
        assertUsage(
                CliRun.flaredb("cas", "get", "k".repeat(4097)),
                "key is 4097 bytes; the maximum is 4096");
        assertUsage(
                CliRun.flaredb("raw", "put", "k", "v".repeat(4 * 1024 * 1024 + 1)),
                "value is 4194305 bytes; the maximum is 4194304");
        assertUsage(
                CliRun.flaredb("raw", "put", "k", "--value-file", large.toString()),
                "exceeds the maximum of 4194304 bytes");
        assertUsage(
                CliRun.flaredb(
                        Map.of(), new byte[5_000_000], "raw", "put", "k", "--value-file", "-"),
                "exceeds the maximum of 4194304 bytes");
    }

    @Test
    void rejectsArgumentsThatAreNotUtf8() {
        assertUsage(
                CliRun.flaredb("raw", "put", "k", "caf\uFFFD"),
                "VALUE is not valid UTF-8 (or contains U+FFFD); use --encoding hex or base64");
    }

    @Test
    void namesTheInvalidEnvironmentVariable() {
        Map<String, String> endpoints = Map.of("FLAREDB_ENDPOINTS", "a:1,b");
        assertUsage(
                CliRun.flaredb(endpoints, new byte[0], "status"),
                "invalid value for FLAREDB_ENDPOINTS: address \"b\" is not host:port");
        CliRun level = CliRun.flaredb(Map.of("FLAREDB_LOG_LEVEL", "loud"), new byte[0], "status");
        assertUsage(level, "invalid value for FLAREDB_LOG_LEVEL: 'loud' is not one of off, error");
    }

    @Test
    void reportsUsageErrorAsJsonWhenRequested() {
        String usage = "\"error\":\"usage\",\"message\":\"unknown command 'fly'";
        assertThat(CliRun.words("-o json raw fly").err()).startsWith("{" + usage).endsWith("}\n");
        assertThat(CliRun.words("raw --output=json fly").err()).startsWith("{" + usage);
        assertThat(CliRun.words("raw fly -- -o json").err()).startsWith("flaredb: unknown command");
        for (String nearest : new String[] {"-o text", "-o=text", "--output text"}) {
            CliRun text = CliRun.words("-o json raw get " + nearest);
            assertThat(text.err()).startsWith("flaredb: missing required parameter");
            CliRun json = CliRun.words(nearest + " raw get -o json");
            assertThat(json.err()).startsWith("{\"error\":\"usage\"");
        }
    }

    @Test
    void namesAMissingValueFile(@TempDir Path directory) {
        String file = directory.resolve("none").toString();
        CliRun run = CliRun.flaredb("raw", "put", "k", "--value-file", file);
        assertThat(run.err()).isEqualTo("flaredb: cannot read " + file + ": no such file\n");
        assertThat(run.exitCode()).isEqualTo(1);
    }

    @Test
    void namesAnUnreadableValueFileAndTheReasonOnce(@TempDir Path directory) throws IOException {
        Path file = Files.writeString(directory.resolve("file"), "");
        CliRun run = CliRun.flaredb("raw", "put", "k", "--value-file", file + "/below");
        assertThat(run)
                .isEqualTo(
                        new CliRun(
                                1,
                                "",
                                "flaredb: cannot read " + file + "/below: Not a directory\n"));
    }

    private static void assertUsage(CliRun run, String message) {
        assertThat(run.err()).startsWith("flaredb: ").contains(message).hasLineCount(1);
        assertThat(run.exitCode()).isEqualTo(ExitCode.USAGE.number());
        assertThat(run.out()).isEmpty();
    }
}
