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
 * Tells the leader of each group that the session has used what it holds open: closes with every
 * beat, and what is held without having asked; everything to a leader that is new. Thread-safe, but
 * for {@link #report}, which is for one thread.
 */
final class OpenReporter {
  private static final Logger log = LoggerFactory.getLogger(OpenReporter.class);

  /** For all groups together: the lease must not run out over groups that are silent. */
  private static final Duration TELL_MAX = Duration.ofSeconds(5);

  /** See {@code KeepOpenReply.lease}. */
  private static final int LEASE_TERM_SHIFT = 32;

  private final LeaderClient leaders;
  private final Routes routes;
  private final HeldOpens files;
  private final MetaRequests requests;
  private final HeldLeases leases;

  /** Groups in which the session is or may be admitted: their leaders wait for our word. */
  private final Set<GroupId> groups = ConcurrentHashMap.newKeySet();

  /** By group, who knows all we hold open. */
  private final Map<GroupId, Told> told = new ConcurrentHashMap<>();

  /**
   * @param term of the leader that was told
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
   * @param known takes those of {@code held} that their leaders know now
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
        continue; // its leader hears of this mount all the time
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
   * Tells a group's leader of all that is held open, and that this mount has no lease of an earlier
   * one.
   *
   * @param term of the leader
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
              if (reply != null && reply.getTerm() == term) { // a newer leader asks for it again
                told.put(group, new Told(session.id, reply.getTerm()));
              }
            });
  }

  /**
   * Tells a group's leader of what is held open without having asked.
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
   * Returns when the leaders know of all that is held open; any thread.
   *
   * @throws RefusedException when a leader could not be told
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

  /** One that tells nothing yet. */
  KeepOpenRequest.Builder request(SessionKeeper.ClientSession session, GroupId group) {
    return KeepOpenRequest.newBuilder()
        .setTarget(target(session, group))
        .setTerm(term(session, group));
  }

  /** The term of the leader that knows all we hold open in this session; 0: none does. */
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
