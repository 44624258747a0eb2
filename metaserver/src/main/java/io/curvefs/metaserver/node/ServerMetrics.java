package io.curvefs.metaserver.node;

import com.google.protobuf.MessageLite;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.group.InlineUploadQueues;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.raft.RaftGroupMetrics;
import io.curvefs.metaserver.raft.RaftGroupReplica;
import io.curvefs.metaserver.raft.ReplicaRaftProgress;
import io.curvefs.metaserver.state.RetainedObjects;
import io.curvefs.metaserver.state.SpaceTotals;
import io.curvefs.metaserver.store.HoldKeys;
import io.curvefs.metaserver.store.ReplicaRowStore.SizeStats;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.GroupLoad;
import io.curvefs.proto.KeepOpenRequest;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.ParticipateRequest;
import io.curvefs.proto.ReadRequest;
import io.curvefs.runtime.metrics.GaugeTable;
import io.curvefs.runtime.metrics.LatencyTimers;
import io.curvefs.runtime.metrics.MeterValues;
import io.curvefs.runtime.metrics.ProcessLabels;
import io.curvefs.runtime.metrics.ProcessMeters;
import io.curvefs.runtime.rpc.OperationNames;
import io.curvefs.runtime.rpc.RpcMethod;
import io.curvefs.runtime.time.HostClock;
import io.curvefs.space.VolumeLayout;
import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.FunctionCounter;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.Meter;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Tags;
import io.micrometer.core.instrument.Timer;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import java.util.function.ToDoubleFunction;
import java.util.function.ToLongFunction;

/**
 * The meters of a metaserver, listed in docs/reference/metrics.md. They can be read at any time:
 * after {@link #close}, which is called before the stores are closed, the gauges return NaN.
 * Thread-safe.
 */
public final class ServerMetrics implements AutoCloseable {
  /** Limits on the number of rows counted and on how often, because counting scans them. */
  private static final int ROWS_COUNTED_MAX = 10_000;

  private static final Duration ROWS_COUNTED_EVERY = Duration.ofSeconds(10);

  private final MeterRegistry registry;
  private final HostClock clock;
  private final Counter leasePolls;
  private final Counter overloads;
  private final Map<String, Timer> requests = new ConcurrentHashMap<>();

  /**
   * Read-locked while a gauge is read. Most gauges query RocksDB, whose native memory may be freed
   * after close.
   */
  private final ReentrantReadWriteLock reading = new ReentrantReadWriteLock();

  private boolean closed;

  /** Gauges of the groups that are hosted here. */
  private final Map<RaftGroupId, List<Meter>> hosted = new ConcurrentHashMap<>();

  public ServerMetrics(MeterRegistry registry, MetaServerConfig config, HostClock clock) {
    this.clock = clock;
    this.registry = registry;
    this.leasePolls = registry.counter("curvefs.server.lease.polls");
    this.overloads = registry.counter("curvefs.server.overload.rejections");
    ProcessLabels.registerServer(registry, config.id().value());
    ProcessMeters.register(registry);
    gauge("curvefs.server.disk.total.bytes", config.dataDirectory().toFile()::getTotalSpace);
  }

  /** Records the latency of a completed or rejected request. Long polls are excluded. */
  public void recordRequest(RpcMethod method, MessageLite request, long nanos) {
    if (method == RpcMethod.KEEP_OPEN && ((KeepOpenRequest) request).getWaitMillis() > 0) {
      leasePolls.increment();
      return;
    }
    if (request instanceof CoordinateRequest coordinate && coordinate.hasWatchSettings()) {
      return;
    }
    if (request instanceof ReadRequest read
        && (read.getGetLocks().hasWanted()
            || read.hasDrainInlineBlocks()
            || read.hasAwaitUploads()
            || read.hasAwaitUploadRequests())) {
      return;
    }
    requests
        .computeIfAbsent(
            OperationNames.of(operation(method, request)),
            operation ->
                LatencyTimers.timer(registry, "curvefs.server.requests", "operation", operation))
        .record(nanos, TimeUnit.NANOSECONDS);
  }

  /** Counts a request that was rejected because of overload. */
  public void recordOverload() {
    overloads.increment();
  }

  private static Enum<?> operation(RpcMethod method, MessageLite request) {
    return switch (method) {
      case READ -> ((ReadRequest) request).getKindCase();
      case MUTATE -> ((MutateRequest) request).getKindCase();
      case PARTICIPATE -> ((ParticipateRequest) request).getKindCase();
      case COORDINATE -> ((CoordinateRequest) request).getKindCase();
      case KEEP_OPEN, HELLO, STATS, BACKUP, RECONFIGURE_GROUP, AUTHENTICATE, KEY -> method;
    };
  }

  /** Creates the metrics of a group that is about to be hosted on this server. */
  public RaftGroupMetrics group(RaftGroupId group) {
    String tag = group.toString();
    Map<LogEntry.BodyCase, Counter> entries = new ConcurrentHashMap<>();
    Timer commits = LatencyTimers.timer(registry, "curvefs.raft.commits", "group", tag);
    Timer applies = LatencyTimers.timer(registry, "curvefs.raft.applies", "group", tag);
    Timer logWrites = LatencyTimers.timer(registry, "curvefs.raft.log.writes", "group", tag);
    return new RaftGroupMetrics() {
      @Override
      public void applied(LogEntry.BodyCase kind) {
        entries
            .computeIfAbsent(
                kind,
                k ->
                    registry.counter(
                        "curvefs.raft.entries", "group", tag, "kind", OperationNames.of(k)))
            .increment();
      }

      @Override
      public void committed(long nanos) {
        commits.record(nanos, TimeUnit.NANOSECONDS);
      }

      @Override
      public void batchApplied(long nanos) {
        applies.record(nanos, TimeUnit.NANOSECONDS);
      }

      @Override
      public void logWritten(long nanos) {
        logWrites.record(nanos, TimeUnit.NANOSECONDS);
      }
    };
  }

  public void registerGroup(RaftGroupReplica<?> group) {
    position("curvefs.raft.leader", group, position -> position.leads() ? 1 : 0);
    gauge("curvefs.raft.leader.known", group.id(), () -> group.leader().isPresent() ? 1 : 0);
    position("curvefs.raft.term", group, ReplicaRaftProgress::term);
    gauge("curvefs.raft.first.index", group.id(), group::firstLogIndex);
    position("curvefs.raft.last.index", group, ReplicaRaftProgress::lastIndex);
    position("curvefs.raft.committed.index", group, ReplicaRaftProgress::committedIndex);
    position("curvefs.raft.applied.index", group, ReplicaRaftProgress::appliedIndex);
    gauge("curvefs.raft.log.bytes", group.id(), group::logBytes);
    gauge("curvefs.raft.log.write.age.seconds", group.id(), () -> group.logWriteAge().toSeconds());
    store("curvefs.store.file.bytes", group, SizeStats::fileBytes);
    store("curvefs.store.memory.bytes", group, SizeStats::memoryBytes);
    store("curvefs.store.rows", group, SizeStats::rows);
  }

  /**
   * Registers the gauges of a hosted data group. Leader-only values are 0 on followers, so that the
   * sum over all servers is correct.
   */
  public void registerGroup(MetadataRaftGroup group, Supplier<GroupLoad> load) {
    registerGroup(group.raft());
    gauge("curvefs.group.inodes", group.id(), () -> load.get().getInodes());
    gauge("curvefs.group.bytes", group.id(), () -> load.get().getBytes());
    gauge("curvefs.group.garbage.rows", group.id(), rows(group, RowKeys.garbage()));
    gauge("curvefs.group.orphans", group.id(), rows(group, RowKeys.orphans()));
    gauge("curvefs.group.pending.files", group.id(), rows(group, RowKeys.pendingWrites()));
    gauge(
        "curvefs.group.held.bytes",
        group.id(),
        () ->
            group.leadership() == null
                ? 0
                : RetainedObjects.bytes(group.rows(), HoldKeys.retainedBytes()));
    gauge(
        "curvefs.group.compaction.backlog",
        group.id(),
        () -> {
          LeaderState leadership = group.leadership();
          return leadership == null ? 0 : leadership.compactions().size();
        });
    backlog("curvefs.inline.backlog.bytes", group, InlineUploadQueues::bytes);
    backlog("curvefs.inline.backlog.blocks", group, InlineUploadQueues::blocks);
    backlog("curvefs.inline.backlog.age.seconds", group, InlineUploadQueues::ageSeconds);
    space("total", group, SpaceTotals::usable);
    space("used", group, SpaceTotals::files);
    space("reserved", group, SpaceTotals::reserved);
    space("quarantined", group, SpaceTotals::quarantined);
    gauge(
        "curvefs.group.open.files",
        group.id(),
        () -> {
          LeaderState leadership = group.leadership();
          return leadership == null ? 0 : leadership.opens().size();
        });
    counter("curvefs.group.name.waits", group, MetadataRaftGroup::kernelNameWaits);
    counter("curvefs.group.recalls", group, of -> of.recalls().recalls());
    counter("curvefs.group.notices", group, of -> of.recalls().notices());
    counter("curvefs.group.recall.waits", group, of -> of.recalls().waits());
    counter("curvefs.group.recall.wait.seconds", group, of -> of.recalls().waitSeconds());
    counter("curvefs.group.recall.timeouts", group, of -> of.recalls().timeouts());
  }

  private void backlog(
      String name, MetadataRaftGroup group, ToLongFunction<InlineUploadQueues> value) {
    gauge(
        name,
        group.id(),
        () -> {
          LeaderState leadership = group.leadership();
          return leadership == null ? 0 : value.applyAsLong(leadership.uploads());
        });
  }

  private void counter(
      String name, MetadataRaftGroup group, ToDoubleFunction<MetadataRaftGroup> value) {
    metersOf(group.id())
        .add(
            FunctionCounter.builder(name, group, value)
                .tag("group", group.id().toString())
                .register(registry));
  }

  /** Registers a gauge of bytes in the group's block groups, across all file systems. */
  private void space(String what, MetadataRaftGroup group, ToLongFunction<SpaceTotals> blocks) {
    LongSupplier bytes =
        () ->
            group.leadership() == null
                ? 0
                : VolumeLayout.BLOCK_BYTES
                    * blocks.applyAsLong(SpaceTotals.of(group.rows(), volume -> true));
    gauge(
        "curvefs.space." + what + ".bytes",
        group.id(),
        new CachedGauge(bytes, ROWS_COUNTED_EVERY, clock::nanoTime));
  }

  private LongSupplier rows(MetadataRaftGroup group, byte[] prefix) {
    return new CachedGauge(
        () ->
            group.leadership() == null
                ? 0
                : group.rows().scan(prefix, null, ROWS_COUNTED_MAX).size(),
        ROWS_COUNTED_EVERY,
        clock::nanoTime);
  }

  private void position(
      String name, RaftGroupReplica<?> group, ToLongFunction<ReplicaRaftProgress> value) {
    gauge(name, group.id(), () -> value.applyAsLong(group.position()));
  }

  private void store(String name, RaftGroupReplica<?> group, ToLongFunction<SizeStats> value) {
    gauge(name, group.id(), () -> value.applyAsLong(group.storeStats()));
  }

  private void gauge(String name, RaftGroupId group, LongSupplier value) {
    List<Meter> ofGroup = metersOf(group);
    ofGroup.add(
        gauge(name, Tags.of("group", group.toString()), () -> hosted.get(group) == ofGroup, value));
  }

  private List<Meter> metersOf(RaftGroupId group) {
    return hosted.computeIfAbsent(group, absent -> new CopyOnWriteArrayList<>());
  }

  public BackupMetrics newBackupMetrics() {
    return new BackupMetrics(newGaugeTable());
  }

  public GaugeTable newGaugeTable() {
    return new GaugeTable(registry);
  }

  /** Registers a process-wide gauge. */
  public void gauge(String name, LongSupplier value) {
    gauge(name, Tags.empty(), () -> true, value);
  }

  private Gauge gauge(String name, Tags tags, BooleanSupplier isThere, LongSupplier value) {
    return Gauge.builder(name, () -> whileOpen(isThere, value)).tags(tags).register(registry);
  }

  /** Removes the gauges of a group that is about to be closed. Waits for reads in progress. */
  public void unregisterGroup(RaftGroupId group) {
    reading.writeLock().lock();
    try {
      List<Meter> ofGroup = hosted.remove(group);
      if (ofGroup != null) {
        ofGroup.forEach(registry::remove);
      }
    } finally {
      reading.writeLock().unlock();
    }
  }

  private double whileOpen(BooleanSupplier isThere, LongSupplier value) {
    reading.readLock().lock();
    try {
      return closed || !isThere.getAsBoolean() ? Double.NaN : value.getAsLong();
    } finally {
      reading.readLock().unlock();
    }
  }

  /** Returns all meter values, keyed by {@code name{tag=value,...}}. */
  public Map<String, Double> values() {
    return MeterValues.of(registry);
  }

  /** Disables the gauges. Waits for reads in progress. */
  @Override
  public void close() {
    reading.writeLock().lock();
    try {
      closed = true;
    } finally {
      reading.writeLock().unlock();
    }
  }
}
