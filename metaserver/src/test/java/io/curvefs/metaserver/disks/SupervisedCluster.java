package io.curvefs.metaserver.disks;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import com.google.protobuf.MessageLite;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.backup.BackupWriter;
import io.curvefs.metaserver.backup.MetadataSnapshot;
import io.curvefs.metaserver.integrity.PeerWitness;
import io.curvefs.metaserver.node.ClusterKeyConfig;
import io.curvefs.metaserver.node.DiskSpace;
import io.curvefs.metaserver.node.MetaServerConfig;
import io.curvefs.metaserver.raft.JRaftHost;
import io.curvefs.metaserver.raft.RaftGroupReplica;
import io.curvefs.metaserver.raft.RaftHost;
import io.curvefs.metaserver.raft.RaftSettings;
import io.curvefs.metaserver.server.MetaServer;
import io.curvefs.metaserver.server.ServerEnvironment;
import io.curvefs.metaserver.session.LeasePeriods;
import io.curvefs.proto.BackupHold;
import io.curvefs.proto.CheckReplicas;
import io.curvefs.proto.CloseSessionRequest;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.Create;
import io.curvefs.proto.CreateFsRequest;
import io.curvefs.proto.FileType;
import io.curvefs.proto.GetInodes;
import io.curvefs.proto.HelloReply;
import io.curvefs.proto.HelloRequest;
import io.curvefs.proto.HistoryPosition;
import io.curvefs.proto.ListDirectory;
import io.curvefs.proto.Lookup;
import io.curvefs.proto.MoveReplicaRequest;
import io.curvefs.proto.MutateReply;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.OpenSessionRequest;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.ReconfigureGroupReply;
import io.curvefs.proto.ReconfigureGroupRequest;
import io.curvefs.proto.ReplicaIntegrity;
import io.curvefs.proto.ReplicaIntegrity.State;
import io.curvefs.proto.Session;
import io.curvefs.proto.Target;
import io.curvefs.proto.Volume;
import io.curvefs.proto.VolumeStorage;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.RpcClient;
import io.curvefs.runtime.rpc.RpcMethod;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;

/**
 * Real metaservers in this process, with one data group and one file system. While a method waits,
 * it restarts each server that has exited, as systemd would. Not thread-safe.
 */
final class SupervisedCluster implements AutoCloseable {
  static final int DATA_GROUP = 1;
  static final List<Integer> GROUPS = List.of(0, DATA_GROUP);
  static final int ELECTION_MILLIS = 500;

  private static final String FILE_SYSTEM = "disks";
  private static final int FILE_SYSTEM_ID = 1;
  private static final Duration WAIT_MAX = Duration.ofSeconds(60);
  private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(5);
  private static final long PAUSE_NANOS_MAX = 200_000_000;
  private static final int EXITS_MAX = 3;

  /** Thrown by any method if a server refuses to start. It has the server's message. */
  static final class Refusal extends RuntimeException {
    Refusal(IOException cause) {
      super(cause.getMessage(), cause);
    }
  }

  /** Thrown by a check that has found damage in the last copy of a group, which still runs. */
  static final class ServesDamaged extends RuntimeException {
    ServesDamaged(String problem) {
      super(problem);
    }
  }

  private record Running(
      MetaServer server, Map<Integer, RaftGroupReplica<?>> replicas, List<String> fatal) {}

  private final Path directory;
  private final Map<ServerId, HostPort> founders = new HashMap<>();
  private final List<HostPort> addresses;
  private final Map<Integer, Running> running = new TreeMap<>();
  private final List<String> exits = new ArrayList<>();
  private final List<String> acknowledged;
  private final RpcClient rpc = new RpcClient(1, ClientCredentials.none());
  private final ScheduledExecutorService timer = Executors.newSingleThreadScheduledExecutor();
  private final LeaderClient leaders;
  private String lastFailure = "none";

  /**
   * @param addresses of the servers 1, 2 and so on. A fourth server joins the first three
   * @param acknowledged the files that the servers' directories have already
   */
  SupervisedCluster(Path directory, List<HostPort> addresses, List<String> acknowledged) {
    this.directory = directory;
    this.addresses = addresses;
    this.acknowledged = new ArrayList<>(acknowledged);
    this.leaders = new LeaderClient(rpc, group -> addresses, timer);
    for (int id = 1; id <= Math.min(3, addresses.size()); id++) {
      founders.put(new ServerId(id), address(id));
    }
  }

  private HostPort address(int server) {
    return addresses.get(server - 1);
  }

  Path data(int server) {
    return directory.resolve("server-" + server);
  }

  List<Integer> running() {
    return List.copyOf(running.keySet());
  }

  List<String> acknowledged() {
    return List.copyOf(acknowledged);
  }

  /** Returns the last message of each server that has exited. */
  List<String> exits() {
    return List.copyOf(exits);
  }

  void start(int server) {
    ServerId id = new ServerId(server);
    boolean isFounder = founders.containsKey(id);
    MetaServerConfig config =
        new MetaServerConfig(
            id,
            address(server),
            data(server),
            isFounder ? founders : Map.of(id, address(server)),
            isFounder ? List.of() : List.copyOf(founders.values()),
            "",
            1,
            256 << 20, // memtables would fill shards of a small cache, and evict blocks at random
            32 << 20,
            new RaftSettings(ELECTION_MILLIS, 3600, 0, 5_000),
            ClusterKeyConfig.OPEN,
            LeasePeriods.DEFAULT);
    Map<Integer, RaftGroupReplica<?>> replicas = new ConcurrentHashMap<>();
    ServerEnvironment system = ServerEnvironment.SYSTEM;
    ServerEnvironment environment =
        new ServerEnvironment(
            system.scheduler(),
            system.network(),
            raft -> recording(JRaftHost.open(raft), replicas),
            system.objectStores(),
            system.raftPorts(),
            path -> new DiskSpace(1L << 40, 1L << 39));
    List<String> fatal = new CopyOnWriteArrayList<>();
    try {
      MetaServer started =
          MetaServer.start(config, new SimpleMeterRegistry(), () -> {}, fatal::add, environment);
      running.put(server, new Running(started, replicas, fatal));
    } catch (IOException e) {
      throw new Refusal(e);
    }
  }

  /** Records the replicas that a host starts, because no request makes one take a snapshot. */
  private static RaftHost recording(RaftHost host, Map<Integer, RaftGroupReplica<?>> replicas) {
    return (RaftHost)
        Proxy.newProxyInstance(
            RaftHost.class.getClassLoader(),
            new Class<?>[] {RaftHost.class},
            (proxy, method, arguments) -> {
              try {
                Object result = method.invoke(host, arguments);
                if (result instanceof RaftGroupReplica<?> replica) {
                  replicas.put(replica.id().value(), replica);
                }
                return result;
              } catch (InvocationTargetException e) {
                throw e.getCause();
              }
            });
  }

  void stop(int server) {
    running.remove(server).server.close();
  }

  void await(String what, BooleanSupplier condition) {
    Deadline deadline = Deadline.in(WAIT_MAX);
    long pauseNanos = PAUSE_NANOS_MAX / 32;
    while (true) {
      restartExited();
      if (condition.getAsBoolean()) {
        return;
      }
      if (deadline.hasPassed()) {
        throw new AssertionError(
            "timed out waiting for %s. Last failed request: %s. Exits: %s. Replicas: %s"
                .formatted(what, lastFailure, exits, describe()));
      }
      LockSupport.parkNanos(pauseNanos);
      pauseNanos = Math.min(2 * pauseNanos, PAUSE_NANOS_MAX);
    }
  }

  private void restartExited() {
    for (int server : running()) {
      List<String> fatal = running.get(server).fatal;
      if (!fatal.isEmpty()) {
        exits.add(fatal.get(0));
        assertThat(exits)
            .as("a server must not exit in a loop")
            .hasSizeLessThanOrEqualTo(EXITS_MAX);
        stop(server);
        start(server);
      }
    }
  }

  private String describe() {
    return running().stream()
        .map(this::hello)
        .map(hello -> hello.getReplicasList() + " " + hello.getIntegrityList())
        .toList()
        .toString()
        .replace('\n', ' ');
  }

  /** Returns nothing if the request fails. */
  private <T> Optional<T> attempt(CompletableFuture<T> reply) {
    try {
      return Optional.of(reply.join());
    } catch (CompletionException e) {
      lastFailure = String.valueOf(e.getCause());
      return Optional.empty();
    }
  }

  /** Sends a request to a group's leader until it succeeds. */
  private <T extends MessageLite> T call(
      int group, RpcMethod method, MessageLite.Builder request, Class<T> type) {
    List<T> replies = new ArrayList<>();
    await(
        method + " in group " + group,
        () -> {
          Deadline deadline = Deadline.in(REQUEST_TIMEOUT);
          CompletableFuture<T> reply =
              leaders.call(new RaftGroupId(group), method, request.build(), type, deadline);
          await("a reply", reply::isDone);
          attempt(reply).ifPresent(replies::add);
          return !replies.isEmpty();
        });
    return replies.get(0);
  }

  private CoordinateReply coordinate(CoordinateRequest.Builder request) {
    return call(0, RpcMethod.COORDINATE, request, CoordinateReply.class);
  }

  private HelloReply hello(int server) {
    HelloRequest request = HelloRequest.getDefaultInstance();
    return attempt(
            rpc.call(address(server), RpcMethod.HELLO, request, HelloReply.class, REQUEST_TIMEOUT))
        .orElse(HelloReply.getDefaultInstance());
  }

  /** Creates the file system. Its files stay empty, so its volume need not exist. */
  void createFileSystem() {
    Volume.Builder volume =
        Volume.newBuilder()
            .setNumber(1)
            .setUri("file://" + directory.resolve("volume"))
            .setUuid(UUID.randomUUID().toString())
            .setPoolSet("default")
            .setBlocks(1 << 16);
    VolumeStorage.Builder storage =
        VolumeStorage.newBuilder()
            .setPoolSet("default")
            .setQuarantineSeconds(60)
            .addVolumes(volume);
    coordinate(
        CoordinateRequest.newBuilder()
            .setCreateFs(
                CreateFsRequest.newBuilder()
                    .setName(FILE_SYSTEM)
                    .setUuid(UUID.randomUUID().toString())
                    .setVolumeStorage(storage)));
  }

  private interface SessionWork {
    void run(Target session);
  }

  private void inSession(SessionWork work) {
    CoordinateReply opened =
        coordinate(
            CoordinateRequest.newBuilder()
                .setOpenSession(
                    OpenSessionRequest.newBuilder()
                        .setFileSystem(FILE_SYSTEM)
                        .setInlineBlocks(true)
                        .setSession(Session.newBuilder().setHost("test").setMountPoint("/test"))));
    work.run(
        Target.newBuilder()
            .setGroup(DATA_GROUP)
            .setFileSystem(FILE_SYSTEM_ID)
            .setSession(opened.getSession())
            .build());
    coordinate(
        CoordinateRequest.newBuilder()
            .setCloseSession(CloseSessionRequest.newBuilder().setSession(opened.getSession())));
  }

  /** Creates files, whose long random names make the tables span several blocks. */
  void createFiles(int count) {
    inSession(
        session -> {
          for (int sequence = 1; sequence <= count; sequence++) {
            String name = "%04d".formatted(acknowledged.size());
            while (name.length() < 200) {
              name += UUID.randomUUID();
            }
            Create.Builder create =
                Create.newBuilder()
                    .setParent(InodeId.ROOT.value())
                    .setName(ByteString.copyFromUtf8(name))
                    .setType(FileType.REGULAR)
                    .setMode(0644);
            call(
                DATA_GROUP,
                RpcMethod.MUTATE,
                MutateRequest.newBuilder()
                    .setTarget(session)
                    .setSequence(sequence)
                    .setTime(leaders.scheduler().now())
                    .setCreate(create),
                MutateReply.class);
            acknowledged.add(name);
          }
        });
  }

  /** Returns the names of the files that the data group's leader has, each with its inode. */
  List<String> listFiles() {
    List<String> names = new ArrayList<>();
    inSession(
        session -> {
          ListDirectory.Builder list =
              ListDirectory.newBuilder().setInode(InodeId.ROOT.value()).setLimit(1000);
          ReadRequest.Builder request =
              ReadRequest.newBuilder().setTarget(session).setListDirectory(list);
          call(DATA_GROUP, RpcMethod.READ, request, ReadReply.class).getEntriesList().stream()
              .filter(entry -> !entry.getInode().isEmpty())
              .forEach(entry -> names.add(entry.getName().toStringUtf8()));
        });
    return names;
  }

  private CompletableFuture<ReadReply> readAfter(HistoryPosition seen) {
    Target.Builder target =
        Target.newBuilder().setGroup(DATA_GROUP).setFileSystem(FILE_SYSTEM_ID).setSeen(seen);
    ReadRequest request =
        ReadRequest.newBuilder()
            .setTarget(target)
            .setGetInodes(GetInodes.newBuilder().addIds(InodeId.ROOT.value()))
            .build();
    return leaders.call(
        new RaftGroupId(DATA_GROUP),
        RpcMethod.READ,
        request,
        ReadReply.class,
        Deadline.in(WAIT_MAX));
  }

  /** Returns what a mount remembers of the data group after a request. */
  HistoryPosition seenByMount() {
    return readAfter(HistoryPosition.getDefaultInstance()).join().getPosition();
  }

  /** Whether the data group serves a mount that remembers a position. */
  boolean serves(HistoryPosition seen) {
    boolean isServed = attempt(readAfter(seen)).isPresent();
    if (!isServed) {
      assertThat(lastFailure).contains("has lost entry");
    }
    return isServed;
  }

  /** Returns the file in which a witness keeps the report of another server. */
  Path peerReport(int server, int witness) {
    return data(witness).resolve("groups/peer-" + server);
  }

  /** Waits until a witness has stored the present state of a server's data group. */
  void awaitRemembered(int server, int witness) {
    await(
        "a report",
        () ->
            PeerWitness.read(peerReport(server, witness))
                .getReplicasList()
                .contains(dataReplica(server).durableState()));
  }

  /** Returns how many of the acknowledged files a lookup finds. The others must fail with EIO. */
  int countServed() {
    int[] found = {0};
    inSession(
        session -> {
          for (String name : acknowledged) {
            ReadRequest request =
                ReadRequest.newBuilder()
                    .setTarget(session)
                    .setLookup(
                        Lookup.newBuilder()
                            .setParent(InodeId.ROOT.value())
                            .setName(ByteString.copyFromUtf8(name)))
                    .build();
            if (attempt(
                    leaders.call(
                        new RaftGroupId(DATA_GROUP),
                        RpcMethod.READ,
                        request,
                        ReadReply.class,
                        Deadline.in(WAIT_MAX)))
                .isPresent()) {
              found[0]++;
            } else {
              assertThat(lastFailure).contains("is damaged");
            }
          }
        });
    return found[0];
  }

  boolean leads(int server, int group) {
    return hello(server).getReplicasList().stream()
        .anyMatch(replica -> replica.getGroup() == group && replica.getLeader());
  }

  void makeLeader(int server, int group) {
    await(
        "server " + server + " to lead group " + group,
        () -> {
          HelloReply hello = hello(server);
          if (hello.hasServer() && !leads(server, group)) {
            ReconfigureGroupRequest.Builder request =
                ReconfigureGroupRequest.newBuilder().setGroup(group).setLead(hello.getServer());
            call(group, RpcMethod.RECONFIGURE_GROUP, request, ReconfigureGroupReply.class);
          }
          return leads(server, group);
        });
  }

  /** Waits until each running server has applied all that its groups have committed. */
  void awaitReady() {
    await(
        "all replicas to catch up",
        () -> running.values().stream().allMatch(one -> one.server.readinessProblem().isEmpty()));
  }

  void takeSnapshots() {
    awaitReady();
    for (Running server : running.values()) {
      for (RaftGroupReplica<?> replica : server.replicas.values()) {
        await("a snapshot", () -> replica.snapshot().join());
      }
    }
  }

  RaftGroupReplica<?> dataReplica(int server) {
    return running.get(server).replicas.get(DATA_GROUP);
  }

  long firstLogIndex(int server, int group) {
    return running.get(server).replicas.get(group).firstLogIndex();
  }

  /**
   * Checks each group until all its replicas on the running servers have sound files and the same
   * digest. That includes the repair of whatever the checks find.
   */
  void checkUntilSound() {
    await(
        "all replicas to pass a check",
        () -> {
          boolean passes = GROUPS.stream().allMatch(this::passesCheck);
          GROUPS.stream()
              .flatMap(group -> integrity(group).stream())
              .filter(replica -> replica.getServing() && !replica.getUnreadable())
              .findAny()
              .ifPresent(
                  replica -> {
                    throw new ServesDamaged(replica.getProblem());
                  });
          return passes;
        });
  }

  /** Waits until a server reports its replica of the data group as damaged. */
  void awaitDamage() {
    await(
        "a damaged replica",
        () -> integrity(DATA_GROUP).stream().anyMatch(one -> one.getState() == State.DAMAGED));
  }

  /** Returns the index of the check. */
  @CanIgnoreReturnValue
  long startCheck(int group) {
    ReconfigureGroupRequest.Builder request =
        ReconfigureGroupRequest.newBuilder()
            .setGroup(group)
            .setCheck(CheckReplicas.newBuilder().setBytesPerSecond(1L << 30));
    return call(group, RpcMethod.RECONFIGURE_GROUP, request, ReconfigureGroupReply.class)
        .getCheckIndex();
  }

  private boolean passesCheck(int group) {
    awaitReady();
    long index = startCheck(group);
    awaitReady();
    await(
        "the end of a check",
        () -> integrity(group).stream().noneMatch(one -> one.getState() == State.CHECKING));
    List<ReplicaIntegrity> replicas = integrity(group);
    return replicas.size() == Math.min(running.size(), founders.size())
        && replicas.stream()
            .allMatch(
                one ->
                    (one.getState() == State.VERIFIED || one.getState() == State.AGREES)
                        && one.getCheckIndex() == index
                        && one.getDigest() == replicas.get(0).getDigest());
  }

  /** Waits until the servers themselves have compared the digests of the last check. */
  void awaitAgreement() {
    await(
        "the replicas to agree",
        () ->
            GROUPS.stream()
                .flatMap(group -> integrity(group).stream())
                .allMatch(one -> one.getState() == State.AGREES));
  }

  private List<ReplicaIntegrity> integrity(int group) {
    return running().stream()
        .flatMap(server -> hello(server).getIntegrityList().stream())
        .filter(replica -> replica.getGroup() == group)
        .toList();
  }

  /** Moves a replica, and waits until the old one is deleted. */
  void move(int group, int from, int to) {
    coordinate(
        CoordinateRequest.newBuilder()
            .setMoveReplica(
                MoveReplicaRequest.newBuilder().setGroup(group).setFrom(from).setTo(to)));
    await("the move", () -> !data(from).resolve("groups/" + group).toFile().exists());
  }

  byte[] backUp() throws IOException {
    ByteArrayOutputStream file = new ByteArrayOutputStream();
    MetadataSnapshot.Source source = new MetadataSnapshot.Source(rpc, leaders);
    try (MetadataSnapshot view = MetadataSnapshot.take(source, BackupHold.Purpose.MANUAL)) {
      BackupWriter writer = new BackupWriter(file, view.header());
      view.read(writer::add);
      writer.end();
    }
    return file.toByteArray();
  }

  @Override
  public void close() {
    running().forEach(this::stop);
    rpc.close();
    timer.shutdownNow();
  }
}
