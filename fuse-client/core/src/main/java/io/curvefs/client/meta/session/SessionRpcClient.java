package io.curvefs.client.meta.session;

import io.curvefs.client.state.MountState;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.SessionId;
import io.curvefs.proto.CloseSessionRequest;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.GetRouting;
import io.curvefs.proto.HeartbeatRequest;
import io.curvefs.proto.HeldJournal;
import io.curvefs.proto.JobLoadReport;
import io.curvefs.proto.MountCacheReport;
import io.curvefs.proto.MountTroubles;
import io.curvefs.proto.MountWorker;
import io.curvefs.proto.OpenSessionRequest;
import io.curvefs.proto.Routing;
import io.curvefs.proto.Session;
import io.curvefs.proto.SiteReads;
import io.curvefs.runtime.metrics.BuildVersion;
import io.curvefs.runtime.rpc.ClusterIdTag;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.ProtocolVersion;
import io.curvefs.runtime.rpc.RpcMethod;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.slice.FormatVersion;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Builds and sends the coordinator requests of a mount's sessions, with what the mount reports
 * about itself. {@link SessionKeeper} decides when they are sent. Thread-safe.
 */
final class SessionRpcClient {
  private static final Logger log = LoggerFactory.getLogger(SessionRpcClient.class);

  private final Scheduler scheduler;
  private final LeaderClient leaders;
  private final ClusterClock clock;
  private final MountRoutingTable routes;
  private final MetaRequestMetrics requests;
  private final String fileSystem;
  private final Session description;
  private final MountState state;

  private volatile LongSupplier stagedBytes = () -> 0;
  private volatile Supplier<JobLoadReport> jobLoads = JobLoadReport::getDefaultInstance;
  private volatile @Nullable Supplier<MountCacheReport> caches;
  private volatile Supplier<MountTroubles> troubles = MountTroubles::getDefaultInstance;
  private final SiteReadReporter siteReads = new SiteReadReporter();
  private volatile @Nullable Supplier<HeldJournal> journal;
  private volatile boolean isJournalReported;

  SessionRpcClient(
      LeaderClient leaders,
      ClusterClock clock,
      MountRoutingTable routes,
      MetaRequestMetrics requests,
      String fileSystem,
      Session description,
      MountState state) {
    this.scheduler = leaders.scheduler();
    this.leaders = leaders;
    this.clock = clock;
    this.routes = routes;
    this.requests = requests;
    this.fileSystem = fileSystem;
    this.description =
        description.toBuilder().setVersion(BuildVersion.text()).setBucketOptions(true).build();
    this.state = state;
  }

  void reportJournalBytes(LongSupplier bytes) {
    stagedBytes = bytes;
  }

  void reportJournal(Supplier<HeldJournal> held) {
    journal = held;
  }

  HeldJournal journal() {
    Supplier<HeldJournal> held = journal;
    return held == null ? HeldJournal.getDefaultInstance() : held.get();
  }

  /** Whether the coordinator has acknowledged the journal of this worker. */
  boolean isJournalReported() {
    return isJournalReported;
  }

  Session description() {
    return description;
  }

  void reportJobLoads(Supplier<JobLoadReport> loads) {
    jobLoads = loads;
  }

  void reportCaches(Supplier<MountCacheReport> report) {
    caches = report;
  }

  void reportTroubles(Supplier<MountTroubles> report) {
    troubles = report;
  }

  void reportSiteReads(Supplier<SiteReads> counters) {
    siteReads.follow(counters);
  }

  /**
   * Fetches the current routing without applying it.
   *
   * @throws ErrorCodeException NO_SUCH_FILE_SYSTEM if the file system was deleted, even if another
   *     now has its name
   */
  Routing latestRouting(Deadline deadline) throws ErrorCodeException {
    Routing latest =
        callCoordinator(
                CoordinateRequest.newBuilder()
                    .setGetRouting(
                        GetRouting.newBuilder()
                            .setFileSystem(fileSystem)
                            .setSite(description.getSite())),
                deadline)
            .getRouting();
    ProtocolVersion.requireSupported(latest);
    if (latest.getFormatVersion() < FormatVersion.PREVIOUS) {
      throw new ErrorCodeException(
          ErrorCode.WRONG_STATE,
          "the cluster has format version %d, and this release needs version %d: upgrade the metaservers first"
              .formatted(latest.getFormatVersion(), FormatVersion.PREVIOUS));
    }
    String uuid = routes.fileSystem().getUuid();
    if (!uuid.isEmpty() && !uuid.equals(latest.getFileSystem().getUuid())) {
      throw new ErrorCodeException(
          ErrorCode.NO_SUCH_FILE_SYSTEM,
          "file system '"
              + fileSystem
              + "' was deleted and recreated under the same name: unmount the old one");
    }
    if (!uuid.isEmpty() && routes.fileSystem().getId() != latest.getFileSystem().getId()) {
      throw new ErrorCodeException(
          ErrorCode.NO_SUCH_FILE_SYSTEM,
          "file system '%s' was replaced from a backup or dump: unmount it and mount it again"
              .formatted(fileSystem));
    }
    return routes.withFormerTokens(latest);
  }

  /**
   * Registers a new session.
   *
   * @param isMain false for a session that only provides slice ids
   */
  CoordinateReply open(boolean isMain, Deadline deadline) throws ErrorCodeException {
    OpenSessionRequest.Builder open =
        OpenSessionRequest.newBuilder()
            .setFileSystem(fileSystem)
            .setUuid(routes.fileSystem().getUuid())
            .setInlineBlocks(true)
            .setSession(description);
    Supplier<HeldJournal> held = journal;
    if (isMain && held != null) {
      open.setJournal(held.get());
    }
    return callCoordinator(CoordinateRequest.newBuilder().setOpenSession(open), deadline);
  }

  /** Tells the coordinator why this mount has no session; see {@link SeenHistory}. Best effort. */
  void reportLostHistory(Deadline deadline) {
    OpenSessionRequest.Builder report =
        OpenSessionRequest.newBuilder().setFileSystem(fileSystem).setSession(description);
    var unused = send(CoordinateRequest.newBuilder().setReportLostHistory(report), deadline);
  }

  /** Best effort: a session that cannot be closed expires. */
  void close(SessionId id) {
    try {
      callCoordinator(
          CoordinateRequest.newBuilder()
              .setCloseSession(
                  CloseSessionRequest.newBuilder()
                      .setSession(id.value())
                      .setSiteReads(siteReads.take())),
          Deadline.in(scheduler, Duration.ofSeconds(3)));
    } catch (ErrorCodeException e) {
      log.info("cannot close session {}; it will expire: {}", id, e.getMessage());
    }
  }

  /**
   * Renews a session.
   *
   * @param isMain false for a session that only provides slice ids
   */
  CompletableFuture<CoordinateReply> heartbeat(SessionId id, boolean isMain, Deadline deadline) {
    SiteReads reads = siteReads.take();
    HeartbeatRequest.Builder heartbeat =
        HeartbeatRequest.newBuilder()
            .setSession(id.value())
            .setRoutingEpoch(routes.epoch())
            .setStagedBytes(isMain ? stagedBytes.getAsLong() : 0)
            .setJobLoads(isMain ? jobLoads.get() : JobLoadReport.getDefaultInstance())
            .setTroubles(isMain ? troubles.get() : MountTroubles.getDefaultInstance())
            .setSiteReads(reads)
            .setWorker(
                MountWorker.newBuilder()
                    .setHost(description.getHost())
                    .setPid(description.getPid())
                    .setVersion(description.getVersion())
                    .setCsiVolume(description.getCsiVolume())
                    .setSite(description.getSite())
                    .setInlineBlocks(true)
                    .setFollowsSplits(true)
                    .setWatchesSettings(isMain)
                    .setClockOffsetMillis(clock.hostOffsetMillis())
                    .setCrashes(state.crashes())
                    .setUpgrades(state.upgrades()));
    Supplier<HeldJournal> held = journal;
    if (isMain && held != null) {
      heartbeat.setJournal(held.get());
    }
    Supplier<MountCacheReport> report = caches;
    if (isMain && report != null) {
      heartbeat.setCaches(report.get());
    }
    return send(CoordinateRequest.newBuilder().setHeartbeat(heartbeat), deadline)
        .whenComplete(
            (reply, failure) -> {
              if (failure != null) {
                siteReads.putBack(reads);
              } else if (heartbeat.hasJournal()) {
                isJournalReported = true;
              }
            });
  }

  private CoordinateReply callCoordinator(CoordinateRequest.Builder request, Deadline deadline)
      throws ErrorCodeException {
    return RpcFutures.await(scheduler, send(request, deadline));
  }

  private CompletableFuture<CoordinateReply> send(
      CoordinateRequest.Builder request, Deadline deadline) {
    request.setCluster(ClusterIdTag.of(routes.cluster()));
    return requests.send(
        request.getKindCase(),
        () ->
            leaders.call(
                MountRoutingTable.COORDINATOR,
                RpcMethod.COORDINATE,
                request.build(),
                CoordinateReply.class,
                deadline));
  }
}
