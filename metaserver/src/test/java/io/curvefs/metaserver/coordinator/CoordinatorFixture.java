package io.curvefs.metaserver.coordinator;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.coordinator.backup.BucketBackupJob;
import io.curvefs.metaserver.coordinator.backup.ViewService;
import io.curvefs.metaserver.coordinator.filesystem.CoordinatorBucketClient;
import io.curvefs.metaserver.coordinator.filesystem.CoordinatorJobRunner;
import io.curvefs.metaserver.coordinator.filesystem.SmallWritesJob;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.membership.BalanceStepExecutor;
import io.curvefs.metaserver.coordinator.membership.GroupAdminClient;
import io.curvefs.metaserver.coordinator.membership.GroupSplitter;
import io.curvefs.metaserver.coordinator.membership.ReplicaMover;
import io.curvefs.metaserver.coordinator.membership.ServerDrainer;
import io.curvefs.metaserver.coordinator.session.SessionExpiryJob;
import io.curvefs.metaserver.coordinator.session.WriteBackEnabler;
import io.curvefs.metaserver.session.LeasePeriods;
import io.curvefs.objectstore.KeyProbe;
import io.curvefs.proto.BackUpNowRequest;
import io.curvefs.proto.BucketKeys;
import io.curvefs.proto.CacheCluster;
import io.curvefs.proto.CloseSessionRequest;
import io.curvefs.proto.CompletedBackup;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.CreateFsRequest;
import io.curvefs.proto.DeleteFsRequest;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FoundBackup;
import io.curvefs.proto.GetRouting;
import io.curvefs.proto.GroupInfo;
import io.curvefs.proto.HeartbeatRequest;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.OpenSessionRequest;
import io.curvefs.proto.ParticipateReply;
import io.curvefs.proto.ParticipateRequest;
import io.curvefs.proto.RemoveCacheClusterRequest;
import io.curvefs.proto.Routing;
import io.curvefs.proto.SetBucketRequest;
import io.curvefs.proto.Volume;
import io.curvefs.proto.VolumeStorage;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.runtime.time.WallClock;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.io.TempDir;

/** A coordinator alone, whose groups and buckets do what a test wants. */
public abstract class CoordinatorFixture {
  @TempDir Path directory;

  LoneGroup group;
  public Coordinator coordinator;
  public CoordinatorJobRunner fileSystems;
  private SessionExpiryJob sessions;
  public SmallWritesJob smallWrites;
  public BucketBackupJob backups;
  public final AtomicLong backupNanos = new AtomicLong();
  public final Queue<Runnable> startedBackups = new ConcurrentLinkedQueue<>();
  public final AtomicLong smallWritesNanos = new AtomicLong();
  public final ScheduledExecutorService smallWritesThread =
      Executors.newSingleThreadScheduledExecutor();
  private CoordinatorService service;

  /** Groups without a quorum. */
  public final Set<Integer> brokenGroups = ConcurrentHashMap.newKeySet();

  /** Sessions of whose end group 2 has heard. */
  public final Set<Integer> heard = ConcurrentHashMap.newKeySet();

  /** Names of file systems whose buckets refuse everything. */
  public final Set<String> brokenBuckets = ConcurrentHashMap.newKeySet();

  /** Names of file systems that have an object. */
  public final Set<String> objects = ConcurrentHashMap.newKeySet();

  /** Buckets answer once it is open. */
  public volatile CountDownLatch bucketsAnswer = new CountDownLatch(0);

  public final AtomicInteger claims = new AtomicInteger();

  /** The description of a lifecycle rule that all buckets have. */
  public volatile @Nullable String harmfulRule;

  /** What happens when rows are dropped. */
  public volatile Runnable whenDropped = () -> {};

  private final CoordinatorBucketClient buckets =
      new CoordinatorBucketClient() {
        @Override
        public ObjectStoreConfig claim(FileSystem fileSystem) throws IOException {
          claims.incrementAndGet();
          awaitAnswer();
          if (fileSystem.getObjectStore().getSecretKey().equals("wrong")) {
            throw new IOException("access denied");
          }
          objects.add(fileSystem.getName());
          return fileSystem.getObjectStore();
        }

        @Override
        public void requireNoHarmfulRule(FileSystem fileSystem) {}

        @Override
        public ObjectStoreConfig verifyNewLocation(FileSystem fileSystem, ObjectStoreConfig next)
            throws IOException {
          if (next.getEndpoint().equals("http://other")) {
            throw new IOException("nothing of it there");
          }
          return next.toBuilder().setVirtualHost(true).build();
        }

        @Override
        public void unclaim(FileSystem fileSystem) {
          objects.remove(fileSystem.getName());
        }

        @Override
        public KeyProbe keyProbe() {
          return new KeyProbe() {
            @Override
            public boolean canRead(ObjectStoreConfig store, String key) {
              return true;
            }

            @Override
            public boolean canWrite(ObjectStoreConfig store, String prefix) {
              return !store.getAccessKey().equals("reader");
            }
          };
        }

        @Override
        public void verifyReadable(FileSystem fileSystem, BucketKeys keys) throws IOException {
          if (keys.getSecretKey().equals("wrong")) {
            throw new IOException("access denied");
          }
        }

        private void awaitAnswer() throws IOException {
          try {
            bucketsAnswer.await();
          } catch (InterruptedException e) {
            throw new IOException(e);
          }
        }

        @Override
        public boolean deleteBatch(FileSystem fileSystem) throws IOException {
          awaitAnswer();
          if (brokenBuckets.contains(fileSystem.getName())) {
            throw new IOException("no such bucket");
          }
          objects.remove(fileSystem.getName());
          return true;
        }
      };

  protected CompletableFuture<ParticipateReply> ask(
      RaftGroupId group, ParticipateRequest request, Deadline deadline) {
    if (brokenGroups.contains(group.value())) {
      return CompletableFuture.failedFuture(
          new ErrorCodeException(ErrorCode.UNREACHABLE, "group " + group + " has no leader"));
    }
    if (request.hasExpireSession() && group.value() == 2) {
      heard.add(request.getExpireSession().getSession());
    }
    if (request.hasDropFileSystem()) {
      whenDropped.run();
    }
    return CompletableFuture.completedFuture(ParticipateReply.getDefaultInstance());
  }

  protected CompletedBackup backUp(FileSystem fileSystem, LongConsumer rows) throws IOException {
    throw new IOException("no backup is expected");
  }

  protected CompletableFuture<?> upload(RaftGroupId target, int fileSystem, Deadline deadline) {
    return CompletableFuture.completedFuture(null);
  }

  @BeforeEach
  protected void start() throws Exception {
    coordinator =
        new Coordinator(
            LeasePeriods.DEFAULT.session(), Scheduler.SYSTEM, WallClock.SYSTEM, System::nanoTime);
    group = new LoneGroup(directory, coordinator);
    List<GroupInfo> groups =
        List.of(GroupInfo.newBuilder().setId(1).build(), GroupInfo.newBuilder().setId(2).build());
    fileSystems =
        new CoordinatorJobRunner(
            coordinator,
            this::ask,
            buckets,
            groups,
            WallClock.SYSTEM,
            Executors.newSingleThreadScheduledExecutor());
    sessions =
        new SessionExpiryJob(
            coordinator, this::ask, WallClock.SYSTEM, Executors.newSingleThreadScheduledExecutor());
    GroupAdminClient steering =
        (group, request, deadline) ->
            CompletableFuture.failedFuture(new AssertionError("nothing is to be moved"));
    ReplicaMover moves =
        new ReplicaMover(
            coordinator,
            steering,
            server -> null,
            System::nanoTime,
            Executors.newSingleThreadScheduledExecutor());
    GroupSplitter splits =
        new GroupSplitter(
            coordinator,
            steering,
            (server, request, timeout) ->
                CompletableFuture.failedFuture(new AssertionError("nothing is to be split")),
            Executors.newSingleThreadScheduledExecutor());
    ServerDrainer leaving = new ServerDrainer(coordinator, moves);
    BalanceStepExecutor balance =
        new BalanceStepExecutor(
            coordinator,
            steering,
            moves,
            splits,
            leaving,
            WallClock.SYSTEM,
            Executors.newSingleThreadScheduledExecutor());
    smallWrites =
        new SmallWritesJob(
            coordinator,
            this::ask,
            this::upload,
            WallClock.SYSTEM,
            smallWritesNanos::get,
            smallWritesThread);
    backups =
        new BucketBackupJob(
            coordinator,
            new BucketBackupJob.Runner() {
              @Override
              public CompletedBackup backUp(
                  FileSystem fileSystem, BackUpNowRequest request, LongConsumer rows)
                  throws IOException {
                return CoordinatorFixture.this.backUp(fileSystem, rows);
              }

              @Override
              public boolean keepsOldVersions(FileSystem fileSystem) {
                return false;
              }

              @Override
              public Optional<String> findHarmfulRule(FileSystem fileSystem) {
                return Optional.ofNullable(harmfulRule);
              }

              @Override
              public List<FoundBackup> findSameName(FileSystem fileSystem) {
                return List.of();
              }
            },
            statuses -> {},
            backupNanos::get,
            startedBackups::add,
            Executors.newSingleThreadScheduledExecutor());
    service =
        new CoordinatorService(
            coordinator,
            fileSystems,
            sessions,
            smallWrites,
            new WriteBackEnabler(coordinator, this::ask),
            balance,
            backups,
            moves,
            splits,
            leaving,
            new ViewService(
                coordinator,
                () -> {
                  throw new IOException("this fixture has no data groups");
                },
                System::nanoTime,
                Runnable::run),
            () -> null);
    fileSystems.start();
    sessions.start();
    until(() -> coordinator.leaderTerm() != null && coordinator.tables().isFormed());
  }

  @AfterEach
  protected void stop() {
    bucketsAnswer.countDown();
    sessions.close();
    smallWrites.close();
    backups.close();
    fileSystems.close();
    group.close();
  }

  public static void until(BooleanSupplier condition) {
    while (!condition.getAsBoolean()) {
      if (Thread.interrupted()) {
        throw new AssertionError("it has not come to that in time");
      }
      LockSupport.parkNanos(100_000);
    }
  }

  public CoordinateReply ask(CoordinateRequest.Builder request) throws Exception {
    return service.handle(request.build()).get(60, TimeUnit.SECONDS);
  }

  public void create(String name) throws Exception {
    ask(
        CoordinateRequest.newBuilder()
            .setCreateFs(CreateFsRequest.newBuilder().setName(name).setUuid(name)));
  }

  public void create(String name, String cacheCluster) throws Exception {
    ask(
        CoordinateRequest.newBuilder()
            .setCreateFs(
                CreateFsRequest.newBuilder()
                    .setName(name)
                    .setUuid(name)
                    .setCacheCluster(cacheCluster)));
  }

  public void delete(String name) throws Exception {
    ask(CoordinateRequest.newBuilder().setDeleteFs(DeleteFsRequest.newBuilder().setName(name)));
  }

  public int open(String fileSystem) throws Exception {
    GetRouting routing = GetRouting.newBuilder().setFileSystem(fileSystem).build();
    String uuid =
        ask(CoordinateRequest.newBuilder().setGetRouting(routing))
            .getRouting()
            .getFileSystem()
            .getUuid();
    return ask(CoordinateRequest.newBuilder()
            .setOpenSession(
                OpenSessionRequest.newBuilder().setFileSystem(fileSystem).setUuid(uuid)))
        .getSession();
  }

  public void close(int session) throws Exception {
    ask(
        CoordinateRequest.newBuilder()
            .setCloseSession(CloseSessionRequest.newBuilder().setSession(session)));
  }

  public void remove(CacheCluster cluster) throws Exception {
    ask(
        CoordinateRequest.newBuilder()
            .setRemoveCacheCluster(
                RemoveCacheClusterRequest.newBuilder()
                    .setName(cluster.getName())
                    .setVersion(cluster.getVersion())));
  }

  public Routing routing(String fileSystem) throws Exception {
    return ask(CoordinateRequest.newBuilder()
            .setGetRouting(GetRouting.newBuilder().setFileSystem(fileSystem)))
        .getRouting();
  }

  public long epochOfBeat(int session) throws Exception {
    return ask(CoordinateRequest.newBuilder()
            .setHeartbeat(HeartbeatRequest.newBuilder().setSession(session)))
        .getRoutingEpoch();
  }

  public void setBucket(SetBucketRequest.Builder request) throws Exception {
    ask(CoordinateRequest.newBuilder().setSetBucket(request));
  }

  public static Volume volume(int number, long blocks) {
    return Volume.newBuilder()
        .setNumber(number)
        .setUri("iscsi://user%secret@host/target/" + number)
        .setUuid("u" + number)
        .setBlocks(blocks)
        .setPoolSet("default")
        .build();
  }

  public static CreateFsRequest.Builder onVolumes(String name, Volume... volumes) {
    return CreateFsRequest.newBuilder()
        .setName(name)
        .setUuid(name)
        .setVolumeStorage(
            VolumeStorage.newBuilder()
                .setPoolSet("default")
                .setQuarantineSeconds(60)
                .addAllVolumes(List.of(volumes)));
  }

  public void create(CreateFsRequest.Builder request) throws Exception {
    ask(CoordinateRequest.newBuilder().setCreateFs(request));
  }
}
