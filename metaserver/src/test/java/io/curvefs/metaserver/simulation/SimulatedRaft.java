package io.curvefs.metaserver.simulation;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.raft.RaftHost;
import io.curvefs.metaserver.raft.RaftSettings;
import io.curvefs.metaserver.simulation.EntryHook.Step;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.proto.LogEntry;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.simulation.SimulatedNetwork;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.runtime.simulation.Simulation;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.random.RandomGenerator;

/**
 * The replicated logs of all groups of one simulated cluster, and the faults that they offer. It
 * follows the partitions of the network, and the suspension and death of processes.
 *
 * <p>The simulation fails if an entry cannot be applied, if two replicas have different rows at the
 * same index, or if empty replicas could elect each other in a group that starts with rows.
 */
public final class SimulatedRaft {
  private static final Duration HEARTBEAT = Duration.ofMillis(250);

  /** The entry of a replica's directory that stands for the snapshot of a derived group. */
  private static final String DERIVED = "derived";

  /** What an election does with the entries that the previous leader had not committed. */
  public enum Uncommitted {
    LOST,
    COMMITTED,
    /** The seed chooses a prefix that is committed. */
    RANDOM
  }

  private final Simulation simulation;
  private final SimulatedNetwork network;
  private final Map<RaftGroupId, SimulatedGroup> groups =
      new TreeMap<>(Comparator.comparingInt(RaftGroupId::value));
  private final Map<Path, ReplicaDisk> disks = new HashMap<>();
  private final Map<Path, RestoredGroup> derived = new HashMap<>();
  private final List<EntryHook> hooks = new CopyOnWriteArrayList<>();
  private DeriveHook deriveHook = server -> {};
  private double slowChance;

  public SimulatedRaft(Simulation simulation, SimulatedNetwork network) {
    this.simulation = simulation;
    this.network = network;
    simulation.driver().after(HEARTBEAT).execute(this::tick);
  }

  private void tick() {
    groups.values().forEach(SimulatedGroup::tick);
    simulation.driver().after(HEARTBEAT).execute(this::tick);
  }

  /** Returns the factory for the environment of the server that runs in a process. */
  public RaftHost.Factory hosts(SimulatedProcess process) {
    return config -> new SimulatedRaftHost(this, process, config, disks);
  }

  /** Returns the groups that some server has started, in ascending order, also retired ones. */
  public List<RaftGroupId> groups() {
    return List.copyOf(groups.keySet());
  }

  /** Returns the Raft names of a group's members. */
  public List<HostPort> members(RaftGroupId group) {
    return existing(group).members();
  }

  /** Returns the Raft names of the servers that have a group's replica open. */
  public List<HostPort> replicas(RaftGroupId group) {
    return groups.containsKey(group) ? existing(group).liveReplicas() : List.of();
  }

  /** Returns the leader of the latest term, unless it has stopped or stepped down. */
  public Optional<SimulatedProcess> leader(RaftGroupId group) {
    return Optional.ofNullable(groups.get(group))
        .map(SimulatedGroup::leadership)
        .map(leadership -> leadership.replica.process());
  }

  /** Returns an immutable copy of the rows of the replica that has applied the most entries. */
  public RowView rows(RaftGroupId group) {
    return existing(group).log().newest().rows();
  }

  /** Returns whether every live member of every group has applied all committed entries. */
  public boolean isCaughtUp() {
    return groups.values().stream().allMatch(SimulatedGroup::isCaughtUp);
  }

  /**
   * Holds an election now, which another member wins if one reaches a majority. The old leader
   * believes that it leads until the new one reaches it, or for an election timeout.
   *
   * @return false if no member reaches a majority
   */
  @CanIgnoreReturnValue
  public boolean depose(RaftGroupId group, Uncommitted fate) {
    return existing(group).electAny(fate);
  }

  /** Sets the probability that a commit, a barrier or a follower is slow, or a transfer fails. */
  public void setSlowChance(double probability) {
    slowChance = probability;
  }

  public void delayNextCommit(RaftGroupId group, Duration delay) {
    existing(group).delayNextCommit(delay);
  }

  public void addHook(EntryHook hook) {
    hooks.add(hook);
  }

  public void removeHook(EntryHook hook) {
    hooks.remove(hook);
  }

  public void setDeriveHook(DeriveHook hook) {
    deriveHook = hook;
  }

  private SimulatedGroup existing(RaftGroupId id) {
    return Objects.requireNonNull(groups.get(id), () -> "no server has started group " + id);
  }

  SimulatedGroup group(RaftGroupId id, RaftSettings settings) {
    return groups.computeIfAbsent(
        id, absent -> new SimulatedGroup(this, id, Duration.ofMillis(settings.electionMillis())));
  }

  /** Creates the directory of a replica that starts with the given rows. */
  void addDerived(SimulatedProcess server, Path directory, RestoredGroup rows) throws IOException {
    deriveHook.during(server);
    Files.createDirectories(directory.resolve(DERIVED));
    derived.put(directory, rows);
    simulation.trace(() -> "derived group " + directory.getFileName());
    deriveHook.during(server);
  }

  /** The state of all groups at one moment. */
  public static final class Copy {
    private final Map<RaftGroupId, RestoredGroup> groups = new HashMap<>();
  }

  public Copy copy() {
    Copy copy = new Copy();
    groups.forEach((id, group) -> copy.groups.put(id, group.copy()));
    return copy;
  }

  /** Makes the replicas in a new data directory start from a copy. */
  public void putBack(Copy copy, Path dataDirectory) throws IOException {
    for (Map.Entry<RaftGroupId, RestoredGroup> group : copy.groups.entrySet()) {
      Path directory = dataDirectory.resolve("groups/" + group.getKey());
      Files.createDirectories(directory.resolve(DERIVED));
      derived.put(directory, group.getValue());
    }
  }

  /** Returns the rows with which a new replica starts, unless it starts empty. */
  Optional<RestoredGroup> firstRows(SimulatedProcess server, Path directory) throws IOException {
    if (Files.exists(directory.resolve(DERIVED))) {
      return Optional.of(derived.get(directory));
    }
    // InitialSnapshotWriter also derives the first term after a restore from the time.
    long seconds = server.now().getSeconds();
    return RestoredGroup.read(directory)
        .map(group -> new RestoredGroup(group.rows(), group.term() + seconds, group.members()));
  }

  /** Reports a violation, which the server's code cannot catch. */
  void fail(String violation) {
    simulation.fail(violation);
  }

  void count(String name) {
    simulation.count(name);
  }

  void runHooks(Step step, RaftGroupId group, LogEntry entry, SimulatedProcess leader) {
    if (step == Step.COMMITTED) {
      simulation.hash(entry.getSerializedSize());
      simulation.trace(() -> "group " + group + " commits " + entry.getBodyCase());
    }
    hooks.forEach(hook -> hook.after(step, group, entry, leader));
  }

  void recordElection(RaftGroupId group, SimulatedProcess winner, long term) {
    simulation.count("raft.elections");
    simulation.trace(() -> "group %s elects %s in term %s".formatted(group, winner, term));
  }

  boolean isConnected(SimulatedProcess one, SimulatedProcess other) {
    return network.canReach(one.name(), other.name()) && network.canReach(other.name(), one.name());
  }

  long nanoTime() {
    return simulation.nanos();
  }

  RandomGenerator random() {
    return simulation.random();
  }

  boolean isSlow() {
    return simulation.chance(slowChance);
  }

  /** Returns the time that a leader needs to hear from a majority. */
  Duration roundTrip() {
    return simulation.between(Duration.ofNanos(200_000), Duration.ofMillis(isSlow() ? 1500 : 4));
  }

  /** Returns the time until a leader applies a committed entry. */
  Duration leaderDelay() {
    return simulation.between(Duration.ofNanos(10_000), Duration.ofMillis(isSlow() ? 500 : 1));
  }

  /** Returns the time until a follower applies a committed entry. */
  Duration followerDelay() {
    return simulation.between(Duration.ofMillis(1), Duration.ofMillis(isSlow() ? 5000 : 100));
  }
}
