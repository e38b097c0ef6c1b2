package io.flaredb.it;

import static com.tngtech.archunit.base.DescribedPredicate.alwaysTrue;
import static com.tngtech.archunit.core.domain.JavaClass.Predicates.equivalentTo;
import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.classes;
import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.noClasses;
import static com.tngtech.archunit.library.dependencies.SlicesRuleDefinition.slices;
import static java.util.stream.Collectors.groupingBy;
import static java.util.stream.Collectors.mapping;
import static java.util.stream.Collectors.toSet;
import static org.assertj.core.api.Assertions.assertThat;

import com.tngtech.archunit.ArchConfiguration;
import com.tngtech.archunit.base.DescribedPredicate;
import com.tngtech.archunit.core.domain.AccessTarget;
import com.tngtech.archunit.core.domain.Dependency;
import com.tngtech.archunit.core.domain.JavaClass;
import com.tngtech.archunit.core.domain.JavaClasses;
import com.tngtech.archunit.core.domain.JavaModifier;
import com.tngtech.archunit.core.domain.JavaPackage;
import com.tngtech.archunit.core.domain.properties.HasModifiers;
import com.tngtech.archunit.core.importer.ClassFileImporter;
import com.tngtech.archunit.core.importer.ImportOption.DoNotIncludeTests;
import io.flaredb.client.FlareDb;
import io.flaredb.client.backup.BackupFiles;
import io.flaredb.client.watch.WatchCursor;
import io.flaredb.runtime.HeapBudget;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * Enforces the dependencies between modules and packages. Each module is one package directly below
 * {@code io.flaredb}.
 */
@TestInstance(TestInstance.Lifecycle.PER_CLASS) // a static field would keep the large model alive
@Tag("ci")
class ArchitectureTest {
    private static final String ROOT = "io.flaredb.";
    private static final String CLIENT_INTERNAL = ROOT + "client.internal.";

    /** The relocated JRaft classes, which count as a third-party library. */
    private static final String SHADED = "shaded";

    @SuppressWarnings("NullAway.Init")
    private JavaClasses product;

    @BeforeAll
    void importClasses() {
        // The rules need only the names of library classes.
        ArchConfiguration.get().setResolveMissingDependenciesFromClassPath(false);
        product =
                new ClassFileImporter()
                        .withImportOption(new DoNotIncludeTests())
                        .withImportOption(location -> !location.contains("io/flaredb/it/"))
                        .withImportOption(location -> !location.contains("io/flaredb/shaded/"))
                        .withImportOption(location -> !location.contains("io/flaredb/testcerts/"))
                        .withImportOption(location -> !location.contains("io/flaredb/testlog/"))
                        .withImportOption(location -> !location.contains("io/flaredb/testfaults/"))
                        .importPackages("io.flaredb");
    }

    /** Also ensures that the other rules do not pass on an empty set of classes. */
    @Test
    void consistsOfTheKnownModules() {
        assertThat(product.stream().map(ArchitectureTest::moduleOf).distinct())
                .containsExactlyInAnyOrder(
                        "bytes",
                        "runtime",
                        "proto",
                        "net",
                        "node",
                        "cert",
                        "rpc",
                        "storage",
                        "kv",
                        "raft",
                        "pd",
                        "server",
                        "client",
                        "s3",
                        "encryption",
                        "embedded",
                        "console",
                        "etcd",
                        "bench",
                        "cli");
    }

    @ParameterizedTest
    @CsvSource({
        "bytes,    ''",
        "runtime,  ''",
        "proto,    ''",
        "net,      'proto'",
        "cert,     'net'",
        "rpc,      'bytes runtime proto net'",
        "storage,  'bytes runtime'",
        "kv,       'bytes runtime storage'",
        "raft,     'bytes runtime proto net rpc storage'",
        "pd,       'bytes runtime proto net rpc storage raft'",
        "server,   'bytes runtime proto net rpc storage kv raft client'",
        "client,   'bytes runtime proto net'",
        "s3,       'client'",
        "encryption, 'client'",
        "embedded, 'bytes runtime proto net rpc storage pd server client'",
        "console, 'bytes runtime net rpc client'",
        "node,     'bytes runtime proto net rpc storage pd server console'",
        "etcd,     'bytes runtime proto net rpc storage raft kv server client console'",
        "bench,    'bytes client'",
        "cli,      'bytes proto net cert rpc storage pd server client s3 encryption embedded node etcd bench'"
    })
    void moduleDependsOnlyOnLowerModules(String module, String lowerModules) {
        Set<String> allowed =
                Set.of((module + " " + SHADED + " " + lowerModules).trim().split(" "));
        Set<String> used =
                product.stream()
                        .filter(type -> moduleOf(type).equals(module))
                        .flatMap(type -> type.getDirectDependenciesFromSelf().stream())
                        .map(dependency -> dependency.getTargetClass().getBaseComponentType())
                        .filter(type -> type.getPackageName().startsWith(ROOT))
                        .map(ArchitectureTest::moduleOf)
                        .collect(toSet());

        assertThat(used).isSubsetOf(allowed);
    }

    @ParameterizedTest
    @CsvSource({
        "org.rocksdb..,       'io.flaredb.storage..'",
        "io.flaredb.shaded.., 'io.flaredb.raft..'",
        "org.bouncycastle..,  'io.flaredb.cert.. io.flaredb.etcd.auth..'",
        "software.amazon..,   'io.flaredb.s3..'",
        "com.google.crypto.., 'io.flaredb.encryption..'",
        "picocli..,           'io.flaredb.cli..'",
        "ch.qos.logback..,    'io.flaredb.cli..'",
        "com.google.gson..,   'io.flaredb.cli.. io.flaredb.bench.report.. io.flaredb.console.. io.flaredb.etcd.gateway..'"
    })
    void libraryIsUsedOnlyByItsOwners(String library, String owners) {
        noClasses()
                .that()
                .resideOutsideOfPackages(owners.split(" "))
                .should()
                .dependOnClassesThat()
                .resideInAPackage(library)
                .check(product);
    }

    @Test
    void storageAndStateMachineAreIndependentOfNetworkAndReplication() {
        noClasses()
                .that()
                .resideInAnyPackage("io.flaredb.bytes..", "io.flaredb.storage..", "io.flaredb.kv..")
                .should()
                .dependOnClassesThat()
                .resideInAnyPackage("io.grpc..", "com.google.protobuf..", "io.flaredb.shaded..")
                .check(product);
    }

    /** Every replica must compute the same result from the same log. */
    @Test
    void stateMachineUsesNoClockAndNoRandomness() {
        noClasses()
                .that()
                .resideInAPackage("io.flaredb.kv..")
                .should()
                .callMethod(System.class, "currentTimeMillis")
                .orShould()
                .callMethod(System.class, "nanoTime")
                .orShould()
                .dependOnClassesThat()
                .haveNameMatching(".*(Random|Clock|InstantSource).*")
                .check(product);
    }

    /**
     * A store gets these from its {@code TaskScheduler}, so that a simulation can repeat a run. The
     * exceptions do not affect the simulation, and their list must only shrink.
     */
    @Test
    void serverCreatesNoThreadsAndReadsNoSystemClock() {
        String forbidden =
                String.join(
                        "|",
                        "java.lang.System.(nanoTime|currentTimeMillis)",
                        "java.lang.Thread.(<init>|of.*|startVirtualThread)",
                        "java.time.*[.](now|system.*)",
                        "java.util.concurrent.(Executors|ForkJoinPool|ThreadLocalRandom)[.].*",
                        "java.*(ThreadPoolExecutor|Random).<init>",
                        "java.*[.](random|randomUUID|orTimeout|completeOnTimeout|delayedExecutor)",
                        "java.util.Timer.<init>",
                        ".*[.]TickExecutor.(<init>|untilNext|roundDown)",
                        ".*[.]Stopwatch[.].*",
                        ".*[.]Futures.(poll|commonPool)",
                        ".*[.](TaskScheduler|TimeSource).SYSTEM");

        assertThat(
                        serverClassesThatUse(target ->
                                nameOf(target).matches(forbidden)
                                        || target.getFullName()
                                                .endsWith("Timer.<init>(java.lang.String)")
                                        || (target.getName().endsWith("Async")
                                                && !target.getFullName().endsWith("Executor)"))))
                .containsExactlyInAnyOrder(

                        // Watches and forwarding.
                        "RangeIndex",
                        "WatchProxy",
                        // Admission, sampling and the timeouts of single requests.
                        "AdmissionControl",
                        "LatencySampler",
                        "StoreCompactor",
                        // Salts and keys must be unpredictable.
                        "Passwords",
                        // It runs in the command-line tool.
                        "EtcdImporter");
    }

    /**
     * The loop's thread waits while a procedure runs, so neither may block. Only {@code Coroutine}
     * does, to pass control between them, and it rejects an {@code await} outside a procedure.
     */
    @Test
    void controlLoopWaitsOnlyForItsRunningProcedure() {
        String blocking =
                ".*Future.(get|join)|.*[.]Futures[.]await.*|.*[.](LockSupport|Uninterruptibles|Semaphore|CountDownLatch)[.].*";
        noClasses()
                .that()
                .resideInAnyPackage(
                        ROOT + "server.control",
                        ROOT + "server.change",
                        ROOT + "server.region",
                        ROOT + "server.consistency")
                .or(DescribedPredicate.describe("run in a procedure", ArchitectureTest::awaits))
                .and()
                .doNotHaveSimpleName("Coroutine")
                .should()
                .accessTargetWhere(
                        DescribedPredicate.describe(
                                "it blocks",
                                access -> nameOf(access.getTarget()).matches(blocking)))
                .check(product);
    }

    private static boolean awaits(JavaClass type) {
        return type.getAccessesFromSelf().stream()
                .anyMatch(access -> nameOf(access.getTarget()).endsWith(".Coroutine.await"));
    }

    private Set<String> serverClassesThatUse(Predicate<AccessTarget> forbidden) {
        return product.stream()
                .filter(type -> Set.of("server", "etcd").contains(moduleOf(type)))
                // The simulation replaces the client, with its connections and timers.
                .filter(type -> !type.getPackageName().equals(ROOT + "server.cluster"))
                .filter(type ->
                        type.getAccessesFromSelf().stream()
                                .anyMatch(access -> forbidden.test(access.getTarget())))
                .map(type -> type.getName().replaceAll(".*[.]|[$].*", ""))
                .collect(toSet());
    }

    private static String nameOf(AccessTarget target) {
        return target.getOwner().getName() + "." + target.getName();
    }

    /** The embedded store has to use the request path, like any other transport. */
    @Test
    void embeddedStoreDoesNotUseTheStorageEngineDirectly() {
        noClasses()
                .that()
                .resideInAPackage("io.flaredb.embedded..")
                .should()
                .dependOnClassesThat()
                .resideInAPackage("io.flaredb.storage.engine..")
                .check(product);
    }

    /** The only exceptions are the types whose static methods create the implementation. */
    @Test
    void packagesHaveNoCycles() {
        slices().matching("io.flaredb.(**)")
                .should()
                .beFreeOfCycles()
                .ignoreDependency(equivalentTo(WatchCursor.class), alwaysTrue())
                .ignoreDependency(equivalentTo(BackupFiles.class), alwaysTrue())
                .ignoreDependency(equivalentTo(FlareDb.class), alwaysTrue())
                .check(product);
    }

    @Test
    void apiSignaturesContainOnlyApiTypes() {
        List<JavaClass> api = product.stream().filter(ArchitectureTest::isApi).toList();

        assertThat(api)
                .isNotEmpty()
                .allSatisfy(type ->
                        assertThat(signatureTypes(type))
                                .as(type.getName())
                                .filteredOn(used ->
                                        used.getPackageName().matches("(io.flaredb|com.google).*"))
                                .allMatch(ArchitectureTest::isApi));
    }

    @Test
    void clientHasOnlyTheDocumentedApiPackages() {
        assertThat(product.getPackage("io.flaredb.client").getSubpackages())
                .map(JavaPackage::getRelativeName)
                .containsExactlyInAnyOrder(
                        "admin",
                        "auth",
                        "backup",
                        "lease",
                        "metrics",
                        "recipe",
                        "snapshot",
                        "transaction",
                        "tso",
                        "typed",
                        "watch",
                        "internal");
    }

    /** A public constructor would change with every new option. */
    @Test
    void optionsOfTheApiHaveNoPublicConstructor() {
        classes()
                .that()
                .resideInAPackage("io.flaredb.client..")
                .and()
                .haveSimpleNameEndingWith("Options")
                .should()
                .haveOnlyPrivateConstructors()
                .check(product);
    }

    @Test
    void protocolModuleHasNoConnectionCode() {
        noClasses()
                .that()
                .resideInAPackage("io.flaredb.proto..")
                .should()
                .dependOnClassesThat()
                .haveNameMatching("(javax?.net|java.security|io.grpc.ManagedChannel).*")
                .check(product);
    }

    /** The commands {@code pd} and {@code server} each run one server. */
    @Test
    void commandsLeaveTheAssemblyOfANodeToItsModule() {
        noClasses()
                .that()
                .resideInAPackage("io.flaredb.cli..")
                .and()
                .haveNameNotMatching(".*[.]((Pd|Server)Command|EtcdOptions|Training(Cluster|Load))")
                .should()
                .dependOnClassesThat()
                .haveNameMatching(".*[.](PlacementDriverServer|PdNode|StoreServer|StoreNode)")
                .check(product);
    }

    /**
     * A Raft snapshot replaces the table. The exceptions use it at once: a read ends with {@code
     * checkDataUnchanged}, and the state machine checks the locks of a split or merge again.
     */
    @Test
    void leadersObtainTheTransactionTableWithTheirTenure() {
        noClasses()
                .that()
                .haveNameNotMatching(
                        ".*[.](LeaderTenure|RegionStateMachine|ReadHandler[$]CheckedRead"
                                + "|RestoreOperations|TransactionOperations|RangeProcedure)")
                .should()
                .callMethod("io.flaredb.kv.apply.KvStateMachine", "transactions")
                .check(product);
    }

    /** The command line only logs the size of the heap. */
    @Test
    void oneClassDividesTheHeap() {
        noClasses()
                .that()
                .doNotBelongToAnyOf(HeapBudget.class)
                .and()
                .resideOutsideOfPackage("io.flaredb.cli..")
                .should()
                .callMethod(Runtime.class, "maxMemory")
                .check(product);
    }

    @Test
    void serverUsesTheClientsImplementationOnlyInItsClusterPackage() {
        assertThat(
                        usesOfClientInternals()
                                .filter(use -> moduleOf(use.getOriginClass()).equals("server"))
                                .filter(use ->
                                        !use.getOriginClass()
                                                .getPackageName()
                                                .equals(ROOT + "server.cluster"))
                                .map(use ->
                                        use.getTargetClass()
                                                .getName()
                                                .substring(CLIENT_INTERNAL.length()))
                                .distinct())
                .containsExactlyInAnyOrder(
                        "session.SessionExpiredException",
                        "spi.CrossRegionException",
                        "spi.StoreNotWritableException",
                        "watcher.WatchConsumer",
                        "watcher.WatchConsumer$Source");
    }

    /** An import needs the client's routing and deduplication, for requests that are not API. */
    @Test
    void etcdUsesTheClientsImplementationOnlyToSendItsOwnRequests() {
        assertThat(
                        usesOfClientInternals()
                                .filter(use -> moduleOf(use.getOriginClass()).equals("etcd"))
                                .map(use -> use.getTargetClass().getName())
                                .distinct())
                .containsExactly(CLIENT_INTERNAL + "factory.ExtensionClient");
    }

    @Test
    void noOtherModuleUsesTheClientsImplementation() {
        assertThat(usesOfClientInternals().map(use -> moduleOf(use.getOriginClass())).distinct())
                .containsExactlyInAnyOrder("client", "embedded", "etcd", "server");
    }

    private Stream<Dependency> usesOfClientInternals() {
        return product.stream()
                .flatMap(type -> type.getDirectDependenciesFromSelf().stream())
                .filter(use -> use.getTargetClass().getName().startsWith(CLIENT_INTERNAL));
    }

    @Test
    void packagesAreNamedForConcepts() {
        classes()
                .should()
                .resideOutsideOfPackages(
                        "..util..",
                        "..utils..",
                        "..common..",
                        "..impl..",
                        "..constants..",
                        "..helper..",
                        "..helpers..",
                        "..misc..")
                .check(product);
    }

    @Test
    void simpleClassNamesAreUnique() {
        Map<String, Set<String>> packagesByName =
                handWritten()
                        .filter(type ->
                                type.isTopLevelClass()
                                        && !type.getSimpleName().equals("package-info"))
                        .collect(
                                groupingBy(
                                        JavaClass::getSimpleName,
                                        mapping(JavaClass::getPackageName, toSet())));

        assertThat(packagesByName.entrySet())
                .filteredOn(entry -> entry.getValue().size() > 1)
                .isEmpty();
    }

    @Test
    void handWrittenPackagesAreNullMarked() {
        assertThat(
                        handWritten()
                                .map(JavaClass::getPackage)
                                .filter(each -> !each.isAnnotatedWith(NullMarked.class))
                                .map(JavaPackage::getName))
                .isEmpty();
    }

    private static boolean isApi(JavaClass type) {
        return type.getPackageName().matches("io.flaredb.(bytes|client)(?!.internal).*")
                && isVisible(type);
    }

    private static boolean isVisible(HasModifiers element) {
        return element.getModifiers().contains(JavaModifier.PUBLIC)
                || element.getModifiers().contains(JavaModifier.PROTECTED);
    }

    private static Set<JavaClass> signatureTypes(JavaClass type) {
        Set<JavaClass> types = new HashSet<>();
        Stream.concat(type.getSuperclass().stream(), type.getInterfaces().stream())
                .forEach(parent -> types.addAll(parent.getAllInvolvedRawTypes()));
        type.getMembers().stream()
                .filter(ArchitectureTest::isVisible)
                .forEach(member -> types.addAll(member.getAllInvolvedRawTypes()));
        return types;
    }

    private Stream<JavaClass> handWritten() {
        return product.stream()
                .filter(type -> !type.getPackageName().matches("io.flaredb(.etcd)?.proto.*"));
    }

    private static String moduleOf(JavaClass type) {
        return type.getPackageName().split("\\.")[2];
    }
}
