package io.curvefs.metaserver.simulation;

import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.simulation.EntryHook.Step;
import io.curvefs.metaserver.simulation.SimulatedRaft.Uncommitted;
import io.curvefs.proto.LogEntry;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.simulation.SimulatedProcess;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * The consensus of one group: its members, elections and commits.
 *
 * <p>Invariant: only the leader of the latest term commits entries or passes read barriers, and
 * only while it reaches a majority. An election decides the fate of all earlier proposals.
 */
final class SimulatedGroup {
  private final SimulatedRaft raft;
  private final RaftGroupId id;
  private final Duration electionTimeout;
  private Duration nextCommitDelay = Duration.ZERO;

  /** The latest replica that each server has started. */
  private final Map<HostPort, SimulatedReplica<?>> replicas = new LinkedHashMap<>();

  private CommittedLog log;
  private List<HostPort> members = List.of();
  private long term;

  /** The latest term's leadership, even if it has ended. */
  private @Nullable Leadership latest;

  private long electionDueNanos;

  SimulatedGroup(SimulatedRaft raft, RaftGroupId id, Duration electionTimeout) {
    this.raft = raft;
    this.id = id;
    this.electionTimeout = electionTimeout;
    this.log = new CommittedLog(id, Checkpoint.EMPTY);
  }

  RaftGroupId id() {
    return id;
  }

  CommittedLog log() {
    return log;
  }

  /** Returns all that the group has applied, as a copy of its members' disks would have it. */
  RestoredGroup copy() {
    return new RestoredGroup(log.newest(), term, members);
  }

  List<HostPort> members() {
    return members;
  }

  Duration electionTimeout() {
    return electionTimeout;
  }

  /** Sets the first members and rows, unless another replica has done so. */
  void initialize(List<HostPort> firstMembers, Checkpoint base, long firstTerm) {
    if (members.isEmpty() && !firstMembers.isEmpty()) {
      members = List.copyOf(firstMembers);
      log = new CommittedLog(id, base);
      term = firstTerm;
      postponeElection();
    } else if (base.index() > 0) {
      checkSameStart(firstMembers, base);
    }
  }

  private void checkSameStart(List<HostPort> firstMembers, Checkpoint base) {
    if (base.index() != log.base().index() || base.rows().hash() != log.base().rows().hash()) {
      raft.fail("replicas of group %s start with different rows".formatted(id));
    }
    if (latest == null && !Set.copyOf(firstMembers).equals(Set.copyOf(members))) {
      raft.fail("replicas of group %s start with different members".formatted(id));
    }
  }

  void add(SimulatedReplica<?> replica) {
    replicas.put(replica.name(), replica);
    if (lacksFirstRows(replica) && members.contains(replica.name())) {
      raft.count("raft.empty-member");
      long empty = replicas.values().stream().filter(this::lacksFirstRows).count();
      if (latest == null && empty > members.size() / 2) {
        raft.fail("a majority of group %s starts without its first rows".formatted(id));
      }
    }
    if (members.equals(List.of(replica.name()))) {
      elect(replica, Uncommitted.RANDOM); // a sole member does not wait for the timeout
    }
  }

  private boolean lacksFirstRows(SimulatedReplica<?> replica) {
    return replica.isEmpty() && log.base().index() > 0;
  }

  List<HostPort> liveReplicas() {
    return replicas.values().stream()
        .filter(SimulatedReplica::isAlive)
        .map(SimulatedReplica::name)
        .toList();
  }

  void runHooks(Step step, LogEntry entry, SimulatedProcess leader) {
    raft.runHooks(step, id, entry, leader);
  }

  /** Returns the latest term's leadership, unless its leader has stopped or stepped down. */
  @Nullable Leadership leadership() {
    return latest != null && latest.replica.isAlive() && latest.replica.leadership() == latest
        ? latest
        : null;
  }

  /** Returns whether a majority would confirm this leader now. */
  boolean isConfirmed(Leadership leadership) {
    return leadership == leadership() && reachesMajority(leadership.replica, members);
  }

  boolean reaches(SimulatedReplica<?> from, HostPort name) {
    SimulatedReplica<?> to = replicas.get(name);
    return to != null
        && from.isRunning()
        && to.isRunning()
        && (from == to || raft.isConnected(from.process(), to.process()));
  }

  private boolean reachesMajority(SimulatedReplica<?> from, List<HostPort> voters) {
    int reached = 0;
    for (HostPort voter : voters) {
      reached += reaches(from, voter) ? 1 : 0;
    }
    return reached > voters.size() / 2;
  }

  /** Does the work of Raft's heartbeats and timers. */
  void tick() {
    Leadership leadership = leadership();
    if (leadership != null && isConfirmed(leadership)) {
      leadership.confirmedNanos = raft.nanoTime();
      postponeElection();
      replicate(leadership);
      scheduleCommit(leadership);
    } else if (raft.nanoTime() >= electionDueNanos) {
      electAny(Uncommitted.RANDOM);
    }
    for (SimulatedReplica<?> replica : replicas.values()) {
      if (replica.isRunning()) {
        replica.checkTimeout();
      }
    }
  }

  private void postponeElection() {
    long timeout = electionTimeout.toNanos();
    electionDueNanos = raft.nanoTime() + timeout + raft.random().nextLong(timeout / 2);
  }

  /** Elects a member that reaches a majority, if possible not the current leader. */
  boolean electAny(Uncommitted fate) {
    List<SimulatedReplica<?>> candidates = new ArrayList<>(replicas.values());
    candidates.removeIf(replica -> !canLead(replica));
    Leadership current = leadership();
    if (current != null && candidates.size() > 1) {
      candidates.remove(current.replica);
    }
    if (candidates.isEmpty()) {
      postponeElection();
      return false;
    }
    elect(candidates.get(raft.random().nextInt(candidates.size())), fate);
    return true;
  }

  /** Elects a replica now if the group has never had a leader. */
  void campaign(SimulatedReplica<?> replica) {
    if (latest == null && canLead(replica)) {
      elect(replica, Uncommitted.RANDOM);
    }
  }

  private boolean canLead(SimulatedReplica<?> replica) {
    return members.contains(replica.name())
        && !lacksFirstRows(replica)
        && reachesMajority(replica, members);
  }

  /** Returns whether the leader has handed over to the member. */
  boolean transfer(Leadership leadership, HostPort member) {
    SimulatedReplica<?> successor = replicas.get(member);
    if (successor == null
        || !isConfirmed(leadership)
        || !reaches(leadership.replica, member)
        || !canLead(successor)) {
      return false;
    }
    elect(successor, Uncommitted.COMMITTED);
    replicate(Objects.requireNonNull(latest));
    return true;
  }

  /** The previous leader learns of the election only when the new one next reaches it. */
  private void elect(SimulatedReplica<?> winner, Uncommitted fate) {
    if (latest != null) {
      int count = latest.uncommitted.size();
      int kept =
          switch (fate) {
            case LOST -> 0;
            case COMMITTED -> count;
            case RANDOM -> raft.random().nextInt(count + 1);
          };
      for (Proposal proposal : latest.uncommitted.subList(0, kept)) {
        if (!tryAppend(winner, proposal)) {
          break;
        }
      }
    }
    log.append(null);
    latest = new Leadership(winner, ++term, raft.nanoTime());
    postponeElection();
    raft.recordElection(id, winner.process(), term);
    winner.lead(latest);
  }

  /** Commits one entry, unless it is a change to members that this leader could not lead. */
  private boolean tryAppend(SimulatedReplica<?> leader, Proposal proposal) {
    if (proposal instanceof Proposal.Command command) {
      log.append(command.entry());
    } else if (proposal instanceof Proposal.Membership change) {
      if (!change.members().contains(leader.name()) || !reachesMajority(leader, change.members())) {
        return false;
      }
      log.append(null);
      members = change.members();
    }
    return true;
  }

  void delayNextCommit(Duration delay) {
    nextCommitDelay = delay;
  }

  /** Commits the leader's entries after the time that a majority needs to store them. */
  void scheduleCommit(Leadership leadership) {
    if (!leadership.isCommitScheduled && !leadership.uncommitted.isEmpty()) {
      leadership.isCommitScheduled = true;
      leadership
          .replica
          .process()
          .after(raft.roundTrip().plus(nextCommitDelay))
          .execute(() -> commit(leadership));
      nextCommitDelay = Duration.ZERO;
    }
  }

  private void commit(Leadership leadership) {
    leadership.isCommitScheduled = false;
    SimulatedReplica<?> leader = leadership.replica;
    while (leadership.reportedCount < leadership.uncommitted.size()) {
      if (leadership.uncommitted.get(leadership.reportedCount++) instanceof Proposal.Command next) {
        runHooks(Step.APPENDED, next.entry(), leader.process());
      }
    }
    List<LogEntry> committed = new ArrayList<>();
    while (!leadership.uncommitted.isEmpty()
        && isConfirmed(leadership)
        && tryAppend(leader, leadership.uncommitted.get(0))) {
      Proposal proposal = leadership.uncommitted.remove(0);
      leadership.reportedCount--;
      leader.committed(log.lastIndex(), proposal);
      if (proposal instanceof Proposal.Command command) {
        committed.add(command.entry());
      }
    }
    if (leadership == leadership()) {
      leader.learnCommitIndex();
    }
    committed.forEach(entry -> runHooks(Step.COMMITTED, entry, leader.process()));
    if (!committed.isEmpty() && raft.random().nextInt(4) == 0) {
      replicate(leadership); // otherwise followers learn of the commit with the next heartbeat
    }
  }

  /** Tells the members that the latest leader reaches about its term and its commits. */
  void replicate(Leadership leadership) {
    if (leadership != leadership()) {
      return;
    }
    for (SimulatedReplica<?> replica : replicas.values()) {
      if (replica != leadership.replica
          && members.contains(replica.name())
          && reaches(leadership.replica, replica.name())) {
        replica.follow(leadership);
      }
    }
  }

  /** Returns whether every running member has applied all committed entries. */
  boolean isCaughtUp() {
    return replicas.values().stream()
        .filter(replica -> replica.isAlive() && members.contains(replica.name()))
        .allMatch(replica -> replica.position().appliedIndex() == log.lastIndex());
  }
}
