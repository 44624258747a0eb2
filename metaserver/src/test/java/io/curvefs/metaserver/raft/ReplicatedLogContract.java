package io.curvefs.metaserver.raft;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.store.DerivedRows;
import io.curvefs.metaserver.store.KeyRange;
import io.curvefs.metaserver.store.LogEntryApplier;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowSnapshot;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.metaserver.testing.RaftHosts;
import io.curvefs.proto.AdmitSession;
import io.curvefs.proto.LogEntry;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.NotLeaderException;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** The behaviour that JRaft with RocksDB and the simulated log must share. */
@Timeout(120)
public abstract class ReplicatedLogContract {
  protected static final RaftGroupId GROUP = new RaftGroupId(1);
  protected static final RaftSettings SETTINGS = new RaftSettings(500, 3600, 0, 50);
  private static final RaftGroupId CHILD = new RaftGroupId(2);
  private static final byte[] SUM = {0x77};

  /** The prefix of the rows that exist for each number that was added an odd number of times. */
  private static final byte[] ODD = {0x76};

  @TempDir protected Path directory;

  private RaftSettings settings = SETTINGS;

  protected final List<Server> servers = new ArrayList<>();
  protected final RaftAddresses addresses = new RaftAddresses();

  /** The messages of servers that cannot continue. */
  protected final List<String> stopped = new CopyOnWriteArrayList<>();

  protected abstract Scheduler scheduler();

  protected abstract HostPort newAddress();

  protected abstract RaftHost openHost(RaftHost.Config config) throws IOException;

  /** Returns the address at which the server with this name listens. */
  protected HostPort listenAddress(HostPort name) {
    return name;
  }

  /** Called before a server applies an entry. */
  protected void beforeApply(Server server) {}

  /** One server's replica of the one group. */
  @SuppressWarnings("NullAway.Init") // set by start
  protected final class Server {
    public final HostPort address;
    public final AtomicLong term = new AtomicLong(-1);
    public RaftGroupReplica<Long> group;
    final AtomicInteger begun = new AtomicInteger();
    RaftHost host;

    Server(HostPort address) {
      this.address = address;
    }

    public void start(List<HostPort> members) throws IOException {
      term.set(-1);
      Path logs = directory.resolve(directoryName("logs", address));
      host =
          openHost(
              new RaftHost.Config(
                  address,
                  listenAddress(address),
                  addresses,
                  RaftHosts.NO_AUTH,
                  "test",
                  logs,
                  16 << 20,
                  16 << 20,
                  settings,
                  stopped::add));
      group =
          host.startGroup(
              GROUP,
              directory.resolve(directoryName("server", address)),
              members,
              (entry, index, rows) -> {
                beforeApply(this);
                toggle(rows, entry.getAdmitSession().getSession());
                return ADDER.apply(entry, index, rows);
              },
              kind -> {},
              problem -> {});
      group.listen(
          new LeadershipListener() {
            @Override
            public void started(long started) {
              begun.incrementAndGet();
              term.set(started);
            }

            @Override
            public void stopped() {
              term.set(-1);
            }
          });
    }

    public CompletableFuture<Long> propose(int number) {
      return group.propose(add(number), term.get());
    }

    /**
     * A proposal completes before JRaft counts it as applied. A request in between would succeed
     * without a new snapshot.
     */
    boolean snapshot() throws Exception {
      while (group.position().appliedIndex() < group.position().committedIndex()) {
        pause();
      }
      return await(group.snapshot());
    }

    void stop() {
      term.set(-1);
      group.close();
      host.close();
    }
  }

  protected static String directoryName(String kind, HostPort server) {
    return kind + "-" + server.port();
  }

  private static byte[] oddKey(int number) {
    return new byte[] {ODD[0], (byte) number};
  }

  private static void toggle(WriteSet rows, int number) {
    if (rows.get(oddKey(number)) == null) {
      rows.put(oddKey(number), new byte[] {(byte) number});
    } else {
      rows.delete(oddKey(number));
    }
  }

  @CanIgnoreReturnValue
  protected <T extends @Nullable Object> T await(CompletableFuture<T> future)
      throws InterruptedException, ExecutionException, TimeoutException {
    return scheduler().await(future, Duration.ofSeconds(60));
  }

  protected void pause() {
    scheduler().pause(Duration.ofMillis(1));
    assertThat(Thread.currentThread().isInterrupted()).as("timed out").isFalse();
  }

  @CanIgnoreReturnValue
  protected List<HostPort> start(int count) throws Exception {
    List<HostPort> members = Stream.generate(this::newAddress).limit(count).toList();
    start(members);
    return members;
  }

  /** Adds up the numbers of its entries: shows any that is lost or applied twice. */
  private static final LogEntryApplier<Long> ADDER =
      (entry, index, rows) -> {
        byte[] stored = rows.get(SUM);
        long sum =
            (stored == null ? 0 : ByteBuffer.wrap(stored).getLong())
                + entry.getAdmitSession().getSession();
        rows.put(SUM, ByteBuffer.allocate(8).putLong(sum).array());
        return sum;
      };

  private static LogEntry add(int number) {
    return LogEntry.newBuilder()
        .setAdmitSession(AdmitSession.newBuilder().setSession(number))
        .build();
  }

  protected void start(List<HostPort> members) throws Exception {
    for (HostPort member : members) {
      Server server = new Server(member);
      server.start(members);
      servers.add(server);
    }
  }

  /** A server that waits to become a member of the group. */
  protected Server join() throws Exception {
    Server server = new Server(newAddress());
    server.start(List.of());
    servers.add(server);
    return server;
  }

  /**
   * What was added one by one.
   *
   * @param open additions of which nobody can say whether they were carried out
   */
  private record Added(long certain, long open) {}

  /** Adds 1 again and again, whoever leads, until told to stop. */
  private Added addUntil(BooleanSupplier done) {
    long certain = 0;
    long open = 0;
    while (!done.getAsBoolean()) {
      Server leader = leader();
      try {
        scheduler().join(leader.propose(1));
        certain++;
      } catch (CompletionException e) {
        open += e.getCause() instanceof NotLeaderException ? 1 : 0; // else it was refused
      }
    }
    return new Added(certain, open);
  }

  protected Server leader() {
    while (true) {
      for (Server server : servers) {
        if (server.term.get() >= 0) {
          return server;
        }
      }
      pause();
    }
  }

  protected static long sum(Server server) {
    byte[] stored = server.group.rows().get(SUM);
    return stored == null ? 0 : ByteBuffer.wrap(stored).getLong();
  }

  /** Stops a member that then has nothing, while the others have no log of what it has missed. */
  protected Server wipeFollower() throws Exception {
    Server leader = leader();
    for (int i = 1; i <= 50; i++) {
      await(leader.propose(i));
    }
    Server follower = servers.stream().filter(s -> s != leader).findFirst().orElseThrow();
    follower.stop();
    for (int snapshot = 0; snapshot < 2; snapshot++) { // JRaft keeps the log up to the one before
      await(leader.propose(1));
      while (!leader.snapshot()) { // until the follower counts as down
        pause();
      }
    }
    Path wiped = directory.resolve(directoryName("server", follower.address));
    Files.move(wiped, directory.resolve("away"));
    return follower;
  }

  protected void awaitSum(Server server, long expected) {
    while (sum(server) != expected) {
      pause();
    }
  }

  protected Server leaderOtherThan(Server old) {
    while (true) {
      for (Server server : servers) {
        if (server != old && server.term.get() >= 0) {
          return server;
        }
      }
      pause();
    }
  }

  /** Asks the servers in turn to change the members, until the change is complete. */
  protected Set<HostPort> move(
      List<Server> askable, @Nullable HostPort added, @Nullable HostPort removed)
      throws InterruptedException, TimeoutException {
    while (true) {
      for (Server server : askable) {
        try {
          Set<HostPort> members =
              await(server.group.replaceMember(added, removed, () -> giveWay(server, askable)));
          if ((added == null || members.contains(added))
              && (removed == null || !members.contains(removed))) {
            return members;
          }
        } catch (ExecutionException e) { // not the leader, or not any more
          pause();
        }
      }
    }
  }

  /** Transfers leadership to the first member that takes it. */
  private CompletableFuture<Boolean> giveWay(Server leader, List<Server> others) {
    for (Server other : others) {
      if (other != leader && scheduler().join(leader.group.transferLeadership(other.address))) {
        break;
      }
    }
    return CompletableFuture.completedFuture(true);
  }

  @Test
  void an_entry_is_applied_and_read_back_behind_a_barrier() throws Exception {
    start(1);
    Server server = leader();

    assertThat(await(server.propose(5))).isEqualTo(5);
    await(server.group.readBarrier());
    assertThat(sum(server)).isEqualTo(5);
  }

  /** A request may wait for a lease while its group is split, moved or stopped. */
  @Test
  void a_closed_replica_sends_late_proposals_and_reads_to_another_leader() throws Exception {
    start(1);
    Server server = leader();
    long term = server.term.get();
    server.group.close();

    CompletableFuture<Long> late = server.group.propose(add(5), term);
    assertThatThrownBy(() -> await(late)).hasCauseInstanceOf(NotLeaderException.class);
    assertThatThrownBy(() -> await(server.group.readBarrier()))
        .hasCauseInstanceOf(NotLeaderException.class);
    assertThat(server.group.pendingProposals()).isZero();
  }

  @Test
  void an_entry_of_another_term_is_refused() throws Exception {
    start(1);
    Server server = leader();

    assertThatThrownBy(() -> await(server.group.propose(add(5), server.term.get() + 1)))
        .hasCauseInstanceOf(NotLeaderException.class);
    assertThat(sum(server)).isZero();
  }

  @Test
  void a_restart_keeps_every_entry_exactly_once_with_and_without_a_snapshot() throws Exception {
    List<HostPort> members = start(1);
    long expected = 0;
    for (int round = 1; round <= 3; round++) {
      Server server = leader();
      List<CompletableFuture<Long>> sums = new ArrayList<>();
      for (int i = 1; i <= 100; i++) {
        sums.add(server.propose(i));
        expected += i;
      }
      for (CompletableFuture<Long> sum : sums) {
        await(sum);
      }
      if (round == 2) {
        assertThat(server.snapshot()).isTrue();
      }
      server.stop();
      server.start(members);
    }
    Server server = leader();
    await(server.group.readBarrier());

    assertThat(sum(server)).isEqualTo(expected);
  }

  @Test
  void a_follower_that_was_wiped_gets_the_leaders_snapshot() throws Exception {
    List<HostPort> members = start(3);
    Server follower = wipeFollower();
    servers.forEach(server -> server.host.limitSnapshotRate(1 << 20));
    follower.start(members);
    awaitSum(follower, 50 * 51 / 2 + 2);
  }

  @Test
  void a_group_moves_from_server_to_server_while_it_works() throws Exception {
    List<HostPort> first = start(3);
    Server leader = leader();
    for (int i = 1; i <= 50; i++) {
      await(leader.propose(i));
    }
    Server fourth = join();
    assertThat(fourth.group.position().term()).as("it stands for nothing").isZero();

    AtomicBoolean moved = new AtomicBoolean();
    ExecutorService thread = scheduler().newCachedPool("adder");
    CompletableFuture<Added> adding =
        CompletableFuture.supplyAsync(() -> addUntil(moved::get), thread);
    Set<HostPort> members = move(List.copyOf(servers), fourth.address, leader.address);
    moved.set(true);
    Added added = await(adding);
    thread.shutdown();

    assertThat(members)
        .hasSize(3)
        .contains(fourth.address)
        .containsAll(first.stream().filter(one -> !one.equals(leader.address)).toList());
    leader.stop();
    servers.remove(leader);
    await(leader().group.readBarrier());
    long sum = sum(leader());
    assertThat(sum - 50 * 51 / 2).isBetween(added.certain, added.certain + added.open);
    while (sum(fourth) != sum) {
      pause();
    }
  }

  /** The other two could elect a leader and commit entries, which such a read would miss. */
  @Test
  void a_leader_and_a_replacement_alone_confirm_no_read() throws Exception {
    settings = new RaftSettings(4000, 3600, 0, 50); // so that the leader does not step down first
    start(3);
    servers.get(0).group.campaign();
    Server leader = leader();
    await(leader.propose(1));
    List<Server> others = servers.stream().filter(other -> other != leader).toList();
    Server fourth = join();
    others.forEach(Server::stop);
    servers.removeAll(others);

    CompletableFuture<Set<HostPort>> change =
        leader.group.replaceMember(
            fourth.address, others.get(0).address, () -> CompletableFuture.completedFuture(false));
    List<CompletableFuture<?>> reads = new ArrayList<>();
    while (!change.isDone()) {
      reads.add(leader.group.readBarrier());
      pause();
    }

    assertThat(change).isCompletedExceptionally();
    assertThat(
            reads.stream()
                .filter(read -> read.isDone() && !read.isCompletedExceptionally())
                .count())
        .isZero();
  }

  @Test
  void a_lone_server_gives_its_group_to_another_which_keeps_it() throws Exception {
    start(1);
    Server first = leader();
    await(first.propose(5));
    Server second = join();
    second.stop();
    second.start(List.of(second.address)); // that it joins is on its disk
    assertThat(second.group.position().term()).isZero();

    assertThat(move(servers, second.address, first.address)).containsExactly(second.address);
    first.stop();
    servers.remove(first);
    second.stop();
    second.start(List.of());
    await(leader().group.readBarrier());
    assertThat(sum(second)).isEqualTo(5);
  }

  @Test
  void a_group_without_an_entry_keeps_its_members_over_a_restart() throws Exception {
    Server first = new Server(newAddress());
    servers.add(first);
    first.start(List.of(first.address, newAddress()));
    first.stop();
    first.start(List.of(first.address));
    assertThat(first.group.position().term()).as("elected by itself alone").isZero();
  }

  @Test
  void a_replica_is_the_last_copy_only_while_its_group_has_no_other_member() throws Exception {
    start(1);
    Server founder = leader();
    assertThat(founder.group.isLastCopy()).isTrue();

    Server second = join();
    assertThat(second.group.isLastCopy()).as("waiting to be added").isFalse();
    move(List.of(founder), second.address, null);
    assertThat(founder.group.isLastCopy()).isFalse();

    second.stop();
    founder.stop();
    founder.start(List.of(founder.address));
    assertThat(founder.group.isLastCopy()).as("before it has applied its log again").isFalse();

    second.start(List.of());
    move(List.copyOf(servers), null, founder.address);
    assertThat(second.group.isLastCopy()).isTrue();
  }

  @Test
  void a_new_member_that_does_not_run_changes_nothing() throws Exception {
    List<HostPort> members = start(1);
    Server leader = leader();
    HostPort nobody = newAddress();
    assertThatThrownBy(
            () ->
                await(
                    leader.group.replaceMember(
                        nobody, null, () -> CompletableFuture.completedFuture(false))))
        .hasMessageContaining("check that its server is running");
    assertThat(await(leader.group.members())).containsExactlyElementsOf(members);
    await(leader.propose(5));
  }

  @Test
  void a_leader_hands_over_between_two_entries() throws Exception {
    start(3);
    Server first = leader();
    await(first.propose(1));
    Server second = servers.stream().filter(other -> other != first).findFirst().orElseThrow();

    assertThat(await(first.group.transferLeadership(second.address))).isTrue();
    assertThat(first.term).hasValue(-1);
    while (second.term.get() < 0) {
      pause();
    }
    assertThat(await(second.propose(2))).isEqualTo(3);
  }

  /** What only the leader of a term knows, such as ids that it has given out, must not be lost. */
  @Test
  void a_leader_that_finds_no_successor_goes_on_as_if_nothing_had_been() throws Exception {
    start(3);
    Server leader = leader();
    await(leader.propose(1));
    Server gone = servers.stream().filter(other -> other != leader).findFirst().orElseThrow();
    gone.stop();
    servers.remove(gone);
    long term = leader.term.get();
    int begun = leader.begun.get();

    assertThat(await(leader.group.transferLeadership(gone.address))).isFalse();
    assertThat(leader.term).hasValue(term);
    assertThat(leader.begun).hasValue(begun);
    assertThat(await(leader.group.propose(add(2), term))).isEqualTo(3);
  }

  @Test
  void a_new_leader_has_everything_that_was_acknowledged() throws Exception {
    start(3);
    Server first = leader();
    for (int i = 1; i <= 50; i++) {
      await(first.propose(i));
    }
    first.stop();
    servers.remove(first);

    Server second = leader();
    await(second.group.readBarrier());
    assertThat(sum(second)).isEqualTo(50 * 51 / 2);
  }

  @Test
  void a_row_snapshot_is_ordered_and_does_not_change() throws Exception {
    List<HostPort> members = start(1);
    Server server = leader();
    for (int number : List.of(200, 3, 9, 1, 7, 5, 9)) {
      await(server.propose(number));
    }
    try (RowSnapshot rows = server.group.freezeRows()) {
      await(server.propose(3));

      assertThat(numbers(server.group.rows().scan(ODD, null, 10))).containsExactly(1, 5, 7, 200);
      assertThat(numbers(rows.scan(ODD, null, 10))).containsExactly(1, 3, 5, 7, 200);
      assertThat(numbers(rows.scan(ODD, oddKey(1), 2))).containsExactly(3, 5);
      assertThat(numbers(rows.scan(ODD, oddKey(2), 10, 4))).containsExactly(3, 5);
      assertThat(rows.lower(ODD, oddKey(200))).extracting(Row::key).isEqualTo(oddKey(7));
      assertThat(rows.lower(ODD, oddKey(1))).isNull();

      server.stop();
      server.start(members);
      assertThat(rows.isReadable()).isFalse();
      assertThatThrownBy(() -> rows.get(SUM)).isInstanceOf(IllegalStateException.class);
    }
  }

  @Test
  void every_member_freezes_the_same_rows_at_an_index_also_within_a_batch() throws Exception {
    start(3);
    Server leader = leader();
    await(leader.propose(1));
    long index;
    try (RowSnapshot rows = leader.group.freezeRows()) {
      index = rows.appliedIndex() + 3;
    }
    List<CompletableFuture<RowSnapshot>> frozen =
        servers.stream().map(server -> server.group.freezeRowsAt(index)).toList();

    for (var outcome : Stream.of(2, 3, 4, 5, 6, 7).map(leader::propose).toList()) {
      await(outcome);
    }

    for (CompletableFuture<RowSnapshot> one : frozen) {
      try (RowSnapshot rows = await(one)) {
        assertThat(numbers(rows.scan(ODD, null, 10))).containsExactly(1, 2, 3, 4);
      }
    }
    assertThatThrownBy(() -> await(leader.group.freezeRowsAt(index)))
        .hasMessageContaining("already past");
    await(leader.group.freezeRowsAt(index + 3)).close();
  }

  private static List<Integer> numbers(List<Row> rows) {
    return rows.stream().map(row -> Byte.toUnsignedInt(row.value()[0])).toList();
  }

  @Test
  void a_derived_group_continues_from_changed_rows_under_the_member_that_campaigns()
      throws Exception {
    settings = new RaftSettings(3000, 3600, 0, 50); // no timeout precedes the campaign
    List<HostPort> members = start(3);
    Server parent = leader();
    for (int number = 1; number <= 4; number++) {
      await(parent.propose(number));
    }
    servers.forEach(server -> awaitSum(server, 10));
    long index = parent.group.position().lastIndex();
    for (Server server : servers.subList(0, 2)) { // the third member misses this step
      WriteSet changes = new WriteSet(server.group.rows());
      changes.put(oddKey(2), new byte[] {9});
      changes.put(RowKeys.appliedIndex(), ByteBuffer.allocate(Long.BYTES).putLong(index).array());
      KeyRange dropped = new KeyRange(oddKey(2), oddKey(4));
      server.group.derive(
          childDirectory(server), members, new DerivedRows(List.of(dropped), changes));
    }
    List<RaftGroupReplica<Long>> children = new ArrayList<>();
    try {
      for (Server server : servers) {
        children.add(
            server.host.startGroup(
                CHILD, childDirectory(server), members, ADDER, kind -> {}, problem -> {}));
      }
      RaftGroupReplica<Long> chosen = children.get(1);
      long started = scheduler().nanoTime();
      chosen.campaign();
      until(() -> children.stream().anyMatch(child -> child.leaderTerm() >= 0));
      assertThat(Duration.ofNanos(scheduler().nanoTime() - started))
          .isLessThan(Duration.ofMillis(settings.electionMillis()));
      long term = chosen.leaderTerm();
      assertThat(await(chosen.propose(add(5), term))).isEqualTo(15);
      assertThat(chosen.position().lastIndex()).isGreaterThan(index);

      for (RaftGroupReplica<Long> child : children) {
        until(() -> child.position().appliedIndex() == chosen.position().lastIndex());
        assertThat(numbers(child.rows().scan(ODD, null, 10))).containsExactly(1, 9, 4);
        child.campaign(); // too late to have an effect
      }
      assertThat(await(chosen.propose(add(5), term))).isEqualTo(20);
      assertThat(numbers(parent.group.rows().scan(ODD, null, 10))).containsExactly(1, 2, 3, 4);
    } finally {
      children.forEach(RaftGroupReplica::close);
    }
  }

  private Path childDirectory(Server server) {
    return directory.resolve(directoryName("child", server.address));
  }

  private void until(BooleanSupplier condition) {
    while (!condition.getAsBoolean()) {
      pause();
    }
  }

  @Test
  void a_pause_drains_earlier_proposals_and_queues_later_ones() throws Exception {
    start(1);
    Server server = leader();
    CompletableFuture<Long> earlier = server.propose(1);
    CompletableFuture<@Nullable Void> drained = server.group.pauseProposals();
    CompletableFuture<Long> later = server.propose(2);

    await(drained);
    await(server.group.readBarrier());
    assertThat(earlier).isCompletedWithValue(1L);
    assertThat(server.group.pendingProposals()).isEqualTo(1);
    assertThat(sum(server)).isEqualTo(1);
    server.group.resumeProposals();
    assertThat(await(later)).isEqualTo(3);
  }

  @Test
  void a_leader_without_a_majority_neither_commits_nor_reads_and_steps_down() throws Exception {
    List<HostPort> members = start(2);
    Server leader = leader();
    await(leader.propose(1));
    Server follower = servers.stream().filter(other -> other != leader).findFirst().orElseThrow();
    follower.stop();

    CompletableFuture<Long> unknown = leader.propose(2);
    assertThatThrownBy(() -> await(leader.group.readBarrier()))
        .isInstanceOf(ExecutionException.class);
    assertThatThrownBy(() -> await(unknown)).hasCauseInstanceOf(NotLeaderException.class);
    while (leader.term.get() >= 0) {
      pause();
    }
    assertThat(sum(leader)).isEqualTo(1);

    follower.start(members);
    assertThat(sum(leader())).isIn(1L, 3L);
  }
}
