package io.curvefs.metaserver.testing;

import io.curvefs.id.RaftGroupId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.group.BlockDiscardDispatcher;
import io.curvefs.metaserver.group.CommittedTransactions;
import io.curvefs.metaserver.group.ForegroundLoad;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.group.RecentClones;
import io.curvefs.metaserver.raft.RaftGroupReplica;
import io.curvefs.metaserver.raft.RaftHost;
import io.curvefs.metaserver.raft.RaftSettings;
import io.curvefs.metaserver.session.LeasePeriods;
import io.curvefs.metaserver.state.DataGroupStateMachine;
import io.curvefs.metaserver.store.LogEntryApplier;
import io.curvefs.metaserver.store.SharedRocksDbMemory;
import io.curvefs.metaserver.transaction.ParticipantRequestHandler;
import io.curvefs.proto.CreatePartition;
import io.curvefs.proto.Discard;
import io.curvefs.proto.Effect;
import io.curvefs.proto.ExpireSession;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Mutation;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.ParticipateRequest;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.testing.FreePorts;
import io.curvefs.runtime.time.ClockJumpFilter;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.runtime.time.WallClock;
import io.curvefs.slice.FormatVersion;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.UnaryOperator;

/**
 * A raft group with one member, and a data group in it that leads: raft, log and store are real.
 */
public final class LocalGroup implements AutoCloseable {
  public static final int FILE_SYSTEM = 1;
  private static final RaftSettings SETTINGS = new RaftSettings(200, 3600, 0, 5_000);
  private static final int SECONDS_MAX = 20;

  private final RaftGroupId id;
  private final Path directory;
  private final SharedRocksDbMemory resources = new SharedRocksDbMemory(16 << 20, 16 << 20);
  private final HostPort address;
  private final RaftHost host;
  private final ForegroundLoad foreground = new ForegroundLoad(() -> 0);
  private MetadataRaftGroup group;
  private UnaryOperator<RaftGroupReplica<Outcome>> decorator = UnaryOperator.identity();

  public volatile int formatVersion = FormatVersion.CURRENT;

  public LocalGroup(Path directory) throws Exception {
    this(directory, new RaftGroupId(1));
  }

  public LocalGroup(Path directory, RaftGroupId id) throws Exception {
    this.id = id;
    this.directory = directory;
    this.address = new HostPort("127.0.0.1", FreePorts.one());
    host =
        RaftHosts.start(
            address, "test", directory.resolve("logs"), resources, SETTINGS, message -> {});
    start();
    apply(
        LogEntry.newBuilder()
            .setCreatePartition(
                CreatePartition.newBuilder().setFileSystem(FILE_SYSTEM).setPartition(0)));
  }

  private void start() throws Exception {
    RecentClones clones = new RecentClones();
    group =
        new MetadataRaftGroup(
            decorator.apply(
                startGroup(
                    id, host, address, directory, clones.recording(new DataGroupStateMachine()))),
            LeasePeriods.DEFAULT,
            session -> false,
            fileSystem -> false,
            () -> formatVersion,
            foreground,
            new CommittedTransactions(),
            clones,
            Scheduler.SYSTEM,
            new ClockJumpFilter(WallClock.SYSTEM, System::nanoTime));
    while (group.leadership() == null) {
      if (Thread.interrupted()) {
        throw new AssertionError("the group has no leader in time");
      }
      LockSupport.parkNanos(100_000);
    }
  }

  /** Starts a group with this server as its only member. */
  public static <O> RaftGroupReplica<O> startGroup(
      RaftHost host, HostPort address, Path directory, LogEntryApplier<O> replica)
      throws Exception {
    return startGroup(new RaftGroupId(1), host, address, directory, replica);
  }

  private static <O> RaftGroupReplica<O> startGroup(
      RaftGroupId id, RaftHost host, HostPort address, Path directory, LogEntryApplier<O> replica)
      throws Exception {
    return host.startGroup(id, directory, List.of(address), replica, kind -> {}, problem -> {});
  }

  public MetadataRaftGroup group() {
    return group;
  }

  public LeaderState leadership() {
    LeaderState leadership = group.leadership();
    if (leadership == null) {
      throw new AssertionError("the only member does not lead");
    }
    return leadership;
  }

  /** Ends the term and begins another, by a restart. */
  public void restart() throws Exception {
    group.raft().close();
    start();
  }

  /** Restarts the group with a decorated replica. */
  public void restart(UnaryOperator<RaftGroupReplica<Outcome>> with) throws Exception {
    decorator = with;
    restart();
  }

  public Outcome apply(LogEntry.Builder entry) throws Exception {
    return group
        .propose(leadership(), entry.setTime(WallClock.SYSTEM.now()).build())
        .get(SECONDS_MAX, TimeUnit.SECONDS);
  }

  /** Applies effects as the server's own work, as they are. */
  public Outcome apply(Effect.Builder... effects) throws Exception {
    Mutation.Builder mutation = Mutation.newBuilder().setFileSystem(FILE_SYSTEM);
    for (Effect.Builder effect : effects) {
      mutation.addEffects(effect);
    }
    return apply(LogEntry.newBuilder().setMutation(mutation));
  }

  /** Tells the group, as the coordinator does, that a session is over. */
  public void expire(int session) throws Exception {
    ParticipantRequestHandler.handle(
            group,
            ParticipateRequest.newBuilder()
                .setTime(WallClock.SYSTEM.now())
                .setExpireSession(ExpireSession.newBuilder().setSession(session))
                .build(),
            Runnable::run)
        .get(SECONDS_MAX, TimeUnit.SECONDS);
  }

  /** Does at once what a mount does with blocks that have rested. */
  public void discardRested() {
    BlockDiscardDispatcher offers = leadership().discards();
    SessionId mount = new SessionId(1);
    offers.done(
        mount,
        offers.handOut(FILE_SYSTEM, mount, Integer.MAX_VALUE).stream()
            .map(Discard::getKey)
            .toList());
  }

  @Override
  public void close() {
    group.raft().close();
    host.close();
    resources.close();
  }
}
