package io.curvefs.admin.status;

import io.curvefs.admin.cache.MemcachedProbe;
import io.curvefs.admin.cluster.ClusterStatusCollector;
import io.curvefs.admin.cluster.JobRankingReport;
import io.curvefs.admin.cluster.ReportedClusterStatus;
import io.curvefs.admin.status.ClusterOverview.MissingPart;
import io.curvefs.admin.status.ClusterOverview.SharedCache;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.cli.parallel.WorkerPool;
import io.curvefs.cli.parallel.WorkerPool.InterruptPolicy;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.CacheCluster;
import io.curvefs.proto.CacheClusterStatus;
import io.curvefs.proto.Client;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileSystemStatus;
import io.curvefs.proto.JobMeasure;
import io.curvefs.proto.JobRanking;
import io.curvefs.proto.ListCacheClustersRequest;
import io.curvefs.proto.ListFsRequest;
import io.curvefs.proto.RankJobsRequest;
import io.curvefs.proto.Routing;
import io.curvefs.runtime.rpc.HostPort;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeoutException;
import java.util.function.Function;

/**
 * Collects one {@link ClusterOverview}. All parts are requested in parallel, and all but the
 * metaservers' status, which has its own timeouts, share a deadline. No mount is contacted, because
 * the coordinator keeps their last heartbeats. The number of requests therefore does not depend on
 * the number of mounts.
 */
public final class OverviewCollector {
  /** Leaves time for a request to fail with its own cause. */
  private static final Duration WAIT_MAX = UsageTotals.TIMEOUT.plusSeconds(2);

  private static final int FIRST_HEARTBEAT_SECONDS_MAX = 5;
  private static final int THREADS = 16;
  private static final int JOBS_MAX = 100;

  private final AdminClient client;
  private final WorkerPool threads;
  private final Map<String, MissingPart> missing = new LinkedHashMap<>();
  private long deadlineNanos;

  private record FileSystems(
      List<FileSystemStatus> all, Map<String, CompletableFuture<FileSystemDetails>> details) {}

  private OverviewCollector(AdminClient client, WorkerPool threads) {
    this.client = client;
    this.threads = threads;
  }

  /**
   * Queries the cluster.
   *
   * @param given the addresses of some of the metaservers
   * @param userNames looks up the names of uids
   * @throws IllegalArgumentException if the token is missing or rejected
   */
  public static ClusterOverview collect(
      AdminClient client, List<HostPort> given, Function<List<Long>, Map<Long, String>> userNames)
      throws IOException {
    try (WorkerPool threads =
        new WorkerPool(client.scheduler(), "status", THREADS, InterruptPolicy.FAIL)) {
      return new OverviewCollector(client, threads).run(given, userNames);
    }
  }

  private ClusterOverview run(
      List<HostPort> given, Function<List<Long>, Map<Long, String>> userNames) throws IOException {
    CompletableFuture<CoordinateReply> mounts = threads.submit(this::mounts);
    CompletableFuture<List<SharedCache>> caches = threads.submit(this::sharedCaches);
    CompletableFuture<JobRankingReport> jobs = threads.submit(() -> jobs(userNames));
    CompletableFuture<FileSystems> started = threads.submit(this::startDetails);
    deadlineNanos = client.scheduler().nanoTime() + WAIT_MAX.toNanos();
    ReportedClusterStatus servers = ClusterStatusCollector.collect(client, given);

    FileSystems fileSystems =
        await(ClusterOverview.FILE_SYSTEMS, started).orElse(new FileSystems(List.of(), Map.of()));
    Map<String, FileSystemDetails> details = new TreeMap<>();
    for (Map.Entry<String, CompletableFuture<FileSystemDetails>> fileSystem :
        fileSystems.details().entrySet()) {
      await("the usage of '" + fileSystem.getKey() + "'", fileSystem.getValue())
          .ifPresent(found -> details.put(fileSystem.getKey(), found));
    }
    // The list in the servers' status is silently empty if its request has failed.
    ReportedClusterStatus cluster =
        new ReportedClusterStatus(
            servers.servers(),
            servers.routing(),
            servers.balance(),
            fileSystems.all(),
            servers.problem());
    Optional<CoordinateReply> listed = await("the mounts", mounts);
    return new ClusterOverview(
        Instant.now(),
        cluster,
        details,
        listed.map(reply -> MountSet.of(reply.getClientsList())).orElse(null),
        listed.map(CoordinateReply::getVanishedMountsList).orElse(List.of()),
        await("the shared caches", caches).orElse(List.of()),
        await("the jobs", jobs).orElse(null),
        missing);
  }

  private <T> Optional<T> await(String part, CompletableFuture<T> result) throws IOException {
    Duration left = Duration.ofNanos(Math.max(0, deadlineNanos - client.scheduler().nanoTime()));
    try {
      return Optional.of(client.scheduler().await(result, left));
    } catch (TimeoutException e) {
      missing.put(
          part, new MissingPart("no response within " + WAIT_MAX.toSeconds() + " s", false));
    } catch (ExecutionException e) {
      if (!(e.getCause() instanceof IOException failure)) {
        throw new IllegalStateException(e.getCause());
      }
      boolean isDenied =
          failure instanceof ErrorCodeException refused
              && refused.errorCode() == ErrorCode.NOT_GRANTED;
      missing.put(part, new MissingPart(String.valueOf(failure.getMessage()), isDenied));
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      InterruptPolicy.FAIL.interrupted(e);
    }
    return Optional.empty();
  }

  private CoordinateReply call(CoordinateRequest.Builder request) throws IOException {
    return client.callCoordinator(request, UsageTotals.TIMEOUT);
  }

  private FileSystems startDetails() throws IOException {
    // The routing comes second, so that it knows every group that the file systems name.
    List<FileSystemStatus> all = client.fileSystems("", UsageTotals.TIMEOUT);
    Routing cluster = client.route("", UsageTotals.TIMEOUT);
    Map<String, CompletableFuture<FileSystemDetails>> started = new TreeMap<>();
    for (FileSystemStatus status : all) {
      if (status.getFileSystem().getState() == FileSystem.State.ACTIVE) {
        Routing routing = cluster.toBuilder().setFileSystem(status.getFileSystem()).build();
        started.put(
            status.getFileSystem().getName(),
            threads.submit(() -> FileSystemDetails.read(client, routing)));
      }
    }
    return new FileSystems(all, started);
  }

  /** A new leader knows no troubles, so this waits until every mount has had time to report. */
  private CoordinateReply mounts() throws IOException {
    for (int attempt = 1; ; attempt++) {
      CoordinateReply reply =
          call(CoordinateRequest.newBuilder().setListClients(ListFsRequest.getDefaultInstance()));
      if (attempt > FIRST_HEARTBEAT_SECONDS_MAX
          || reply.getClientsList().stream().allMatch(Client::hasCaller)) {
        return reply;
      }
      client.scheduler().pause(Duration.ofSeconds(1));
    }
  }

  private List<SharedCache> sharedCaches() throws IOException {
    List<CacheCluster> clusters =
        call(
                CoordinateRequest.newBuilder()
                    .setListCacheClusters(ListCacheClustersRequest.getDefaultInstance()))
            .getCacheClustersList()
            .stream()
            .map(CacheClusterStatus::getCluster)
            .toList();
    List<MemcachedProbe.ProbeResult> results =
        MemcachedProbe.probeAll(
            clusters.stream()
                .flatMap(one -> MemcachedProbe.addresses(one).stream())
                .distinct()
                .toList());
    List<SharedCache> caches = new ArrayList<>();
    for (CacheCluster cluster : clusters) {
      List<HostPort> members = MemcachedProbe.addresses(cluster);
      caches.add(
          new SharedCache(
              cluster.getName(),
              results.stream().filter(result -> members.contains(result.server())).toList()));
    }
    return caches;
  }

  private JobRankingReport jobs(Function<List<Long>, Map<Long, String>> userNames)
      throws IOException {
    RankJobsRequest.Builder request =
        RankJobsRequest.newBuilder().setOrder(JobMeasure.JOB_MEASURE_REQUESTS).setLimit(JOBS_MAX);
    JobRanking ranking = call(CoordinateRequest.newBuilder().setRankJobs(request)).getJobRanking();
    return new JobRankingReport(ranking, userNames.apply(JobRankingReport.uids(ranking)));
  }
}
