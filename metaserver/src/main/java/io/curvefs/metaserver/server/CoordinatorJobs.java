package io.curvefs.metaserver.server;

import io.curvefs.metaserver.auth.ClusterKeyStore;
import io.curvefs.metaserver.backup.MetadataSnapshot;
import io.curvefs.metaserver.coordinator.CoordinatorService;
import io.curvefs.metaserver.coordinator.backup.BucketBackupJob;
import io.curvefs.metaserver.coordinator.backup.BucketBackupRunner;
import io.curvefs.metaserver.coordinator.backup.BucketHeartbeatJob;
import io.curvefs.metaserver.coordinator.backup.HeartbeatContent;
import io.curvefs.metaserver.coordinator.backup.ViewService;
import io.curvefs.metaserver.coordinator.filesystem.CoordinatorJobRunner;
import io.curvefs.metaserver.coordinator.filesystem.SmallWritesJob;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.membership.BalanceStepExecutor;
import io.curvefs.metaserver.coordinator.membership.GroupAdminClient;
import io.curvefs.metaserver.coordinator.membership.GroupSplitter;
import io.curvefs.metaserver.coordinator.membership.ReplicaMover;
import io.curvefs.metaserver.coordinator.membership.ServerDrainer;
import io.curvefs.metaserver.coordinator.membership.ServerLivenessMonitor;
import io.curvefs.metaserver.coordinator.session.SessionExpiryJob;
import io.curvefs.metaserver.coordinator.session.WriteBackEnabler;
import io.curvefs.metaserver.coordinator.usage.UsageCollector;
import io.curvefs.metaserver.coordinator.usage.UsageMetricsJob;
import io.curvefs.metaserver.history.BucketWitness;
import io.curvefs.metaserver.node.ServerMetrics;
import io.curvefs.proto.BackupHold;
import io.curvefs.proto.GroupInfo;
import io.curvefs.proto.ReconfigureGroupReply;
import io.curvefs.runtime.concurrent.RunningWork;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.RpcMethod;
import io.curvefs.runtime.time.Scheduler;
import java.util.List;

/**
 * Wires together the coordinator's service and its periodic jobs, which work only on its leader.
 */
final class CoordinatorJobs {
  private final CoordinatorService service;
  private final List<Runnable> starts;

  CoordinatorJobs(
      ServerEnvironment environment,
      ServerResources resources,
      RunningWork work,
      Coordinator coordinator,
      GroupLeaderRouter groupPort,
      BucketClientCache buckets,
      BucketWitness witness,
      MetadataSnapshot.Source viewSource,
      List<GroupInfo> firstGroups,
      ClusterKeyStore keys,
      ServerMetrics metrics) {
    Scheduler scheduler = environment.scheduler();
    LeaderClient leaders = groupPort.leaders();
    CoordinatorJobRunner jobs =
        resources.add(
            new CoordinatorJobRunner(
                coordinator,
                groupPort,
                buckets,
                firstGroups,
                scheduler,
                scheduler.newScheduledPool("file-systems", 1)));
    SessionExpiryJob sessions =
        resources.add(
            new SessionExpiryJob(
                coordinator, groupPort, scheduler, scheduler.newScheduledPool("sessions", 1)));
    SmallWritesJob smallWrites =
        resources.add(
            new SmallWritesJob(
                coordinator,
                groupPort,
                groupPort::uploadBacklog,
                scheduler,
                scheduler::nanoTime,
                scheduler.newScheduledPool("small-writes", 1)));
    GroupAdminClient groupAdmin =
        (group, request, deadline) ->
            leaders.call(
                group, RpcMethod.RECONFIGURE_GROUP, request, ReconfigureGroupReply.class, deadline);
    ReplicaMover moves =
        resources.add(
            new ReplicaMover(
                coordinator,
                groupAdmin,
                environment.raftPorts(),
                scheduler::nanoTime,
                scheduler.newScheduledPool("moves", 1)));
    GroupSplitter splits =
        resources.add(
            new GroupSplitter(
                coordinator,
                groupAdmin,
                (server, request, timeout) ->
                    viewSource
                        .rpc()
                        .call(
                            LeaderClient.address(server),
                            RpcMethod.RECONFIGURE_GROUP,
                            request,
                            ReconfigureGroupReply.class,
                            timeout),
                scheduler.newScheduledPool("splits", 1)));
    ViewService views =
        new ViewService(
            coordinator,
            () -> MetadataSnapshot.take(viewSource, BackupHold.Purpose.SNAPSHOT),
            scheduler::nanoTime,
            resources.newPool("views", 1));
    ServerDrainer leaving = new ServerDrainer(coordinator, moves);
    BalanceStepExecutor balance =
        resources.add(
            new BalanceStepExecutor(
                coordinator,
                groupAdmin,
                moves,
                splits,
                leaving,
                scheduler,
                scheduler.newScheduledPool("balance", 1)));
    HeartbeatContent heartbeats =
        fileSystem ->
            witness.nextHeartbeat(fileSystem, coordinator.tables().cluster().getNextSession());
    BucketBackupJob bucketBackups =
        resources.add(
            new BucketBackupJob(
                coordinator,
                new BucketBackupRunner(coordinator, buckets, heartbeats, leaders, viewSource, work),
                metrics.newBackupMetrics()::update,
                scheduler::nanoTime,
                resources.add(scheduler.newCachedPool("bucket-backup")),
                scheduler.newScheduledPool("backup-schedule", 1)));
    BucketHeartbeatJob bucketHeartbeats =
        resources.add(
            new BucketHeartbeatJob(
                coordinator,
                groupPort,
                buckets,
                bucketBackups,
                heartbeats,
                scheduler.newScheduledPool("bucket-heartbeat", 1),
                resources.add(scheduler.newScheduledPool("bucket-heartbeat-call", 16))));
    service =
        new CoordinatorService(
            coordinator,
            jobs,
            sessions,
            smallWrites,
            new WriteBackEnabler(coordinator, groupPort),
            balance,
            bucketBackups,
            moves,
            splits,
            leaving,
            views,
            keys::key);
    UsageMetricsJob usage =
        resources.add(
            new UsageMetricsJob(
                coordinator,
                new UsageCollector(scheduler, groupPort::read),
                metrics.newGaugeTable(),
                scheduler::nanoTime,
                scheduler.newScheduledPool("usage-metrics", 1)));
    ServerLivenessMonitor liveness =
        resources.add(
            new ServerLivenessMonitor(coordinator, scheduler.newScheduledPool("server-watch", 1)));
    starts =
        List.of(
            () -> jobs.start(),
            () -> sessions.start(),
            () -> smallWrites.start(),
            () -> bucketBackups.start(),
            () -> bucketHeartbeats.start(),
            () -> usage.start(),
            () -> balance.start(),
            () -> moves.start(),
            () -> splits.start(),
            () -> liveness.start());
  }

  CoordinatorService service() {
    return service;
  }

  void start() {
    starts.forEach(Runnable::run);
  }
}
