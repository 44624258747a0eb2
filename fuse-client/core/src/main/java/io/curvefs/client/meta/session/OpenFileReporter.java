package io.curvefs.client.meta.session;

import io.curvefs.client.meta.lease.KernelNameTracker;
import io.curvefs.client.meta.lease.MetadataReadLeaseTracker;
import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.state.StateRecord;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.SessionId;
import io.curvefs.proto.KeepOpenReply;
import io.curvefs.proto.KeepOpenRequest;
import io.curvefs.proto.NoticeAcknowledgement;
import io.curvefs.proto.OpenInode;
import io.curvefs.proto.Target;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.RpcMethod;
import io.curvefs.runtime.time.Scheduler;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reports open files to the leader of each Raft group that the session has used. Each heartbeat
 * reports closes and files opened from the cache; a new leader receives a full report. Thread-safe.
 */
final class OpenFileReporter {
  private static final Logger log = LoggerFactory.getLogger(OpenFileReporter.class);

  /**
   * The timeout for all groups together, so that unresponsive groups cannot hold up the next report
   * or a change of settings.
   */
  private static final Duration REPORT_TIMEOUT = Duration.ofSeconds(5);

  /** See {@code KeepOpenReply.lease}. */
  private static final int LEASE_TERM_SHIFT = 32;

  private final Scheduler scheduler;
  private final Semaphore reporting;
  private final LeaderClient leaders;
  private final MountRoutingTable routes;
  private final OpenFileTracker files;
  private final MetaRequestMetrics requests;
  private final MetadataReadLeaseTracker leases;
  private final KernelNameTracker kernelNames;

  /** Groups that have or may have admitted the session. Their leaders wait for its report. */
  private final Set<RaftGroupId> groups = ConcurrentHashMap.newKeySet();

  private final MountState state;
  private final boolean watches;

  /** The records of {@link #groups} and of the groups that earlier workers have used. */
  private final Map<RaftGroupId, StateRecord> savedGroups = new ConcurrentHashMap<>();

  /** For each group, the leader that last received a full report. */
  private final Map<RaftGroupId, AcknowledgedReport> fullReports = new ConcurrentHashMap<>();

  /**
   * Identifies an acknowledged full report.
   *
   * @param term the term of the leader that received it
   */
  private record AcknowledgedReport(SessionId session, long term) {}

  OpenFileReporter(
      LeaderClient leaders,
      MountRoutingTable routes,
      OpenFileTracker files,
      MetaRequestMetrics requests,
      MetadataReadLeaseTracker leases,
      KernelNameTracker kernelNames,
      boolean watches,
      MountState state) {
    this.watches = watches;
    this.state = state;
    for (StateRecord group : state.inherited(RecordKind.USED_GROUP)) {
      savedGroups.put(new RaftGroupId((int) group.get(0)), group);
    }
    this.scheduler = leaders.scheduler();
    this.reporting = scheduler.newSemaphore(1, false);
    this.leaders = leaders;
    this.routes = routes;
    this.files = files;
    this.requests = requests;
    this.leases = leases;
    this.kernelNames = kernelNames;
  }

  /** Whether this mount gets notices of other mounts' changes to its open files. */
  boolean watches() {
    return watches;
  }

  void markUsed(RaftGroupId group) {
    savedGroups.computeIfAbsent(group, absent -> state.add(RecordKind.USED_GROUP, group.value()));
    groups.add(group);
  }

  /** Returns the groups that this or an earlier worker has used. */
  List<RaftGroupId> groupsEverUsed() {
    return List.copyOf(savedGroups.keySet());
  }

  /** Returns the groups that this worker has used. */
  List<RaftGroupId> groupsInUse() {
    return List.copyOf(groups);
  }

  /** Reports one at a time, so that closes taken by an earlier call are also done on return. */
  void report(SessionKeeper.ClientSession session) {
    reporting.acquireUninterruptibly(); // the holder's requests have a timeout
    try {
      reportChanges(session);
    } finally {
      reporting.release();
    }
  }

  private void reportChanges(SessionKeeper.ClientSession session) {
    Map<RaftGroupId, List<OpenInode>> closed = byGroup(files.takeClosed());
    List<OpenInode> acknowledged = new ArrayList<>();
    List<OpenInode> held = files.beginOpenReport();
    try {
      report(session, closed, byGroup(held), acknowledged);
    } finally {
      files.endOpenReport(acknowledged);
      files.endCloseReport();
    }
  }

  /**
   * Sends one report to each group.
   *
   * @param acknowledged receives the opens in {@code held} that their leaders acknowledged
   */
  private void report(
      SessionKeeper.ClientSession session,
      Map<RaftGroupId, List<OpenInode>> closed,
      Map<RaftGroupId, List<OpenInode>> held,
      List<OpenInode> acknowledged) {
    Deadline deadline = Deadline.in(scheduler, REPORT_TIMEOUT);
    Map<RaftGroupId, CompletableFuture<KeepOpenReply>> responses = new HashMap<>();
    for (RaftGroupId group : groups) {
      if (!routes.has(group)) {
        continue; // its successors get a full report, which has no earlier close to undo
      }
      boolean nothingToReport = !closed.containsKey(group) && !held.containsKey(group);
      if (nothingToReport && leases.hasLease(group) && term(session, group) != 0) {
        continue; // lease polls already keep this leader informed
      }
      KeepOpenRequest.Builder request =
          request(session, group)
              .addAllOpened(held.getOrDefault(group, List.of()))
              .addAllClosed(closed.getOrDefault(group, List.of()));
      responses.put(group, send(group, request, deadline));
    }
    responses.forEach(
        (group, answer) -> {
          try {
            KeepOpenReply reply = RpcFutures.await(scheduler, answer);
            if (reply.getSendFullList()) {
              RpcFutures.await(
                  scheduler, sendFullReport(session, group, reply.getTerm(), deadline));
            }
            acknowledged.addAll(held.getOrDefault(group, List.of()));
          } catch (ErrorCodeException e) {
            files.requeueCloses(closed.getOrDefault(group, List.of()));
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
  CompletableFuture<KeepOpenReply> sendFullReport(
      SessionKeeper.ClientSession session, RaftGroupId group, long term, Deadline deadline) {
    leases.useSession(session.id);
    leases.release(group, term << LEASE_TERM_SHIFT);
    files.beginFullReport();
    return send(
            group,
            fullReport(session, group)
                .setLeaseTermMin(term)
                .setKernelNamesMillis(kernelNames.millisLeft())
                .setRemovedNamesMillis(kernelNames.millisLeftOfRemoved()),
            deadline)
        .whenComplete(
            (reply, failure) -> {
              files.endFullReport();
              // a newer leader requests its own report
              if (reply != null && reply.getTerm() == term) {
                fullReports.put(group, new AcknowledgedReport(session.id, reply.getTerm()));
              }
            });
  }

  /**
   * Reports files opened from the cache to a group's leader.
   *
   * @param recall see {@link #acknowledgement}
   */
  CompletableFuture<KeepOpenReply> reportLocalOpens(
      SessionKeeper.ClientSession session,
      RaftGroupId group,
      KeepOpenReply recall,
      Deadline deadline) {
    List<OpenInode> held = byGroup(files.beginOpenReport()).getOrDefault(group, List.of());
    return send(group, acknowledgement(session, group, recall).addAllOpened(held), deadline)
        .whenComplete((reply, failure) -> files.endOpenReport(failure == null ? held : List.of()));
  }

  /**
   * Reports all unreported opens and waits for the leaders to acknowledge them. May be called by
   * any thread.
   *
   * @throws ErrorCodeException if a report fails
   */
  void reportLocalOpens(SessionKeeper.ClientSession session, Deadline deadline)
      throws ErrorCodeException {
    var unused = routes.retryAfterSplit(() -> tryReportLocalOpens(session, deadline));
  }

  private List<OpenInode> tryReportLocalOpens(
      SessionKeeper.ClientSession session, Deadline deadline) throws ErrorCodeException {
    List<OpenInode> acknowledged = new ArrayList<>();
    List<OpenInode> held = files.beginOpenReport();
    try {
      for (Map.Entry<RaftGroupId, List<OpenInode>> group : byGroup(held).entrySet()) {
        KeepOpenRequest.Builder request =
            KeepOpenRequest.newBuilder()
                .setTarget(target(session, group.getKey()))
                .addAllOpened(group.getValue());
        RpcFutures.await(scheduler, send(group.getKey(), request, deadline));
        acknowledged.addAll(group.getValue());
      }
      return acknowledged;
    } finally {
      files.endOpenReport(acknowledged);
    }
  }

  private Map<RaftGroupId, List<OpenInode>> byGroup(List<OpenInode> inodes) {
    Map<RaftGroupId, List<OpenInode>> byGroup = new HashMap<>();
    for (OpenInode inode : inodes) {
      RaftGroupId group = routes.knownGroupOf(new InodeId(inode.getInode()));
      if (group != null) {
        byGroup.computeIfAbsent(group, g -> new ArrayList<>()).add(inode);
      }
    }
    return byGroup;
  }

  /**
   * Returns a request that acknowledges the recalls in a response, whose leases must have ended,
   * and reports those of their inodes that the kernel may still reach by a cached name.
   */
  KeepOpenRequest.Builder acknowledgement(
      SessionKeeper.ClientSession session, RaftGroupId group, KeepOpenReply recall) {
    KeepOpenRequest.Builder request =
        request(session, group)
            .setAcknowledgedRecall(recall.getRecallNumber())
            .setReceivedNotices(recall.getNoticeNumber());
    for (long inode : recall.getRecalledList()) {
      int millis = kernelNames.millisLeft(new InodeId(inode));
      if (millis > 0) {
        request
            .addKernelNames(inode)
            .setKernelNamesMillis(Math.max(millis, request.getKernelNamesMillis()));
      }
    }
    return request;
  }

  CompletableFuture<KeepOpenReply> acknowledge(
      SessionKeeper.ClientSession session,
      RaftGroupId group,
      List<NoticeAcknowledgement> notices,
      Deadline deadline) {
    return send(group, request(session, group).addAllAcknowledgedNotices(notices), deadline);
  }

  /** Tells the tracker of pinned names what a response says about other hosts' changes. */
  void onRecall(KeepOpenReply recall) {
    recall.getLosingNameList().forEach(inode -> kernelNames.onRemoteRemoval(new InodeId(inode)));
    if (recall.getHasDelayed()) {
      kernelNames.pausePrivate();
    }
  }

  /** Returns an empty report request. */
  private KeepOpenRequest.Builder request(SessionKeeper.ClientSession session, RaftGroupId group) {
    return KeepOpenRequest.newBuilder()
        .setTarget(target(session, group))
        .setTerm(term(session, group));
  }

  /** Returns the term of the leader that has this session's full report, or 0 if none has. */
  private long term(SessionKeeper.ClientSession session, RaftGroupId group) {
    AcknowledgedReport last = fullReports.get(group);
    return last != null && last.session.equals(session.id) ? last.term : 0;
  }

  private Target.Builder target(SessionKeeper.ClientSession session, RaftGroupId group) {
    return routes.target(group, session.id.value());
  }

  private KeepOpenRequest.Builder fullReport(
      SessionKeeper.ClientSession session, RaftGroupId group) {
    OpenFileTracker.FullReport whole = files.fullReport();
    return request(session, group)
        .addAllOpened(byGroup(whole.opened()).getOrDefault(group, List.of()))
        .setFullList(true)
        .setWatches(watches)
        .setPreviousSession(session.previous)
        .setUpTo(whole.upTo());
  }

  private CompletableFuture<KeepOpenReply> send(
      RaftGroupId group, KeepOpenRequest.Builder request, Deadline deadline) {
    return requests.send(
        MetaRequestMetrics.OperationLabel.KEEP_OPEN,
        () ->
            leaders.call(
                group, RpcMethod.KEEP_OPEN, request.build(), KeepOpenReply.class, deadline));
  }
}
