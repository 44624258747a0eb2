package io.curvefs.metaserver.raft;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.store.LogEntryApplier;
import io.curvefs.metaserver.store.RowStoreFailedException;
import io.curvefs.metaserver.store.SharedRocksDbMemory;
import io.curvefs.metaserver.testing.RaftHosts;
import io.curvefs.proto.AdmitSession;
import io.curvefs.proto.LogEntry;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.NotLeaderException;
import io.curvefs.runtime.rpc.testing.FreePorts;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.lang.management.MonitorInfo;
import java.net.ServerSocket;
import java.net.SocketTimeoutException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(120)
class RaftGroupReplicaTest {
  private static final byte[] SUM = {0x77};
  private static final RaftSettings SETTINGS = new RaftSettings(500, 3600, 0, 50);

  @TempDir Path directory;

  private final SharedRocksDbMemory resources = new SharedRocksDbMemory(16 << 20, 16 << 20);
  private final List<Server> servers = new ArrayList<>();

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

  /** Where servers are that do not listen at the address that is their name. */
  private final Map<HostPort, HostPort> moved = new HashMap<>();

  private final RaftAddresses addresses = new RaftAddresses();

  /** What servers that cannot go on have said. */
  private final List<String> stopped = new CopyOnWriteArrayList<>();

  /** The server whose disk fails; null: none. */
  private volatile @Nullable Server broken;

  private static LogEntry add(int number) {
    return LogEntry.newBuilder()
        .setAdmitSession(AdmitSession.newBuilder().setSession(number))
        .build();
  }

  /** One server's replica of the one group. */
  private final class Server {
    final HostPort address;
    final AtomicLong term = new AtomicLong(-1);
    final AtomicInteger begun = new AtomicInteger();
    RaftHost host;
    RaftGroupReplica<Long> group;

    Server(HostPort address) {
      this.address = address;
    }

    void start(List<HostPort> members) throws Exception {
      HostPort listen = moved.getOrDefault(address, address);
      Path logs = directory.resolve("logs-" + address.port());
      host =
          new JRaftHost(
              address,
              listen,
              addresses,
              RaftHosts.NO_AUTH,
              "test",
              logs,
              resources,
              SETTINGS,
              stopped::add);
      group =
          host.startGroup(
              new RaftGroupId(1),
              directory.resolve("server-" + address.port()),
              members,
              (entry, index, rows) -> {
                if (broken == this) {
                  throw new RowStoreFailedException(directory, new IOException("no disk"));
                }
                return ADDER.apply(entry, index, rows);
              },
              kind -> {});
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

    void stop() {
      term.set(-1);
      group.close();
      host.close();
    }
  }

  private List<HostPort> start(int count) throws Exception {
    return start(count, "127.0.0.1");
  }

  private List<HostPort> start(int count, String host) throws Exception {
    List<HostPort> members = new ArrayList<>();
    for (int i = 0; i < count; i++) {
      members.add(new HostPort(host, FreePorts.one()));
    }
    start(members);
    return members;
  }

  private void start(List<HostPort> members) throws Exception {
    for (HostPort member : members) {
      Server server = new Server(member);
      server.start(members);
      servers.add(server);
    }
  }

  private void move(HostPort member) {
    moved.put(member, new HostPort("127.0.0.1", FreePorts.one()));
    addresses.update(moved);
  }

  /** A server that waits to become a member of the group. */
  private Server join() throws Exception {
    Server server = new Server(new HostPort("127.0.0.1", FreePorts.one()));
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
        leader.group.propose(add(1), leader.term.get()).join();
        certain++;
      } catch (CompletionException e) {
        open += e.getCause() instanceof NotLeaderException ? 1 : 0; // else it was refused
      }
    }
    return new Added(certain, open);
  }

  private Server leader() {
    while (true) {
      for (Server server : servers) {
        if (server.term.get() >= 0) {
          return server;
        }
      }
      LockSupport.parkNanos(100_000);
    }
  }

  private static long sum(Server server) {
    byte[] stored = server.group.rows().get(SUM);
    return stored == null ? 0 : ByteBuffer.wrap(stored).getLong();
  }

  @AfterEach
  void stop() {
    servers.forEach(Server::stop);
    resources.close();
  }

  @Test
  void an_entry_is_applied_and_read_back_behind_a_barrier() throws Exception {
    start(1);
    Server server = leader();

    assertThat(server.group.propose(add(5), server.term.get()).get(60, TimeUnit.SECONDS))
        .isEqualTo(5);
    server.group.readBarrier().get(60, TimeUnit.SECONDS);
    assertThat(sum(server)).isEqualTo(5);
  }

  /** JRaft answers with locks held; who asked the group for more then would wait for ever. */
  @Test
  void behind_a_barrier_no_lock_is_held() throws Exception {
    start(3);

    MonitorInfo[] held =
        leader()
            .group
            .readBarrier()
            .thenApply(
                passed -> {
                  long[] self = {Thread.currentThread().getId()};
                  return ManagementFactory.getThreadMXBean()
                      .getThreadInfo(self, true, false)[0]
                      .getLockedMonitors();
                })
            .get(60, TimeUnit.SECONDS);

    assertThat(held).isEmpty();
  }

  @Test
  void members_with_ipv6_addresses_find_each_other() throws Exception {
    start(2, "::1");
    Server server = leader();
    assertThat(server.group.propose(add(5), server.term.get()).get(60, TimeUnit.SECONDS))
        .isEqualTo(5);
    assertThat(server.group.leader()).contains(server.address);
  }

  @Test
  void a_member_with_an_ipv6_address_finds_itself_in_its_log() throws Exception {
    List<HostPort> members = start(1, "::1");
    Server server = leader();
    server.group.propose(add(5), server.term.get()).get(60, TimeUnit.SECONDS);
    server.stop();
    server.start(members);
    assertThat(leader().group.leader()).contains(server.address);
  }

  @Test
  void an_entry_of_another_term_is_refused() throws Exception {
    start(1);
    Server server = leader();

    assertThatThrownBy(() -> server.group.propose(add(5), server.term.get() + 1).join())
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
        sums.add(server.group.propose(add(i), server.term.get()));
        expected += i;
      }
      for (CompletableFuture<Long> sum : sums) {
        sum.get(60, TimeUnit.SECONDS);
      }
      if (round == 2) {
        assertThat(server.group.snapshot().get(60, TimeUnit.SECONDS)).isTrue();
      }
      server.stop();
      server.start(members);
    }
    Server server = leader();
    server.group.readBarrier().get(60, TimeUnit.SECONDS);

    assertThat(sum(server)).isEqualTo(expected);
  }

  /** What is not there is applied again after a kill: JRaft's log is the only other place. */
  @Test
  void rows_come_to_the_disk_every_so_many_entries() throws Exception {
    start(1);
    Server server = leader();
    for (int i = 1; i <= 2 * SETTINGS.flushEntries(); i++) {
      server.group.propose(add(i), server.term.get()).get(60, TimeUnit.SECONDS);
    }
    while (tables(server) == 0) {
      LockSupport.parkNanos(100_000);
    }
  }

  private long tables(Server server) throws IOException {
    Path state = directory.resolve("server-" + server.address.port()).resolve("state");
    try (Stream<Path> files = Files.list(state)) {
      return files.filter(file -> file.toString().endsWith(".sst")).count();
    }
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
  void members_with_ipv6_addresses_get_snapshots_from_each_other() throws Exception {
    List<HostPort> members = start(3, "::1");
    Server follower = wipeFollower();
    follower.start(members);
    awaitSum(follower, 50 * 51 / 2 + 2);
  }

  @Test
  void members_that_are_not_where_their_names_say_get_snapshots_from_each_other() throws Exception {
    List<HostPort> members =
        List.of(new HostPort("one", 1), new HostPort("two", 2), new HostPort("three", 3));
    members.forEach(this::move);
    start(members);
    Server follower = wipeFollower();
    move(follower.address);
    follower.start(members);
    awaitSum(follower, 50 * 51 / 2 + 2);
    assertThat(follower.group.leader()).contains(leader().address);
  }

  /** Stops a member that then has nothing, while the others have no log of what it has missed. */
  private Server wipeFollower() throws Exception {
    Server leader = leader();
    for (int i = 1; i <= 50; i++) {
      leader.group.propose(add(i), leader.term.get()).get(60, TimeUnit.SECONDS);
    }
    Server follower = servers.stream().filter(s -> s != leader).findFirst().orElseThrow();
    follower.stop();
    for (int snapshot = 0; snapshot < 2; snapshot++) { // JRaft keeps the log up to the one before
      leader.group.propose(add(1), leader.term.get()).get(60, TimeUnit.SECONDS);
      assertThat(leader.group.snapshot().get(60, TimeUnit.SECONDS)).isTrue();
    }
    Path wiped = directory.resolve("server-" + follower.address.port());
    Files.move(wiped, directory.resolve("away"));
    return follower;
  }

  private static void awaitSum(Server server, long expected) {
    while (sum(server) != expected) {
      LockSupport.parkNanos(100_000);
    }
  }

  @Test
  void what_a_leader_cannot_write_is_asked_of_the_next_one() throws Exception {
    start(3);
    Server first = leader();
    broken = first;
    assertThatThrownBy(
            () -> first.group.propose(add(5), first.term.get()).get(60, TimeUnit.SECONDS))
        .hasCauseInstanceOf(NotLeaderException.class);

    while (servers.stream().noneMatch(other -> other != first && sum(other) == 5)) {
      LockSupport.parkNanos(100_000);
    }
    while (stopped.isEmpty()) { // whoever starts the process again has the group back
      LockSupport.parkNanos(100_000);
    }
    assertThat(stopped).singleElement().asString().contains("restart the server");
  }

  private static Set<HostPort> move(
      List<Server> askable, @Nullable HostPort added, @Nullable HostPort removed) {
    while (true) {
      for (Server server : askable) {
        try {
          Set<HostPort> members =
              server
                  .group
                  .replaceMember(added, removed, () -> giveWay(server, askable))
                  .get(60, TimeUnit.SECONDS);
          if ((added == null || members.contains(added))
              && (removed == null || !members.contains(removed))) {
            return members;
          }
        } catch (Exception e) { // not the leader, or not any more
          LockSupport.parkNanos(1_000_000);
        }
      }
    }
  }

  /** To the first member that takes it. */
  private static CompletableFuture<Boolean> giveWay(Server leader, List<Server> others) {
    for (Server other : others) {
      if (other != leader && leader.group.transferLeadership(other.address).join()) {
        break;
      }
    }
    return CompletableFuture.completedFuture(true);
  }

  @Test
  void a_group_moves_from_server_to_server_while_it_works() throws Exception {
    List<HostPort> first = start(3);
    Server leader = leader();
    for (int i = 1; i <= 50; i++) {
      leader.group.propose(add(i), leader.term.get()).get(60, TimeUnit.SECONDS);
    }
    Server fourth = join();
    assertThat(fourth.group.position().term()).as("it stands for nothing").isZero();

    AtomicBoolean moved = new AtomicBoolean();
    CompletableFuture<Added> adding = CompletableFuture.supplyAsync(() -> addUntil(moved::get));
    Set<HostPort> members = move(List.copyOf(servers), fourth.address, leader.address);
    moved.set(true);
    Added added = adding.get(60, TimeUnit.SECONDS);

    assertThat(members)
        .hasSize(3)
        .contains(fourth.address)
        .containsAll(first.stream().filter(one -> !one.equals(leader.address)).toList());
    leader.stop();
    servers.remove(leader);
    leader().group.readBarrier().get(60, TimeUnit.SECONDS);
    long sum = sum(leader());
    assertThat(sum - 50 * 51 / 2).isBetween(added.certain, added.certain + added.open);
    while (sum(fourth) != sum) {
      LockSupport.parkNanos(100_000);
    }
  }

  @Test
  void a_lone_server_gives_its_group_to_another_which_keeps_it() throws Exception {
    start(1);
    Server first = leader();
    first.group.propose(add(5), first.term.get()).get(60, TimeUnit.SECONDS);
    Server second = join();
    second.stop();
    second.start(List.of(second.address)); // that it joins is on its disk
    assertThat(second.group.position().term()).isZero();

    assertThat(move(servers, second.address, first.address)).containsExactly(second.address);
    first.stop();
    servers.remove(first);
    second.stop();
    second.start(List.of());
    leader().group.readBarrier().get(60, TimeUnit.SECONDS);
    assertThat(sum(second)).isEqualTo(5);
  }

  @Test
  void a_group_without_an_entry_keeps_its_members_over_a_restart() throws Exception {
    Server first = new Server(new HostPort("127.0.0.1", FreePorts.one()));
    servers.add(first);
    first.start(List.of(first.address, new HostPort("127.0.0.1", FreePorts.one())));
    first.stop();
    first.start(List.of(first.address));
    assertThat(first.group.position().term()).as("elected by itself alone").isZero();
  }

  @Test
  void a_server_that_has_left_is_not_looked_for() throws Exception {
    start(1);
    Server first = leader();
    Server second = join();
    assertThat(move(servers, second.address, null)).hasSize(2);
    assertThat(move(servers, null, second.address)).hasSize(1);
    second.stop();
    servers.remove(second);
    first.group.propose(add(5), first.term.get()).get(60, TimeUnit.SECONDS);
    try (ServerSocket next = new ServerSocket(second.address.port())) {
      next.setSoTimeout(1500); // who looks does so each second
      assertThatThrownBy(next::accept).isInstanceOf(SocketTimeoutException.class);
    }
  }

  @Test
  void a_new_member_that_does_not_run_changes_nothing() throws Exception {
    List<HostPort> members = start(1);
    Server leader = leader();
    HostPort nobody = new HostPort("127.0.0.1", FreePorts.one());
    assertThatThrownBy(
            () ->
                leader
                    .group
                    .replaceMember(nobody, null, () -> CompletableFuture.completedFuture(false))
                    .get(60, TimeUnit.SECONDS))
        .hasMessageContaining("check that its server is running");
    assertThat(leader.group.members().get(60, TimeUnit.SECONDS)).containsExactlyElementsOf(members);
    leader.group.propose(add(5), leader.term.get()).get(60, TimeUnit.SECONDS);
  }

  @Test
  void a_leader_hands_over_between_two_entries() throws Exception {
    start(3);
    Server first = leader();
    first.group.propose(add(1), first.term.get()).get(60, TimeUnit.SECONDS);
    Server second = servers.stream().filter(other -> other != first).findFirst().orElseThrow();

    assertThat(first.group.transferLeadership(second.address).get(60, TimeUnit.SECONDS)).isTrue();
    assertThat(first.term).hasValue(-1);
    while (second.term.get() < 0) {
      LockSupport.parkNanos(100_000);
    }
    assertThat(second.group.propose(add(2), second.term.get()).get(60, TimeUnit.SECONDS))
        .isEqualTo(3);
  }

  /** What only the leader of a term knows, such as ids that it has given out, must not be lost. */
  @Test
  void a_leader_that_finds_no_successor_goes_on_as_if_nothing_had_been() throws Exception {
    start(3);
    Server leader = leader();
    leader.group.propose(add(1), leader.term.get()).get(60, TimeUnit.SECONDS);
    Server gone = servers.stream().filter(other -> other != leader).findFirst().orElseThrow();
    gone.stop();
    servers.remove(gone);
    long term = leader.term.get();
    int begun = leader.begun.get();

    assertThat(leader.group.transferLeadership(gone.address).get(60, TimeUnit.SECONDS)).isFalse();
    assertThat(leader.term).hasValue(term);
    assertThat(leader.begun).hasValue(begun);
    assertThat(leader.group.propose(add(2), term).get(60, TimeUnit.SECONDS)).isEqualTo(3);
  }

  @Test
  void a_new_leader_has_everything_that_was_acknowledged() throws Exception {
    start(3);
    Server first = leader();
    for (int i = 1; i <= 50; i++) {
      first.group.propose(add(i), first.term.get()).get(60, TimeUnit.SECONDS);
    }
    first.stop();
    servers.remove(first);

    Server second = leader();
    second.group.readBarrier().get(60, TimeUnit.SECONDS);
    assertThat(sum(second)).isEqualTo(50 * 51 / 2);
  }
}
