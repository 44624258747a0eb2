package io.curvefs.client.meta;

import io.curvefs.client.lease.HeldLeases;
import io.curvefs.error.RefusedException;
import io.curvefs.id.GroupId;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.proto.KeepOpenReply;
import io.curvefs.proto.KeepOpenRequest;
import io.curvefs.proto.OpenInode;
import io.curvefs.proto.Target;
import io.curvefs.rpc.Deadline;
import io.curvefs.rpc.LeaderClient;
import io.curvefs.rpc.RpcMethod;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reports open files to the leader of each Raft group that the session has used. Each heartbeat
 * reports closes and files opened from the cache; a new leader receives a full report. Thread-safe,
 * except that {@link #report} must be called by one thread only.
 */
final class OpenReporter {
  private static final Logger log = LoggerFactory.getLogger(OpenReporter.class);

  /**
   * The timeout for all groups together, so that unresponsive groups cannot make the session's
   * lease expire.
   */
  private static final Duration TELL_MAX = Duration.ofSeconds(5);

  /** See {@code KeepOpenReply.lease}. */
  private static final int LEASE_TERM_SHIFT = 32;

  private final LeaderClient leaders;
  private final Routes routes;
  private final HeldOpens files;
  private final MetaRequests requests;
  private final HeldLeases leases;

  /** Groups that have or may have admitted the session. Their leaders wait for its report. */
  private final Set<GroupId> groups = ConcurrentHashMap.newKeySet();

  /** For each group, the leader that last received a full report. */
  private final Map<GroupId, Told> told = new ConcurrentHashMap<>();

  /**
   * Identifies an acknowledged full report.
   *
   * @param term the term of the leader that received it
   */
  private record Told(SessionId session, long term) {}

  OpenReporter(
      LeaderClient leaders,
      Routes routes,
      HeldOpens files,
      MetaRequests requests,
      HeldLeases leases) {
    this.leaders = leaders;
    this.routes = routes;
    this.files = files;
    this.requests = requests;
    this.leases = leases;
  }

  void used(GroupId group) {
    groups.add(group);
  }

  void report(SessionKeeper.ClientSession session) {
    Map<GroupId, List<OpenInode>> closed = byGroup(files.takeClosed());
    List<OpenInode> known = new ArrayList<>();
    List<OpenInode> held = files.tellHeld();
    try {
      report(session, closed, byGroup(held), known);
    } finally {
      files.told(known);
      files.closesTold();
    }
  }

  /**
   * Sends one report to each group.
   *
   * @param known receives the opens in {@code held} that their leaders acknowledged
   */
  private void report(
      SessionKeeper.ClientSession session,
      Map<GroupId, List<OpenInode>> closed,
      Map<GroupId, List<OpenInode>> held,
      List<OpenInode> known) {
    Deadline deadline = Deadline.in(TELL_MAX);
    Map<GroupId, CompletableFuture<KeepOpenReply>> asked = new HashMap<>();
    for (GroupId group : groups) {
      boolean silent = !closed.containsKey(group) && !held.containsKey(group);
      if (silent && leases.hasLease(group) && term(session, group) != 0) {
        continue; // lease polls already keep this leader informed
      }
      KeepOpenRequest.Builder request =
          request(session, group)
              .addAllOpened(held.getOrDefault(group, List.of()))
              .addAllClosed(closed.getOrDefault(group, List.of()));
      asked.put(group, ask(group, request, deadline));
    }
    asked.forEach(
        (group, answer) -> {
          try {
            KeepOpenReply reply = Answers.await(answer);
            if (reply.getSendWhole()) {
              Answers.await(tellWhole(session, group, reply.getTerm(), deadline));
            }
            known.addAll(held.getOrDefault(group, List.of()));
          } catch (RefusedException e) {
            files.closedUntold(closed.getOrDefault(group, List.of()));
            log.debug("cannot report open files to group {}: {}", group, e.getMessage());
          }
        });
  }

  /**
   * Sends a group's leader a full report of open files, which also confirms that this mount holds
   * no lease from an earlier leader.
   *
   * @param term the leader's term
   */
  CompletableFuture<KeepOpenReply> tellWhole(
      SessionKeeper.ClientSession session, GroupId group, long term, Deadline deadline) {
    leases.use(session.id);
    leases.letGo(group, term << LEASE_TERM_SHIFT);
    files.tellWhole();
    return ask(group, whole(session, group).setLeaseTermMin(term), deadline)
        .whenComplete(
            (reply, failure) -> {
              files.toldWhole();
              // a newer leader requests its own report
              if (reply != null && reply.getTerm() == term) {
                told.put(group, new Told(session.id, reply.getTerm()));
              }
            });
  }

  /**
   * Reports files opened from the cache to a group's leader.
   *
   * @param forgotten see {@code KeepOpenRequest.forgotten}
   */
  CompletableFuture<KeepOpenReply> tellHeld(
      SessionKeeper.ClientSession session, GroupId group, long forgotten, Deadline deadline) {
    List<OpenInode> held = byGroup(files.tellHeld()).getOrDefault(group, List.of());
    return ask(group, request(session, group).addAllOpened(held).setForgotten(forgotten), deadline)
        .whenComplete((reply, failure) -> files.told(failure == null ? held : List.of()));
  }

  /**
   * Reports all unreported opens and waits for the leaders to acknowledge them. May be called by
   * any thread.
   *
   * @throws RefusedException if a report fails
   */
  void tellHeld(SessionKeeper.ClientSession session, Deadline deadline) throws RefusedException {
    List<OpenInode> known = new ArrayList<>();
    List<OpenInode> held = files.tellHeld();
    try {
      for (Map.Entry<GroupId, List<OpenInode>> group : byGroup(held).entrySet()) {
        KeepOpenRequest.Builder request =
            KeepOpenRequest.newBuilder()
                .setTarget(target(session, group.getKey()))
                .addAllOpened(group.getValue());
        Answers.await(ask(group.getKey(), request, deadline));
        known.addAll(group.getValue());
      }
    } finally {
      files.told(known);
    }
  }

  private Map<GroupId, List<OpenInode>> byGroup(List<OpenInode> inodes) {
    Map<GroupId, List<OpenInode>> byGroup = new HashMap<>();
    for (OpenInode inode : inodes) {
      GroupId group = routes.knownGroupOf(new InodeId(inode.getInode()));
      if (group != null) {
        byGroup.computeIfAbsent(group, g -> new ArrayList<>()).add(inode);
      }
    }
    return byGroup;
  }

  /** Returns an empty report request. */
  KeepOpenRequest.Builder request(SessionKeeper.ClientSession session, GroupId group) {
    return KeepOpenRequest.newBuilder()
        .setTarget(target(session, group))
        .setTerm(term(session, group));
  }

  /** Returns the term of the leader that has this session's full report, or 0 if none has. */
  private long term(SessionKeeper.ClientSession session, GroupId group) {
    Told last = told.get(group);
    return last != null && last.session.equals(session.id) ? last.term : 0;
  }

  private Target.Builder target(SessionKeeper.ClientSession session, GroupId group) {
    return routes.target(group, session.id.value());
  }

  private KeepOpenRequest.Builder whole(SessionKeeper.ClientSession session, GroupId group) {
    HeldOpens.Whole whole = files.whole();
    return request(session, group)
        .addAllOpened(byGroup(whole.opened()).getOrDefault(group, List.of()))
        .setWhole(true)
        .setUpTo(whole.upTo());
  }

  private CompletableFuture<KeepOpenReply> ask(
      GroupId group, KeepOpenRequest.Builder request, Deadline deadline) {
    return requests.send(
        MetaRequests.Kind.KEEP_OPEN,
        () ->
            leaders.call(
                group, RpcMethod.KEEP_OPEN, request.build(), KeepOpenReply.class, deadline));
  }
}
