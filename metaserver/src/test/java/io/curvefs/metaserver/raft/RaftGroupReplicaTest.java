package io.curvefs.metaserver.raft;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.read.ListAppender;
import com.alipay.sofa.jraft.NodeManager;
import com.alipay.sofa.jraft.ReplicatorGroup;
import com.alipay.sofa.jraft.entity.PeerId;
import com.alipay.sofa.jraft.option.RpcOptions;
import com.alipay.sofa.jraft.rpc.RpcClient;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesResponse;
import com.alipay.sofa.jraft.util.RpcFactoryHelper;
import com.google.protobuf.ByteString;
import com.google.protobuf.UnknownFieldSet;
import io.curvefs.metaserver.store.RowStoreFailedException;
import io.curvefs.proto.AdmitSession;
import io.curvefs.proto.LogEntry;
import io.curvefs.runtime.io.LocalFiles;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.NotLeaderException;
import io.curvefs.runtime.rpc.testing.FreePorts;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.lang.management.MonitorInfo;
import java.net.ServerSocket;
import java.net.SocketTimeoutException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Lock;
import java.util.stream.Stream;
import org.assertj.core.util.introspection.FieldSupport;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.slf4j.LoggerFactory;

/** Runs the contract against JRaft with RocksDB, and tests their addresses, disks and threads. */
@Tag("extended")
class RaftGroupReplicaTest extends ReplicatedLogContract {
  /** Where servers are that do not listen at the address that is their name. */
  private final Map<HostPort, HostPort> moved = new HashMap<>();

  /** The server whose disk fails; null: none. */
  private volatile @Nullable Server broken;

  /** The server that takes a while to apply each entry; null: none. */
  private volatile @Nullable Server slow;

  private volatile @Nullable Server blocked;

  @Override
  protected Scheduler scheduler() {
    return Scheduler.SYSTEM;
  }

  @Override
  protected HostPort newAddress() {
    return new HostPort("127.0.0.1", FreePorts.one());
  }

  @Override
  protected RaftHost openHost(RaftHost.Config config) throws IOException {
    return JRaftHost.open(config);
  }

  @Override
  protected HostPort listenAddress(HostPort name) {
    return moved.getOrDefault(name, name);
  }

  @Override
  protected void beforeApply(Server server) {
    if (broken == server) {
      throw new RowStoreFailedException(directory, new IOException("no disk"));
    }
    while (blocked == server) {
      scheduler().pause(Duration.ofMillis(5));
    }
    if (slow == server) {
      scheduler().pause(Duration.ofMillis(5));
    }
  }

  @AfterEach
  void stop() {
    servers.forEach(Server::stop);
  }

  /** Two followers can commit an entry that the leader's disk does not have yet. */
  @Test
  void rows_ahead_of_their_log_are_blamed_on_the_disk_only_at_a_follower() throws Exception {
    List<HostPort> members = start(3);
    Server leader = leader();
    await(leader.propose(1));
    // A follower may have been a candidate, and becomes one if the leader stops first.
    Server voter = servers.stream().filter(other -> other != leader).findAny().orElseThrow();
    for (Server other : servers) {
      if (other != leader && voteOf(other).equals(voteOf(leader))) {
        voter = other;
      }
    }
    List<Server> crashed = List.of(voter, leader);
    for (Server server : crashed) {
      awaitSum(server, 1);
      Path copy = Files.createDirectory(directory.resolve(directoryName("short", server.address)));
      for (Path file : LocalFiles.list(directory.resolve(directoryName("logs", server.address)))) {
        Files.copy(file, copy.resolve(file.getFileName()));
      }
    }
    await(leader.propose(2));
    crashed.forEach(server -> awaitSum(server, 3));
    crashed.forEach(server -> server.group.flushRows());
    crashed.forEach(Server::stop);
    servers.removeAll(crashed);

    for (Server server : crashed) {
      Path logs = directory.resolve(directoryName("logs", server.address));
      LocalFiles.deleteTree(logs);
      Files.move(directory.resolve(directoryName("short", server.address)), logs);
      Throwable refusal = catchThrowable(() -> server.start(members));
      server.host.close();
      assertThat(refusal).hasMessageContaining("their Raft log ends");
      assertThat(String.valueOf(refusal.getMessage()).contains("crash of a leader"))
          .isEqualTo(server == leader);
    }
  }

  private PeerId voteOf(Server server) throws IOException {
    return new VoteFile(directory.resolve(directoryName("server", server.address)), true)
        .getVotedFor();
  }

  @Test
  void lost_contact_is_logged_for_a_silent_leader_but_not_for_a_transfer() throws Exception {
    start(4);
    Server first = leader();
    await(first.propose(1));
    Server second = servers.stream().filter(other -> other != first).findFirst().orElseThrow();
    ListAppender<ILoggingEvent> lines = new ListAppender<>();
    lines.list = new CopyOnWriteArrayList<>();
    lines.start();
    Logger log = (Logger) LoggerFactory.getLogger(GroupStateMachine.class);
    Level level = log.getLevel();
    log.setLevel(Level.INFO);
    log.addAppender(lines);
    try {
      assertThat(await(first.group.transferLeadership(second.address))).isTrue();
      Server leader = leader();
      await(leader.propose(2));
      servers.forEach(server -> awaitSum(server, 3));
      assertThat(lines.list.toString()).contains("became leader").doesNotContain("lost contact");

      // Without a majority, the leader steps down and sends no more heartbeats.
      List<Server> stopped = servers.stream().filter(other -> other != leader).limit(2).toList();
      stopped.forEach(Server::stop);
      servers.removeAll(stopped);
      while (!lines.list.toString().contains("lost contact")) {
        pause();
      }
    } finally {
      log.detachAppender(lines);
      log.setLevel(level);
    }
  }

  private List<HostPort> start(int count, String host) throws Exception {
    List<HostPort> members = new ArrayList<>();
    for (int i = 0; i < count; i++) {
      members.add(new HostPort(host, FreePorts.one()));
    }
    start(members);
    return members;
  }

  private void move(HostPort member) {
    moved.put(member, new HostPort("127.0.0.1", FreePorts.one()));
    addresses.update(moved);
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
  void a_leader_keeps_its_log_during_a_copy_and_the_copy_is_deleted_when_obsolete()
      throws Exception {
    List<HostPort> members = start(3);
    Server follower = wipeFollower();
    Server leader = leaderOtherThan(follower);
    leader.host.limitSnapshotRate(1); // the second piece would take hours
    follower.start(members);
    long first = leader.group.firstLogIndex();
    // The copy can begin before the follower has answered a heartbeat, and so counts as running.
    while (!follower.group.snapshotTraffic().getReceiving()
        || node(leader).nextIndexMin() > first) {
      pause();
    }

    await(leader.propose(1));
    assertThat(leader.snapshot()).isFalse();
    assertThat(leader.group.firstLogIndex()).isEqualTo(first);
    assertThat(follower.group.snapshotTraffic().getReceivedBytes())
        .isLessThan(leader.group.snapshotTraffic().getSentBytes());

    leader.host.limitSnapshotRate(0);
    awaitSum(follower, 50 * 51 / 2 + 3);
    assertThat(follower.group.snapshotTraffic().getReceiving()).isFalse();
    for (Server server : List.of(leader, follower)) {
      while (!server.snapshot()) {
        pause();
      }
    }
    Path snapshots =
        directory.resolve(directoryName("server", follower.address)).resolve(JRaftHost.SNAPSHOT);
    assertThat(LocalFiles.list(snapshots)).hasSize(1);
  }

  /** Adds 1 in each of at least this many entries, which are padded to a size, whoever leads. */
  private void addBacklog(int entries, int entryBytes) {
    UnknownFieldSet.Field padding =
        UnknownFieldSet.Field.newBuilder()
            .addLengthDelimited(ByteString.copyFrom(new byte[entryBytes]))
            .build();
    LogEntry entry =
        LogEntry.newBuilder()
            .setAdmitSession(AdmitSession.newBuilder().setSession(1))
            .setUnknownFields(UnknownFieldSet.newBuilder().addField(9999, padding).build())
            .build();
    for (Server leader = leader(); sum(leader) < entries; leader = leader()) {
      CompletableFuture<?>[] batch = new CompletableFuture<?>[(512 << 10) / entryBytes];
      for (int i = 0; i < batch.length; i++) {
        batch[i] = leader.group.propose(entry, leader.term.get());
      }
      CompletableFuture.allOf(batch).exceptionally(deposed -> null).join();
    }
  }

  @Test
  void a_member_receives_a_backlog_no_faster_than_it_applies_it() throws Exception {
    List<HostPort> members = start(3);
    Server follower = servers.get((servers.indexOf(leader()) + 1) % servers.size());
    follower.stop();
    addBacklog(800, 64 << 10);

    slow = follower;
    follower.start(members);
    long unappliedMax = 0;
    while (sum(follower) < 800) {
      ReplicaRaftProgress position = follower.group.position();
      unappliedMax = Math.max(unappliedMax, position.lastIndex() - position.appliedIndex());
      pause();
    }

    assertThat(unappliedMax * (64 << 10)).isLessThan(18 << 20);
  }

  @Test
  void a_leader_sends_only_probes_to_a_member_that_has_refused_entries() throws Exception {
    List<HostPort> members = start(3);
    Server follower = servers.get((servers.indexOf(leader()) + 1) % servers.size());
    follower.stop();
    addBacklog(640, 64 << 10);
    Server leader = leader();
    long sentBefore = sent(leader, "appendEntriesCounter");

    blocked = follower;
    try {
      follower.start(members);
      long probes = sent(leader, "probeCounter") + 20;
      while (leader() == leader && sent(leader, "probeCounter") < probes) {
        pause();
      }

      // The member accepts 32 requests, and as many can be in flight when it first refuses one.
      assertThat(sent(leader, "appendEntriesCounter") - sentBefore).isLessThan(200);
    } finally {
      blocked = null;
    }
  }

  /** Each group of a server has its own connection, which closes when the group moves or splits. */
  @Test
  void a_response_is_sent_although_another_connection_of_that_server_closes() throws Exception {
    PeerId receiver = JRaftHost.peer(start(1).get(0));
    Lock lock = FieldSupport.EXTRACTION.fieldValue("writeLock", Lock.class, node(leader()));
    AppendEntriesRequest probe =
        AppendEntriesRequest.newBuilder()
            .setGroupId("test-" + GROUP)
            .setServerId(JRaftHost.peer(newAddress()).toString())
            .setPeerId(receiver.toString())
            .setTerm(0)
            .setPrevLogTerm(0)
            .setPrevLogIndex(0)
            .setCommittedIndex(0)
            .setData(ByteString.EMPTY)
            .build();
    RpcClient staying = RpcFactoryHelper.rpcFactory().createRpcClient();
    RpcClient leaving = RpcFactoryHelper.rpcFactory().createRpcClient();
    try {
      for (RpcClient client : List.of(staying, leaving)) {
        RpcOptions options = new RpcOptions();
        options.setEnableBoltReconnect(false);
        client.init(options);
        client.invokeSync(receiver.getEndpoint(), probe, 30_000);
      }
      CompletableFuture<Object> response = new CompletableFuture<>();
      lock.lock();
      try {
        staying.invokeAsync(
            receiver.getEndpoint(),
            probe,
            (result, failure) -> response.complete(failure == null ? result : failure),
            30_000);
        // The server starts on the probe, and then notices the close, during these round trips.
        for (int i = 0; i < 200; i++) {
          if (i == 100) {
            leaving.closeConnection(receiver.getEndpoint());
          }
          staying.invokeSync(
              receiver.getEndpoint(), probe.toBuilder().setGroupId("none").build(), 30_000);
        }
      } finally {
        lock.unlock();
      }

      assertThat(response.get()).isInstanceOf(AppendEntriesResponse.class);
    } finally {
      staying.shutdown();
      leaving.shutdown();
    }
  }

  private static JRaftNode node(Server server) {
    return (JRaftNode)
        NodeManager.getInstance().get("test-" + GROUP, JRaftHost.peer(server.address));
  }

  /** Returns the sum of one of JRaft's counters of requests over the other members. */
  private static long sent(Server leader, String counter) {
    return FieldSupport.EXTRACTION
        .fieldValue("replicatorGroup", ReplicatorGroup.class, node(leader))
        .listReplicators()
        .stream()
        .mapToLong(
            member -> FieldSupport.EXTRACTION.fieldValue(counter, Long.class, member.getData()))
        .sum();
  }

  /** A follower, and the heartbeat that it handles on the calling thread. */
  private record IdleFollower(JRaftNode node, AppendEntriesRequest heartbeat) {}

  private IdleFollower idleFollower() throws Exception {
    start(3);
    while (true) { // real heartbeats compete for the node's lock, and the leader may change
      Server leader = leader();
      Server follower = servers.get((servers.indexOf(leader) + 1) % servers.size());
      JRaftNode node = node(follower);
      AppendEntriesRequest heartbeat =
          AppendEntriesRequest.newBuilder()
              .setServerId(JRaftHost.peer(leader.address).toString())
              .setTerm(leader.term.get())
              .setPrevLogIndex(node.getLastLogIndex())
              .buildPartial();
      if (runsOnCaller(node, heartbeat)) {
        return new IdleFollower(node, heartbeat);
      }
      pause();
    }
  }

  private static boolean runsOnCaller(JRaftNode node, AppendEntriesRequest request) {
    CompletableFuture<Thread> thread = new CompletableFuture<>();
    node.dispatch(request, () -> thread.complete(Thread.currentThread()));
    return thread.join() == Thread.currentThread();
  }

  @Test
  void an_append_that_may_need_the_disk_leaves_the_io_thread() throws Exception {
    IdleFollower follower = idleFollower();
    AppendEntriesRequest heartbeat = follower.heartbeat();

    for (AppendEntriesRequest.Builder request :
        List.of(
            heartbeat.toBuilder().setTerm(heartbeat.getTerm() + 100),
            heartbeat.toBuilder().setServerId("another:1"),
            heartbeat.toBuilder().setPrevLogIndex(heartbeat.getPrevLogIndex() - 1))) {
      while (!runsOnCaller(follower.node(), heartbeat)) { // until the queue is empty
        pause();
      }
      assertThat(runsOnCaller(follower.node(), request.buildPartial())).isFalse();
    }
  }

  @Test
  void an_append_does_not_wait_for_the_lock_of_its_group() throws Exception {
    IdleFollower follower = idleFollower();
    CompletableFuture<Boolean> ranOnCaller = new CompletableFuture<>();
    Thread test = Thread.currentThread();
    Runnable other =
        () -> ranOnCaller.complete(runsOnCaller(follower.node(), follower.heartbeat()));

    while (!ranOnCaller.isDone()) {
      follower
          .node()
          .dispatch(
              follower.heartbeat(),
              () -> {
                if (Thread.currentThread() == test) { // and therefore holds the lock
                  CompletableFuture.runAsync(other).join();
                }
              });
      pause();
    }

    assertThat(ranOnCaller).isCompletedWithValue(false);
  }

  @Test
  void an_append_does_not_overtake_a_queued_one() throws Exception {
    IdleFollower follower = idleFollower();
    CompletableFuture<Boolean> disk = new CompletableFuture<>();
    List<String> handled = new CopyOnWriteArrayList<>();

    follower
        .node()
        .dispatch(
            follower.heartbeat().toBuilder().setTerm(-1).buildPartial(),
            () -> {
              disk.join();
              handled.add("first");
            });
    follower.node().dispatch(follower.heartbeat(), () -> handled.add("second"));
    disk.complete(true);

    while (handled.size() < 2) {
      pause();
    }
    assertThat(handled).containsExactly("first", "second");
  }

  @Test
  void members_with_ipv6_addresses_find_each_other() throws Exception {
    start(2, "::1");
    Server server = leader();
    assertThat(await(server.propose(5))).isEqualTo(5);
    assertThat(server.group.leader()).contains(server.address);
  }

  @Test
  void a_member_with_an_ipv6_address_finds_itself_in_its_log() throws Exception {
    List<HostPort> members = start(1, "::1");
    Server server = leader();
    await(server.propose(5));
    server.stop();
    server.start(members);
    assertThat(leader().group.leader()).contains(server.address);
  }

  /** What is not there is applied again after a kill: JRaft's log is the only other place. */
  @Test
  void rows_come_to_the_disk_every_so_many_entries() throws Exception {
    start(1);
    Server server = leader();
    for (int i = 1; i <= 2 * SETTINGS.flushEntries(); i++) {
      await(server.propose(i));
    }
    while (tables(server) == 0) {
      pause();
    }
  }

  private long tables(Server server) throws IOException {
    Path state = directory.resolve(directoryName("server", server.address)).resolve("state");
    try (Stream<Path> files = Files.list(state)) {
      return files.filter(file -> file.toString().endsWith(".sst")).count();
    }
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

  @Test
  void what_a_leader_cannot_write_is_asked_of_the_next_one() throws Exception {
    start(3);
    Server first = leader();
    broken = first;
    assertThatThrownBy(() -> await(first.propose(5))).hasCauseInstanceOf(NotLeaderException.class);

    while (servers.stream().noneMatch(other -> other != first && sum(other) == 5)) {
      pause();
    }
    while (stopped.isEmpty()) { // whoever starts the process again has the group back
      pause();
    }
    assertThat(stopped).singleElement().asString().contains("restart the server");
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
    await(first.propose(5));
    try (ServerSocket next = new ServerSocket(second.address.port())) {
      next.setSoTimeout(1500); // who looks does so each second
      assertThatThrownBy(next::accept).isInstanceOf(SocketTimeoutException.class);
    }
  }
}
