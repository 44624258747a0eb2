package io.curvefs.client.meta;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.backup.MetadataSnapshot;
import io.curvefs.proto.BackupHold;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.ReplicaMove;
import io.curvefs.proto.Routing;
import io.curvefs.proto.SetAttributes;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Views across timeouts, outages and replica moves, in real time. */
@Tag("long")
@Timeout(400)
class TreeViewFaultTest {
  private final ExecutorService threads = Executors.newCachedThreadPool();
  private final Set<String> reasons = ConcurrentHashMap.newKeySet();
  private LocalCluster cluster;
  private LocalMount mount;
  private int rootGroup;

  @BeforeEach
  void start(@TempDir Path directory) throws IOException {
    cluster = LocalCluster.start(directory, 3, 2);
    cluster.awaitGroups();
    cluster.createFileSystem("train");
    mount = new LocalMount(cluster, "train");
    rootGroup = mount.meta.groupOf(InodeId.ROOT).value();
    cluster.join(new ServerId(4));
    cluster.join(new ServerId(5));
    chmod(0700);
  }

  @AfterEach
  void stop() throws IOException {
    threads.shutdownNow();
    mount.close();
    cluster.close();
  }

  private TreeView open() throws IOException {
    return TreeView.open(mount.meta, () -> {}, reasons::add);
  }

  private void chmod(int mode) throws IOException {
    mount.namespace.setAttributes(
        SetAttributes.newBuilder().setInode(InodeId.ROOT.value()).setMode(mode));
  }

  private static int modeIn(TreeView view) throws IOException {
    return view.contents(List.of(InodeId.ROOT), false).get(0).getInode().getMode();
  }

  private void move(int group, int from, int to) throws Exception {
    CoordinateRequest.Builder request = CoordinateRequest.newBuilder();
    request.getMoveReplicaBuilder().setGroup(group).setFrom(from).setTo(to);
    ReplicaMove move = cluster.coordinate(request).getMove();
    request.getMoveReplicaBuilder().setEpoch(move.getEpoch());
    while (move.getState() == ReplicaMove.State.RUNNING) {
      Thread.sleep(20);
      move = cluster.coordinate(request).getMove();
    }
    assertThat(move.getState()).as(move.getProblem()).isEqualTo(ReplicaMove.State.DONE);
  }

  /** Gives a group its majority on servers 4 and 5, and stops these. */
  private void beginOutage(int group) throws Exception {
    move(group, 1, 4);
    move(group, 2, 5);
    cluster.stop(new ServerId(4));
    cluster.stop(new ServerId(5));
  }

  private void endOutage() throws IOException {
    cluster.start(new ServerId(4));
    cluster.start(new ServerId(5));
  }

  @Test
  void an_idle_view_outlasts_its_leases_and_an_outage_of_the_coordinator() throws Exception {
    try (TreeView view = open()) {
      chmod(0755);
      TimeUnit.SECONDS.sleep(85); // an unrenewed hold expires after 60 s, and rows after 120 s
      beginOutage(0);
      Future<TreeView> next = threads.submit(this::open);
      Future<Integer> finished =
          threads.submit(
              () -> {
                view.finish();
                return modeIn(view);
              });
      TimeUnit.SECONDS.sleep(40);
      endOutage();

      assertThat(finished.get()).isEqualTo(0700);
      next.get().close();
      assertThat(reasons).anyMatch(reason -> reason.contains("coordinator is unavailable"));
    }
  }

  @Test
  void a_group_without_a_leader_delays_a_view_but_not_the_writers_of_other_groups()
      throws Exception {
    beginOutage(3 - rootGroup);
    Future<TreeView> opening = threads.submit(this::open);
    Future<?> unprobed = threads.submit(this::takeWithoutProbes);
    long slowest = 0;
    while (!unprobed.isDone()) {
      long begun = System.nanoTime();
      chmod(0711);
      slowest = Math.max(slowest, System.nanoTime() - begun);
      Thread.sleep(20);
    }
    endOutage();

    System.out.println("slowest write: " + TimeUnit.NANOSECONDS.toMillis(slowest) + " ms");
    // Each attempt waits 5 s for the missing leader.
    assertThat(Duration.ofNanos(slowest)).isLessThan(Duration.ofSeconds(4));
    assertThatThrownBy(unprobed::get).hasCauseInstanceOf(ErrorCodeException.class);
    try (TreeView view = opening.get()) {
      assertThat(modeIn(view)).isEqualTo(0711);
    }
    assertThat(reasons).anyMatch(reason -> reason.contains("has no leader"));
  }

  /** As if a leader were lost between its probe and the pause, in every attempt. */
  private MetadataSnapshot takeWithoutProbes() throws IOException {
    TreeView.Connection connection = mount.meta.views();
    MetadataSnapshot.Source real =
        new MetadataSnapshot.Source(connection.rpc(), connection.leaders());
    AtomicInteger reads = new AtomicInteger();
    return MetadataSnapshot.take(
        new MetadataSnapshot.Source(
            real.rpc(),
            real.leaders(),
            timeout ->
                reads.getAndIncrement() == 0
                    ? Routing.getDefaultInstance()
                    : real.routing().read(timeout),
            real.exitHooks()),
        BackupHold.Purpose.SNAPSHOT);
  }

  @Test
  void a_view_that_is_read_while_its_replica_moves_is_correct_until_it_is_lost() throws Exception {
    try (TreeView view = open()) {
      chmod(0755);
      Future<?> reader =
          threads.submit(
              () -> {
                while (true) {
                  assertThat(modeIn(view)).isEqualTo(0700);
                  Thread.sleep(1);
                }
              });
      move(rootGroup, 1, 4);
      move(rootGroup, 2, 5);
      move(rootGroup, 3, 1);

      assertThatThrownBy(reader::get)
          .cause()
          .isInstanceOfSatisfying(
              ErrorCodeException.class,
              e -> assertThat(e.errorCode()).isEqualTo(ErrorCode.VIEW_LOST));
    }
    try (TreeView view = open()) {
      assertThat(modeIn(view)).isEqualTo(0755);
    }
  }
}
