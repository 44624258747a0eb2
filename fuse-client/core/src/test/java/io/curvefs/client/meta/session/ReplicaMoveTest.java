package io.curvefs.client.meta.session;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.client.vfs.CallerIdentity;
import io.curvefs.id.InodeId;
import io.curvefs.id.ServerId;
import io.curvefs.objectstore.testing.MemoryS3Server;
import io.curvefs.objectstore.testing.S3ErrorResponse;
import io.curvefs.proto.BalanceReply;
import io.curvefs.proto.BalanceRequest;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.DrainServerRequest;
import io.curvefs.proto.FileType;
import io.curvefs.proto.GetRouting;
import io.curvefs.proto.MoveReplicaRequest;
import io.curvefs.proto.ReplicaMove;
import io.curvefs.proto.Routing;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Raft groups that go from server to server, under a mount that works. */
@Timeout(120)
@Tag("extended")
class ReplicaMoveTest {
  private static final CallerIdentity CALLER = new CallerIdentity(0, 0);

  /** On a machine that is busy with other tests. */
  private static final Duration PAUSE_MAX = Duration.ofSeconds(10);

  @TempDir private Path directory;

  private static ReplicaMove ask(LocalCluster cluster, MoveReplicaRequest.Builder request)
      throws IOException {
    return cluster.coordinate(CoordinateRequest.newBuilder().setMoveReplica(request)).getMove();
  }

  private static MoveReplicaRequest.Builder begin(LocalCluster cluster, int group, int from, int to)
      throws IOException {
    MoveReplicaRequest.Builder move =
        MoveReplicaRequest.newBuilder().setGroup(group).setFrom(from).setTo(to);
    return move.setEpoch(ask(cluster, move).getEpoch());
  }

  private static void await(LocalCluster cluster, MoveReplicaRequest.Builder move)
      throws IOException {
    ReplicaMove now = ask(cluster, move);
    while (now.getState() == ReplicaMove.State.RUNNING) {
      LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(20));
      now = ask(cluster, move);
    }
    assertThat(now.getState()).as(now.getProblem()).isEqualTo(ReplicaMove.State.DONE);
  }

  private static void makeFiles(LocalMount mount, AtomicBoolean enough, AtomicInteger made) {
    try {
      while (!enough.get()) { // one that is made twice exists
        ByteString name = ByteString.copyFromUtf8("f" + made.get());
        long begun = System.nanoTime();
        mount.vfs.entries().make(CALLER, InodeId.ROOT, name, FileType.REGULAR, 0644, 0);
        made.incrementAndGet();
        assertThat(Duration.ofNanos(System.nanoTime() - begun)).isLessThan(PAUSE_MAX);
        LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(5)); // leaves the CPU to the servers
      }
    } catch (IOException e) {
      throw new CompletionException(e);
    }
  }

  @Test
  void groups_go_to_a_new_server_and_no_file_is_lost_or_made_twice() throws Exception {
    try (LocalCluster cluster = LocalCluster.start(directory, 3, 1)) {
      cluster.createFileSystem("train");
      cluster.awaitGroups();
      cluster.join(new ServerId(4));
      AtomicInteger made = new AtomicInteger();
      AtomicBoolean enough = new AtomicBoolean();
      try (LocalMount mount = new LocalMount(cluster, "train")) {
        CompletableFuture<Void> making =
            CompletableFuture.runAsync(() -> makeFiles(mount, enough, made));
        await(cluster, begin(cluster, 1, 1, 4));
        await(cluster, begin(cluster, 0, 1, 4));
        MoveReplicaRequest.Builder last = begin(cluster, 1, 3, 1);
        cluster.stop(new ServerId(3)); // it may lead the coordinator, which is in the middle of it
        await(cluster, last);

        awaitMore(made, making);
        enough.set(true);
        making.join();
      }
      Routing routing =
          cluster
              .coordinate(
                  CoordinateRequest.newBuilder().setGetRouting(GetRouting.getDefaultInstance()))
              .getRouting();
      assertThat(routing.getGroups(0).getServersList()).containsExactly(1, 2, 4);
      assertThat(routing.getCoordinatorsList()).containsExactly(2, 3, 4);
      while (Files.exists(directory.resolve("server-1/groups/0"))) {
        LockSupport.parkNanos(1_000_000);
      }
      requireFiles(cluster, made.get());
    }
  }

  private static void awaitMore(AtomicInteger made, CompletableFuture<Void> making) {
    int before = made.get();
    while (made.get() < before + 10) {
      if (making.isDone()) {
        making.join(); // throws what went wrong
      }
      LockSupport.parkNanos(100_000);
    }
  }

  private static void requireFiles(LocalCluster cluster, int made) throws IOException {
    try (LocalMount mount = new LocalMount(cluster, "train")) {
      for (int i = 0; i < made; i++) {
        mount.vfs.paths().child(InodeId.ROOT, ByteString.copyFromUtf8("f" + i));
      }
    }
  }

  private static BalanceReply balance(LocalCluster cluster, BalanceRequest.Kind kind)
      throws IOException {
    return cluster
        .coordinate(
            CoordinateRequest.newBuilder().setBalance(BalanceRequest.newBuilder().setKind(kind)))
        .getBalance();
  }

  @Test
  void a_lone_server_becomes_three_and_leaves_and_no_file_is_lost_or_made_twice() throws Exception {
    try (MemoryS3Server s3 = MemoryS3Server.start();
        LocalCluster cluster = LocalCluster.start(directory, 1, 1)) {
      cluster.createFileSystem("train");
      InodeId inline = writeBacklog(cluster, s3);
      AtomicInteger made = new AtomicInteger();
      AtomicBoolean enough = new AtomicBoolean();
      try (LocalMount mount = new LocalMount(cluster, "train")) {
        CompletableFuture<Void> making =
            CompletableFuture.runAsync(() -> makeFiles(mount, enough, made));
        cluster.join(new ServerId(2));
        cluster.join(new ServerId(3));
        BalanceReply balance = balance(cluster, BalanceRequest.Kind.RUN);
        // Like 'curvefs balance run': a new coordinator leader does not know about the run.
        while (balance.getRunning()
            || balance.getPlannedCount() + balance.getInProgressCount() > 0) {
          assertThat(balance.getFailedList()).isEmpty();
          LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(20));
          balance =
              balance(
                  cluster,
                  balance.getRunning() ? BalanceRequest.Kind.SHOW : BalanceRequest.Kind.RUN);
        }
        assertThat(balance.getFailedList()).isEmpty();
        assertThat(balance.getGroupsList())
            .allSatisfy(group -> assertThat(group.getServersList()).containsExactly(1, 2, 3));

        cluster.join(new ServerId(4));
        cluster.awaitHeartbeat(new ServerId(4));
        CoordinateRequest.Builder empty =
            CoordinateRequest.newBuilder().setDrainServer(DrainServerRequest.newBuilder().setId(1));
        while (!cluster.coordinate(empty).getDrain().getRemoved()) {
          LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(20));
        }
        cluster.stop(new ServerId(1));
        awaitMore(made, making); // the mount was started with no other address
        enough.set(true);
        making.join();
      }
      requireFiles(cluster, made.get());

      s3.beforeRequest(request -> {});
      try (LocalMount mount = new LocalMount(cluster, "small")) {
        mount.namespace.batches().drains(List.of(inline)).get(0).await();
      }
      assertThat(s3.bucket(LocalCluster.BUCKET).keys()).anyMatch(key -> key.endsWith("_0_100"));
    }
  }

  /** Creates the file system "small" with one inline block, whose upload the store denies. */
  private static InodeId writeBacklog(LocalCluster cluster, MemoryS3Server s3) throws IOException {
    s3.bucket(LocalCluster.BUCKET);
    CoordinateRequest.Builder create = CoordinateRequest.newBuilder();
    create
        .getCreateFsBuilder()
        .setName("small")
        .setUuid(UUID.randomUUID().toString())
        .setSmallWrites(true)
        .setObjectStore(cluster.bucket().toBuilder().setEndpoint(s3.endpoint()));
    cluster.coordinate(create);
    s3.beforeRequest(
        request -> {
          throw new S3ErrorResponse(403, "AccessDenied", "Access Denied");
        });
    try (LocalMount mount = new LocalMount(cluster, "small")) {
      ByteString name = ByteString.copyFromUtf8("f");
      long handle = mount.vfs.handles().createOpen(CALLER, InodeId.ROOT, name, 0644).handle();
      mount.vfs.writes().write(handle, 0, ByteBuffer.allocate(100));
      mount.vfs.writes().flushOnClose(handle);
      mount.vfs.handles().release(handle);
      assertThat(mount.data.smallWrites().accepted()).isEqualTo(1);
      return mount.namespace.child(InodeId.ROOT, name);
    }
  }
}
