package io.flaredb.raft.group;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatNoException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.raft.NotLeaderException;
import io.flaredb.raft.RaftConfiguration;
import io.flaredb.raft.jraft.JRaftTimerFactory;
import io.flaredb.raft.jraft.NodeInternals;
import io.flaredb.raft.jraft.PeerIdCodec;
import io.flaredb.raft.jraft.disruptor.EventHandler;
import io.flaredb.raft.log.RaftLogEditor;
import io.flaredb.raft.testing.PutStateMachine;
import io.flaredb.raft.testing.TestCluster;
import io.flaredb.raft.testing.TestStore;
import io.flaredb.raft.transport.GrpcTransport;
import io.flaredb.shaded.jraft.JRaftUtils;
import io.flaredb.shaded.jraft.Node;
import io.flaredb.shaded.jraft.NodeManager;
import io.flaredb.shaded.jraft.Status;
import io.flaredb.shaded.jraft.core.NodeImpl;
import io.flaredb.shaded.jraft.core.State;
import io.flaredb.shaded.jraft.entity.Task;
import io.flaredb.shaded.jraft.storage.impl.LogManagerImpl;
import io.flaredb.shaded.jraft.storage.snapshot.SnapshotExecutorImpl;
import io.flaredb.shaded.jraft.util.RpcFactoryHelper;
import io.flaredb.shaded.jraft.util.Utils;
import io.flaredb.storage.raftlog.CommitPosition;
import java.io.IOException;
import java.lang.invoke.MethodType;
import java.lang.invoke.VarHandle;
import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.net.URISyntaxException;
import java.nio.ByteBuffer;
import java.nio.file.FileSystem;
import java.nio.file.FileSystems;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.objectweb.asm.ClassReader;
import org.objectweb.asm.ClassVisitor;
import org.objectweb.asm.MethodVisitor;
import org.objectweb.asm.Opcodes;
import org.objectweb.asm.Type;

/**
 * Verifies FlareDB's assumptions about JRaft internals. The compiler cannot check them, and a JRaft
 * upgrade could otherwise break them silently.
 */
class JRaftCompatibilityTest {
    /** The classes that FlareDB replaces or regenerates after JRaft was compiled against them. */
    private static final Pattern REPLACED =
            Pattern.compile("io/flaredb/(shaded/patch/|raft/|shaded/.*(Outter|RpcRequests)).*");

    private static final List<ClassReader> JRAFT_CLASSES = new ArrayList<>();

    @TempDir Path directory;

    @BeforeAll
    static void readJRaftClasses() throws IOException, URISyntaxException {
        Path location =
                Path.of(Node.class.getProtectionDomain().getCodeSource().getLocation().toURI());
        if (Files.isDirectory(location)) {
            readClasses(location);
        } else {
            try (FileSystem jar = FileSystems.newFileSystem(location)) {
                readClasses(jar.getPath("/"));
            }
        }
    }

    private static void readClasses(Path root) throws IOException {
        try (Stream<Path> files = Files.walk(root.resolve("io/flaredb/shaded/jraft"))) {
            for (Path file : files.filter(path -> path.toString().endsWith(".class")).toList()) {
                JRAFT_CLASSES.add(new ClassReader(Files.readAllBytes(file)));
            }
        }
    }

    @Test
    void replacedClassesHaveEveryMemberThatJRaftUses() {
        List<Member> references =
                JRAFT_CLASSES.stream()
                        .filter(type -> !REPLACED.matcher(nameOf(type)).matches())
                        .flatMap(JRaftCompatibilityTest::references)
                        .filter(member -> REPLACED.matcher(member.owner()).matches())
                        .toList();

        assertThat(references).isNotEmpty();
        assertThat(references)
                .filteredOn(member -> !exists(member))
                .extracting(member -> describe(member) + member.type())
                .isEmpty();
    }

    @Test
    void noClassChangesStateOfTheWholeJvm() {
        assertThat(
                        JRAFT_CLASSES.stream()
                                .flatMap(JRaftCompatibilityTest::references)
                                .map(JRaftCompatibilityTest::describe))
                .filteredOn(member ->
                        member.startsWith("sun/misc/Signal")
                                || member.matches("java/lang/System.(set.*|getProperties)")
                                || member.endsWith(".makeExtensionsImmutable"))
                .isEmpty();
    }

    @Test
    void usesFlareDbSettings() {
        assertThat(
                        List.of(
                                Utils.MAX_CLOSURE_EXECUTOR_POOL_SIZE,
                                Utils.MAX_INTERNAL_CLOSURE_EXECUTOR_POOL_SIZE))
                .containsOnly(16_384);
        assertThat(Utils.MAX_COLLECTOR_SIZE_PER_THREAD).isZero();
    }

    @Test
    void usesFlareDbTransportAndTimers() {
        assertThat(RpcFactoryHelper.rpcFactory()).isInstanceOf(GrpcTransport.class);
        assertThat(JRaftUtils.raftTimerFactory()).isInstanceOf(JRaftTimerFactory.class);
    }

    /** {@code Disruptor.start} identifies the log queue by the enclosing class of its handler. */
    @Test
    void logQueueHandlerIsNestedInLogManager() {
        assertThat(LogManagerImpl.class.getDeclaredClasses())
                .filteredOn(EventHandler.class::isAssignableFrom)
                .hasSize(1);
    }

    /** {@code JRaftExecutors} chooses a task's thread by the nest host of the task's lambda. */
    @Test
    void logAndSnapshotTasksAreLambdasOfTheExpectedClasses() {
        List<String> submitters =
                JRAFT_CLASSES.stream()
                        .filter(type ->
                                references(type)
                                        .anyMatch(member ->
                                                describe(member)
                                                        .endsWith(
                                                                "/ThreadPoolsFactory.runInThread")))
                        .filter(JRaftCompatibilityTest::hasLambda)
                        .map(type -> nameOf(type).replace('/', '.'))
                        .toList();

        assertThat(submitters)
                .contains(
                        LogManagerImpl.class.getName(),
                        SnapshotExecutorImpl.class.getName() + "$SaveSnapshotDone");
    }

    /** Only the status text distinguishes a rejected proposal from one with an unknown outcome. */
    @Test
    void followerRejectionOfAProposalIsRecognized() {
        try (TestCluster cluster = new TestCluster(directory, 1_000_000)) {
            byte[] entry = PutStateMachine.put("key", "value");
            Proposal<Long> proposal = new Proposal<>(startWithoutQuorum(cluster), entry, null);

            onlyNode(cluster).apply(new Task(ByteBuffer.wrap(entry), proposal));

            assertThatThrownBy(() ->
                            proposal.outcome()
                                    .get(TestCluster.DEADLINE.toSeconds(), TimeUnit.SECONDS))
                    .hasCauseInstanceOf(NotLeaderException.class);
        }
    }

    @Test
    void followerRejectionOfAConfigurationChangeIsRecognized() throws Exception {
        try (TestCluster cluster = new TestCluster(directory, 1_000_000)) {
            JRaftStatusMapper mapper = new JRaftStatusMapper(startWithoutQuorum(cluster));
            CompletableFuture<Status> status = new CompletableFuture<>();

            onlyNode(cluster).changePeers(PeerIdCodec.of(TestCluster.members(1)), status::complete);

            assertThat(
                            mapper.ofConfigurationChange(
                                    status.get(TestCluster.DEADLINE.toSeconds(), TimeUnit.SECONDS)))
                    .isInstanceOf(NotLeaderException.class);
        }
    }

    /**
     * Compares each private field that {@code NodeInternals} opens with its declaration and its
     * uses in the JRaft release that {@code NodeInternals} was written for. Another use can change
     * the field's meaning, so read the new release's code before you update the list.
     */
    @Test
    void fieldsThatNodeInternalsOpensAreUnchanged() throws ReflectiveOperationException {
        List<String> opened = new ArrayList<>();
        for (Field constant : NodeInternals.class.getDeclaredFields()) {
            if (constant.getType() == VarHandle.class) {
                constant.setAccessible(true);
                // A changed name or type fails here, with a LinkageError that names the field.
                opened.addAll(describeUses((VarHandle) constant.get(null)));
            }
        }

        assertThat(opened)
                .containsExactlyInAnyOrderElementsOf(
                        """
                        NodeImpl.ballotBox is private BallotBox
                        NodeImpl.ballotBox is read by access$1800, becomeLeader, describe, \
                        executeApplyingTasks, getBallotBox, handleAppendEntriesRequest, init, \
                        initBallotBox, readLeader, stepDown, unsafeApplyConfiguration
                        NodeImpl.ballotBox is written by initBallotBox
                        BallotBox.lastCommittedIndex is private long
                        BallotBox.lastCommittedIndex is read by describe, getLastCommittedIndex, \
                        resetPendingIndex, setLastCommittedIndex
                        BallotBox.lastCommittedIndex is written by <init>, commitAt, init, \
                        setLastCommittedIndex
                        NodeImpl.fsmCaller is private FSMCaller
                        NodeImpl.fsmCaller is read by describe, getLastAppliedLogIndex, \
                        getLastCommittedIndex, handleTransferTimeout, init, initBallotBox, \
                        initFSMCaller, initLogStorage, initSnapshotStorage, join, onError, \
                        onLeaderStop, readCommittedUserLog, resetLeaderId, shutdown
                        NodeImpl.fsmCaller is written by bootstrap, init
                        NodeImpl.lastLeaderTimestamp is private volatile long
                        NodeImpl.lastLeaderTimestamp is read by checkLeaderLease, \
                        isCurrentLeaderValid
                        NodeImpl.lastLeaderTimestamp is written by updateLastLeaderTimestamp
                        NodeImpl.readOnlyService is private ReadOnlyService
                        NodeImpl.readOnlyService is read by init, join, onError, readIndex, \
                        shutdown
                        NodeImpl.readOnlyService is written by init
                        NodeImpl.replicatorGroup is private ReplicatorGroup
                        NodeImpl.replicatorGroup is read by access$400, becomeLeader, \
                        checkDeadNodes0, checkReplicator, describe, filterPeersForReadIndex, \
                        getAliveNodes, handleTransferTimeout, init, onCaughtUp, onLeaderStop, \
                        readLeader, resetElectionTimeoutMs, stepDown, stopReplicator, \
                        transferLeadershipTo
                        NodeImpl.replicatorGroup is written by init
                        AbstractClientService.rpcExecutor is protected ThreadPoolExecutor
                        AbstractClientService.rpcExecutor is read by initRpcClient, \
                        invokeWithDone, shutdown
                        AbstractClientService.rpcExecutor is written by initRpcClient
                        """
                                .lines()
                                .toList());
    }

    /** Returns a line each for the field's declaration, its readers and its writers. */
    private static List<String> describeUses(VarHandle handle) throws NoSuchFieldException {
        Class<?> owner = handle.coordinateTypes().getFirst();
        Field field =
                owner.getDeclaredField(handle.describeConstable().orElseThrow().constantName());
        String name = owner.getSimpleName() + "." + field.getName();
        Set<String> readers = new TreeSet<>();
        Set<String> writers = new TreeSet<>();
        for (ClassReader type : JRAFT_CLASSES) {
            type.accept(
                    new ClassVisitor(Opcodes.ASM9) {
                        @Override
                        public MethodVisitor visitMethod(
                                int access,
                                String method,
                                String descriptor,
                                String signature,
                                String[] thrown) {
                            return new MethodVisitor(Opcodes.ASM9) {
                                @Override
                                public void visitFieldInsn(
                                        int opcode,
                                        String fieldOwner,
                                        String fieldName,
                                        String fieldType) {
                                    if (fieldName.equals(field.getName())
                                            && fieldOwner.equals(Type.getInternalName(owner))) {
                                        (opcode == Opcodes.PUTFIELD ? writers : readers)
                                                .add(method);
                                    }
                                }
                            };
                        }
                    },
                    ClassReader.SKIP_DEBUG);
        }
        return List.of(
                "%s is %s %s"
                        .formatted(
                                name,
                                Modifier.toString(field.getModifiers()),
                                field.getType().getSimpleName()),
                name + " is read by " + String.join(", ", readers),
                name + " is written by " + String.join(", ", writers));
    }

    /** {@code NodeInternals} recognizes the unlimited lease by this value. */
    @Test
    void leaseOfAnOnlyVoterStartsAtTheLargestTime() throws ReflectiveOperationException {
        Field start = NodeImpl.class.getDeclaredField("lastLeaderTimestamp");
        start.setAccessible(true);
        try (TestCluster cluster = new TestCluster(directory, 1_000_000)) {
            cluster.open(1).start(TestCluster.REGION, 1, TestCluster.members(1));
            Node node = onlyNode(cluster);

            await("NodeImpl.lastLeaderTimestamp")
                    .until(() -> start.getLong(node) == Long.MAX_VALUE);
            assertThat(NodeInternals.holdsLease(node)).isFalse();
        }
    }

    /** {@code NodeInternals} sets a private field, which JRaft has set to the log's end. */
    @Test
    void restartedFollowerAppliesItsLogUpToTheSavedCommitPosition() {
        try (TestCluster cluster = new TestCluster(directory, 1_000_000)) {
            TestStore store = cluster.open(1);
            new RaftLogEditor(store.engine, TestCluster.REGION)
                    .forceSingleVoter(
                            TestCluster.peer(2),
                            5,
                            List.of(
                                    PutStateMachine.put("key", "committed"),
                                    PutStateMachine.put("key", "uncommitted")));
            store.engine.raftLogs().log(TestCluster.REGION).save(new CommitPosition(1, 5, 0));

            store.start(TestCluster.REGION, 1, RaftConfiguration.UNKNOWN);

            cluster.awaitValue(1, "key", "committed");
        }
    }

    /** An only voter replays its log, and can fail, before its start has finished. */
    @Test
    void restoringTheCommitIndexOfAFailedNodeDoesNotHideItsFailure() {
        try (TestCluster cluster = new TestCluster(directory, 1_000_000)) {
            cluster.open(1).start(TestCluster.REGION, 1, TestCluster.members(1));
            Node node = onlyNode(cluster);
            var _ = cluster.leader().propose(PutStateMachine.put("fail", "injected failure"));
            await().until(() -> node.getNodeState() == State.STATE_ERROR);

            assertThatNoException().isThrownBy(() -> NodeInternals.restoreCommitIndex(node, 1));
        }
    }

    private static JRaftGroup<Long> startWithoutQuorum(TestCluster cluster) {
        return cluster.open(1).start(TestCluster.REGION, 1, TestCluster.members(1, 2));
    }

    private static Node onlyNode(TestCluster cluster) {
        return NodeManager.getInstance()
                .getNodesByGroupId(PeerIdCodec.groupId(cluster.clusterId, TestCluster.REGION))
                .getFirst();
    }

    private static String nameOf(ClassReader type) {
        return type.getClassName();
    }

    private static Stream<Member> references(ClassReader type) {
        char[] buffer = new char[type.getMaxStringLength()];
        // In the constant pool, the tags 9 to 11 refer to a field or method (JVMS 4.4.2).
        return IntStream.range(1, type.getItemCount())
                .map(type::getItem)
                .filter(at -> at > 0 && type.readByte(at - 1) >= 9 && type.readByte(at - 1) <= 11)
                .mapToObj(at -> {
                    int nameAndType = type.getItem(type.readUnsignedShort(at + 2));
                    return new Member(
                            type.readClass(at, buffer),
                            type.readUTF8(nameAndType, buffer),
                            type.readUTF8(nameAndType + 2, buffer));
                });
    }

    private record Member(String owner, String name, String type) {}

    private static boolean hasLambda(ClassReader type) {
        List<String> methods = new ArrayList<>();
        type.accept(
                new ClassVisitor(Opcodes.ASM9) {
                    @Override
                    public @Nullable MethodVisitor visitMethod(
                            int access,
                            String name,
                            String descriptor,
                            String signature,
                            String[] thrown) {
                        methods.add(name);
                        return null;
                    }
                },
                ClassReader.SKIP_CODE);
        return methods.stream().anyMatch(name -> name.startsWith("lambda$"));
    }

    private static String describe(Member member) {
        return member.owner() + "." + member.name();
    }

    /** Returns whether the referenced public field, method or constructor exists. */
    private static boolean exists(Member member) {
        Class<?> owner;
        try {
            owner = Class.forName(member.owner().replace('/', '.'));
        } catch (ClassNotFoundException e) {
            return false;
        }
        Stream<String> fields =
                Arrays.stream(owner.getFields())
                        .map(field -> field.getName() + field.getType().descriptorString());
        Stream<String> methods =
                Stream.concat(
                                Arrays.stream(owner.getMethods()),
                                Arrays.stream(Object.class.getMethods()))
                        .map(method ->
                                method.getName()
                                        + descriptor(
                                                method.getReturnType(),
                                                method.getParameterTypes()));
        Stream<String> constructors =
                Arrays.stream(owner.getConstructors())
                        .map(constructor ->
                                "<init>" + descriptor(void.class, constructor.getParameterTypes()));
        String wanted = member.name() + member.type();
        return Stream.of(fields, methods, constructors)
                .flatMap(names -> names)
                .anyMatch(wanted::equals);
    }

    private static String descriptor(Class<?> returnType, Class<?>[] parameterTypes) {
        return MethodType.methodType(returnType, parameterTypes).descriptorString();
    }
}
