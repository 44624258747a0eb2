package io.curvefs.client.testing;

import com.google.common.util.concurrent.Uninterruptibles;
import com.google.protobuf.MessageLite;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.state.MountState;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.backup.BackupReader;
import io.curvefs.metaserver.backup.BackupWriter;
import io.curvefs.metaserver.backup.DataDirectoryRestorer;
import io.curvefs.metaserver.backup.MetadataSnapshot;
import io.curvefs.metaserver.node.ClusterKeyConfig;
import io.curvefs.metaserver.node.MetaServerConfig;
import io.curvefs.metaserver.raft.RaftSettings;
import io.curvefs.metaserver.server.MetaServer;
import io.curvefs.metaserver.session.LeasePeriods;
import io.curvefs.objectstore.embedded.EmbeddedS3Options;
import io.curvefs.objectstore.embedded.EmbeddedS3Server;
import io.curvefs.proto.BackupHold;
import io.curvefs.proto.BalanceRequest;
import io.curvefs.proto.CheckSpace;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.CreateFsRequest;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.GetRouting;
import io.curvefs.proto.HelloReply;
import io.curvefs.proto.HelloRequest;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.PutVolumesRequest;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Session;
import io.curvefs.proto.SpaceCheck;
import io.curvefs.proto.Target;
import io.curvefs.proto.Volume;
import io.curvefs.proto.VolumeStorage;
import io.curvefs.runtime.auth.TokenSource;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.Network;
import io.curvefs.runtime.rpc.RpcClient;
import io.curvefs.runtime.rpc.RpcMethod;
import io.curvefs.runtime.rpc.testing.FreePorts;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.slice.FormatVersion;
import io.curvefs.space.VolumeLayout;
import io.curvefs.space.device.BlockDevice;
import io.curvefs.space.device.DeviceOptions;
import io.curvefs.space.device.open.BlockDeviceFactory;
import io.curvefs.space.format.VolumeHeader;
import io.curvefs.space.format.VolumeHeaderOperations;
import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.CompletionException;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.IntFunction;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Metaservers and an S3 endpoint in this process, on loopback, with one file system. Several
 * servers start with balancing paused, because a new leader changes what tests count.
 */
public final class LocalCluster implements AutoCloseable {
  public static final String BUCKET = "test-bucket";

  /** For tests that wait for a lease on what another client has just changed. */
  public static final LeasePeriods SHORT_COOLDOWN =
      LeasePeriods.DEFAULT.withCooldown(Duration.ofMillis(100));

  private static final Duration LONG = Duration.ofSeconds(60);
  private static final int HASTE = 50;

  private final Path directory;
  private final Map<ServerId, HostPort> peers;
  private final Map<ServerId, HostPort> joined = new TreeMap<>((a, b) -> a.value() - b.value());
  private final int groups;
  private final LeasePeriods periods;
  private final Map<ServerId, MetaServer> servers = new TreeMap<>((a, b) -> a.value() - b.value());
  private final Map<ServerId, MeterRegistry> metrics =
      new TreeMap<>((a, b) -> a.value() - b.value());
  private final EmbeddedS3Server s3;
  private final RpcClient rpc = new RpcClient(1, ClientCredentials.none());
  private final ScheduledExecutorService timer = Executors.newSingleThreadScheduledExecutor();
  private final HastyTime caretakerTime = new HastyTime();
  private int trashSeconds;
  private @Nullable HostPort relay;
  private Network network = Network.TCP;

  private LocalCluster(
      Path directory, Map<ServerId, HostPort> peers, int groups, LeasePeriods periods)
      throws IOException {
    this.directory = directory;
    this.peers = peers;
    this.groups = groups;
    this.periods = periods;
    this.s3 = EmbeddedS3Server.start(EmbeddedS3Options.in(directory.resolve("s3"), BUCKET));
    for (ServerId id : peers.keySet()) {
      start(id);
    }
  }

  public static LocalCluster start(Path directory, int count, int groups) throws IOException {
    return start(directory, count, groups, LeasePeriods.DEFAULT);
  }

  public static LocalCluster start(Path directory, int count, int groups, LeasePeriods periods)
      throws IOException {
    LocalCluster cluster = new LocalCluster(directory, freePeers(count), groups, periods);
    cluster.awaitCurrentFormat();
    if (count > 1) {
      cluster.balance(BalanceRequest.Kind.PAUSE);
    }
    return cluster;
  }

  /** A new cluster has the previous format version until each server has sent a heartbeat. */
  private void awaitCurrentFormat() throws IOException {
    Deadline deadline = Deadline.in(LONG);
    CoordinateRequest.Builder ask =
        CoordinateRequest.newBuilder().setGetRouting(GetRouting.getDefaultInstance());
    while (coordinate(ask).getRouting().getFormatVersion() < FormatVersion.CURRENT) {
      if (deadline.hasPassed()) {
        throw new IOException("the new cluster keeps the previous format version");
      }
      Uninterruptibles.sleepUninterruptibly(Duration.ofMillis(20));
    }
  }

  /** Lets the cluster move leaders and replicas, and add groups, on its own. */
  public void resumeBalancing() throws IOException {
    balance(BalanceRequest.Kind.RESUME);
  }

  private void balance(BalanceRequest.Kind kind) throws IOException {
    coordinate(
        CoordinateRequest.newBuilder().setBalance(BalanceRequest.newBuilder().setKind(kind)));
  }

  private static Map<ServerId, HostPort> freePeers(int count) {
    Map<ServerId, HostPort> peers = new TreeMap<>((a, b) -> a.value() - b.value());
    for (int id = 1; id <= count; id++) {
      peers.put(new ServerId(id), new HostPort("127.0.0.1", FreePorts.pair()));
    }
    return peers;
  }

  /** Starts one server more, which joins the others. */
  public void join(ServerId id) throws IOException {
    joined.put(id, new HostPort("127.0.0.1", FreePorts.pair()));
    start(id);
  }

  /** Waits for a server's first heartbeat, before which it may count as unresponsive. */
  public void awaitHeartbeat(ServerId id) throws IOException, InterruptedException {
    CoordinateRequest.Builder show =
        CoordinateRequest.newBuilder().setBalance(BalanceRequest.getDefaultInstance());
    while (coordinate(show).getBalance().getServersList().stream()
        .noneMatch(server -> server.getServer() == id.value() && !server.getAwaitingHeartbeat())) {
      Thread.sleep(20);
    }
  }

  public void start(ServerId id) throws IOException {
    MeterRegistry registry = new SimpleMeterRegistry();
    HostPort own = joined.getOrDefault(id, peers.get(id));
    MetaServerConfig config =
        new MetaServerConfig(
            id,
            own,
            directory.resolve("server-" + id),
            joined.containsKey(id) ? Map.of(id, own) : peers,
            joined.containsKey(id) ? List.copyOf(peers.values()) : List.of(),
            "",
            groups,
            32 << 20,
            32 << 20,
            new RaftSettings(800, 3600, 0, 5_000),
            ClusterKeyConfig.OPEN,
            periods);
    servers.put(
        id,
        MetaServer.start(
            config,
            registry,
            () -> {},
            message -> {
              throw new IllegalStateException(message);
            },
            caretakerTime));
    metrics.put(id, registry);
  }

  /** Waits until each server has something of each group. */
  public void awaitGroups() {
    for (HostPort server : peers.values()) {
      while (rpc.call(
                  server,
                  RpcMethod.HELLO,
                  HelloRequest.getDefaultInstance(),
                  HelloReply.class,
                  LONG)
              .join()
              .getGroupsCount()
          < groups) {
        LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(20));
      }
    }
  }

  public void stop(ServerId id) {
    servers.remove(id).close();
  }

  /** Restarts all servers, so that each group has a new leader. */
  public void restart() throws IOException {
    List<ServerId> all = running();
    all.forEach(this::stop);
    for (ServerId id : all) {
      start(id);
    }
  }

  /** Returns a backup of the metadata, which holds no objects. */
  public byte[] backUp() throws IOException {
    ByteArrayOutputStream file = new ByteArrayOutputStream();
    MetadataSnapshot.Source source =
        new MetadataSnapshot.Source(rpc, new LeaderClient(rpc, any -> addresses(), timer));
    try (MetadataSnapshot view = MetadataSnapshot.take(source, BackupHold.Purpose.MANUAL)) {
      BackupWriter writer = new BackupWriter(file, view.header());
      view.read(writer::add);
      writer.end();
    }
    return file.toByteArray();
  }

  /** Replaces the data of all servers with a backup. */
  public void restore(byte[] backup) throws IOException {
    List<ServerId> all = running();
    all.forEach(this::stop);
    for (ServerId id : all) {
      Path data = directory.resolve("server-" + id);
      Files.move(data, Files.createTempDirectory(directory, "lost").resolve("data"));
      DataDirectoryRestorer.write(
          new BackupReader(new ByteArrayInputStream(backup), "the backup"), data, bytes -> {});
      start(id);
    }
  }

  public List<ServerId> running() {
    return List.copyOf(servers.keySet());
  }

  public MetaServer server(ServerId id) {
    return servers.get(id);
  }

  public List<HostPort> addresses() {
    return Stream.concat(peers.values().stream(), joined.values().stream()).toList();
  }

  public EmbeddedS3Server s3() {
    return s3;
  }

  /** Sum of a server counter over all servers. */
  public double counted(String name, String tag, String value) {
    return metrics.values().stream()
        .flatMap(registry -> registry.find(name).tag(tag, value).counters().stream())
        .mapToDouble(Counter::count)
        .sum();
  }

  public CoordinateReply coordinate(CoordinateRequest.Builder request) throws IOException {
    return call(
        new RaftGroupId(0), RpcMethod.COORDINATE, request.build(), CoordinateReply.class, LONG);
  }

  /** Sends a request to a group's leader, and retries it as a mount would. */
  public <T extends MessageLite> T call(
      RaftGroupId group, RpcMethod method, MessageLite request, Class<T> reply, Duration timeout)
      throws IOException {
    LeaderClient leaders = new LeaderClient(rpc, any -> addresses(), timer);
    try {
      return leaders.call(group, method, request, reply, Deadline.in(timeout)).join();
    } catch (CompletionException e) {
      if (e.getCause() instanceof ErrorCodeException refused) {
        throw refused;
      }
      throw e;
    }
  }

  public ObjectStoreConfig bucket() {
    return ObjectStoreConfig.newBuilder()
        .setBucket(BUCKET)
        .setEndpoint(s3.endpoint())
        .setRegion("us-east-1")
        .setAccessKey("any")
        .setSecretKey("any")
        .build();
  }

  /**
   * Does something while the metaservers' background work finds that time passes faster: freed
   * blocks have rested within a second. For when no mount holds on to blocks that were freed.
   */
  public <E extends Exception> void inHaste(Work<E> work) throws E {
    caretakerTime.speed(HASTE);
    try {
      work.run();
    } finally {
      caretakerTime.speed(1);
    }
  }

  /** See {@link #inHaste}. */
  @FunctionalInterface
  public interface Work<E extends Exception> {
    void run() throws E;
  }

  /** How long file systems that are created from now on keep what is removed. */
  public void setTrash(int seconds) {
    trashSeconds = seconds;
  }

  public void createFileSystem(String name) throws IOException {
    coordinate(
        CoordinateRequest.newBuilder()
            .setCreateFs(
                CreateFsRequest.newBuilder()
                    .setName(name)
                    .setUuid(UUID.randomUUID().toString())
                    .setTrashSeconds(trashSeconds)
                    .setObjectStore(bucket())));
  }

  /**
   * Makes a file system on volumes that are plain files.
   *
   * @param quarantineSeconds how long freed blocks rest
   * @param mebibytes of each volume
   */
  public void createVolumeFileSystem(String name, int quarantineSeconds, int... mebibytes)
      throws IOException {
    createVolumeFileSystem(name, quarantineSeconds, number -> "default", mebibytes);
  }

  /**
   * As {@link #createVolumeFileSystem(String, int, int...)}, where the first volume's pool set is
   * the default one.
   *
   * @param poolSets by number of the volume
   */
  public void createVolumeFileSystem(
      String name, int quarantineSeconds, IntFunction<String> poolSets, int... mebibytes)
      throws IOException {
    String fileSystem = UUID.randomUUID().toString();
    VolumeStorage.Builder storage =
        VolumeStorage.newBuilder()
            .setPoolSet(poolSets.apply(1))
            .setQuarantineSeconds(quarantineSeconds);
    for (int i = 0; i < mebibytes.length; i++) {
      Path file = directory.resolve(name + "-volume-" + (i + 1));
      storage.addVolumes(newVolume(file, fileSystem, i + 1, poolSets.apply(i + 1), mebibytes[i]));
    }
    coordinate(
        CoordinateRequest.newBuilder()
            .setCreateFs(
                CreateFsRequest.newBuilder()
                    .setName(name)
                    .setUuid(fileSystem)
                    .setTrashSeconds(trashSeconds)
                    .setVolumeStorage(storage)));
  }

  /**
   * Makes a plain file a volume.
   *
   * @param fileSystem its uuid
   */
  public static Volume newVolume(
      Path file, String fileSystem, int number, String poolSet, int mebibytes) throws IOException {
    try (RandomAccessFile sparse = new RandomAccessFile(file.toFile(), "rw")) {
      sparse.setLength((long) mebibytes << 20);
    }
    UUID volume = UUID.randomUUID();
    try (BlockDevice device = BlockDeviceFactory.open("file://" + file, DeviceOptions.DEFAULT)) {
      VolumeHeaderOperations.format(
          device,
          new VolumeHeader(
              UUID.fromString(fileSystem),
              number,
              volume,
              BlockDevice.BLOCK_BYTES,
              VolumeHeader.GROUP_BLOCKS,
              device.size(),
              poolSet,
              Instant.EPOCH,
              1),
          VolumeHeaderOperations.OverwriteMode.REFUSED);
      return Volume.newBuilder()
          .setNumber(number)
          .setUri("file://" + file)
          .setUuid(volume.toString())
          .setPoolSet(poolSet)
          .setBlocks(VolumeLayout.blocks(device.size()))
          .build();
    }
  }

  /** Tells the coordinator of a volume more. */
  public void addVolume(String fileSystem, Volume volume) throws IOException {
    coordinate(
        CoordinateRequest.newBuilder()
            .setPutVolumes(
                PutVolumesRequest.newBuilder().setFileSystem(fileSystem).addVolumes(volume)));
  }

  /** What each data group finds of the space of a file system on volumes: an fsck. */
  public List<SpaceCheck> checkSpace(String fileSystem) throws IOException {
    FileSystem found =
        coordinate(
                CoordinateRequest.newBuilder()
                    .setGetRouting(GetRouting.newBuilder().setFileSystem(fileSystem)))
            .getRouting()
            .getFileSystem();
    LeaderClient leaders = new LeaderClient(rpc, group -> addresses(), timer);
    return found.getPartitionGroupsList().stream()
        .distinct()
        .map(
            group ->
                leaders
                    .call(
                        new RaftGroupId(group),
                        RpcMethod.READ,
                        ReadRequest.newBuilder()
                            .setTarget(
                                Target.newBuilder().setGroup(group).setFileSystem(found.getId()))
                            .setCheckSpace(CheckSpace.getDefaultInstance())
                            .build(),
                        ReadReply.class,
                        Deadline.in(LONG))
                    .join()
                    .getSpaceCheck())
        .toList();
  }

  /** Clients that connect from now on do so through this address; null: directly. */
  public void connectThrough(@Nullable HostPort address) {
    relay = address;
  }

  /** Clients that connect from now on send their requests over this network. */
  public void connectOver(Network next) {
    network = next;
  }

  public MetaClient connect(String fileSystem) throws ErrorCodeException {
    return connect(fileSystem, MetaOptions.DEFAULTS, new SimpleMeterRegistry());
  }

  public MetaClient connect(String fileSystem, MetaOptions options, MeterRegistry registry)
      throws ErrorCodeException {
    return connect(fileSystem, options, registry, MountState.inMemory());
  }

  public MetaClient connect(
      String fileSystem, MetaOptions options, MeterRegistry registry, MountState state)
      throws ErrorCodeException {
    return MetaClient.connect(
        relay == null ? addresses() : List.of(relay),
        fileSystem,
        Session.newBuilder().setHost("test").setMountPoint("/test").build(),
        options.with(TokenSource.none()), // this user may have tokens of other clusters
        LONG,
        Scheduler.SYSTEM,
        network,
        registry,
        state);
  }

  @Override
  public void close() {
    servers.values().forEach(MetaServer::close);
    s3.close();
    rpc.close();
    timer.shutdownNow();
  }
}
