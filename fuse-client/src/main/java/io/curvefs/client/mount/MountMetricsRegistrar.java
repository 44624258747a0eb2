package io.curvefs.client.mount;

import io.curvefs.cache.BlockCache;
import io.curvefs.cache.TierStatistics;
import io.curvefs.cache.disk.DiskTier;
import io.curvefs.cache.memcached.MemcachedServerCapacity;
import io.curvefs.cache.memcached.MemcachedTier;
import io.curvefs.cache.page.PagePool;
import io.curvefs.client.accesslog.AccessLog;
import io.curvefs.client.control.MountProtocol;
import io.curvefs.client.file.DirtyMemoryLimiter;
import io.curvefs.client.file.UploadBacklog;
import io.curvefs.client.file.WriteBackBacklogStats;
import io.curvefs.client.file.object.BucketBlockLoader;
import io.curvefs.client.file.object.SmallWritePolicy;
import io.curvefs.client.file.prefetch.DirectoryPrefetcher;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.mount.options.WritebackOptions;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.objectstore.ObjectStoreMetrics;
import io.curvefs.objectstore.ObjectStoreMetrics.Snapshot;
import io.curvefs.objectstore.ObjectStoreMetrics.Verb;
import io.curvefs.proto.SiteReads;
import io.curvefs.runtime.metrics.ProcessMeters;
import io.micrometer.core.instrument.FunctionCounter;
import io.micrometer.core.instrument.FunctionTimer;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.MeterRegistry;
import java.util.concurrent.TimeUnit;
import java.util.function.DoubleSupplier;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.function.ToDoubleFunction;
import java.util.function.ToLongFunction;
import org.jspecify.annotations.Nullable;

/**
 * Registers the metrics of a mount, which are documented in docs/reference/metrics.md. This class
 * exports the counters that components keep themselves; FUSE and metaserver requests are metered
 * where they are handled. Thread-safe.
 */
public final class MountMetricsRegistrar {

  private final MeterRegistry registry;

  MountMetricsRegistrar(MeterRegistry registry) {
    this.registry = registry;
  }

  /** Registers the metrics that every mount has. */
  void register(DirtyMemoryLimiter writeBuffer, Vfs vfs, @Nullable AccessLog accessLog) {
    PagePool pool = writeBuffer.pool();
    gauge("curvefs.buffer.bytes.used", () -> (long) pool.inUse() * PagePool.PAGE_BYTES);
    gauge("curvefs.buffer.bytes.max", () -> (long) pool.capacity() * PagePool.PAGE_BYTES);
    counter("curvefs.buffer.waits", pool::waits);
    gauge("curvefs.write.buffer.bytes.used", writeBuffer::bytesUsed);
    gauge("curvefs.handles.open", vfs::openHandles);
    gauge("curvefs.writeback.readers.waiting", vfs.pending()::waiting);
    gauge(MountProtocol.DIRTY_FILES, vfs::dirtyFiles);
    counter("curvefs.access.log.lines", () -> accessLog == null ? 0 : accessLog.lines());
    counter("curvefs.access.log.dropped", () -> accessLog == null ? 0 : accessLog.dropped());
    counter("curvefs.restarts", vfs.state()::crashes, "cause", "crash");
    counter("curvefs.restarts", vfs.state()::upgrades, "cause", "upgrade");
    ProcessMeters.register(registry);
  }

  void register(MetaClient meta) {
    gauge("curvefs.meta.heartbeat.age.seconds", meta::heartbeatAgeSeconds);
    gauge("curvefs.meta.rtt.seconds", meta::roundTripSeconds);
  }

  /** Registers the write-back metrics, which are all 0 without a journal. */
  void register(UploadBacklog backlog, WritebackOptions options, boolean isVolatile) {
    Function<ToDoubleFunction<WriteBackBacklogStats>, DoubleSupplier> staged =
        value -> () -> backlog.staged().map(value::applyAsDouble).orElse(0.0);
    gauge("curvefs.writeback.files", staged.apply(WriteBackBacklogStats::files));
    gauge("curvefs.writeback.blocks", staged.apply(WriteBackBacklogStats::blocks));
    gauge("curvefs.writeback.bytes", staged.apply(WriteBackBacklogStats::bytes));
    gauge("curvefs.writeback.journal.bytes", staged.apply(WriteBackBacklogStats::storedBytes));
    gauge(
        "curvefs.writeback.journal.bytes.max",
        staged.apply(usage -> options.enabled() ? usage.storedBytesMax() : 0));
    gauge("curvefs.writeback.journal.volatile", () -> isVolatile ? 1 : 0);
    gauge(
        "curvefs.writeback.oldest.seconds",
        staged.apply(usage -> usage.oldest().toMillis() / 1000.0));
    counter("curvefs.writeback.throttled", staged.apply(WriteBackBacklogStats::throttled));
    counter("curvefs.writeback.failures", staged.apply(WriteBackBacklogStats::failures));
    gauge("curvefs.writeback.failing", staged.apply(usage -> usage.failure() == null ? 0 : 1));
    gauge("curvefs.writeback.damaged", staged.apply(usage -> usage.damaged().size()));
  }

  void register(ObjectStoreMetrics objects) {
    requests(objects, Verb.PUT, Snapshot::puts);
    requests(objects, Verb.GET, Snapshot::gets);
    requests(objects, Verb.DELETE, Snapshot::deletes);
    requests(objects, Verb.LIST, Snapshot::lists);
    requests(objects, Verb.HEAD, Snapshot::heads);
    counter("curvefs.s3.retries", () -> objects.snapshot().retries());
    counter("curvefs.s3.throttled", objects::throttled);
    counter("curvefs.s3.reissued", objects::reissuedGets);
    counter("curvefs.s3.reissued.puts", objects::reissuedPuts);
    counter("curvefs.s3.errors", () -> objects.snapshot().errors());
    counter("curvefs.s3.outages", objects::outages);
    gauge("curvefs.s3.outage.seconds", objects::outageSeconds);
    counter("curvefs.s3.bytes.sent", () -> objects.snapshot().bytesSent());
    counter("curvefs.s3.bytes.received", () -> objects.snapshot().bytesReceived());
    counter("curvefs.s3.download.seconds", objects.downloads()::totalSeconds);
    counter("curvefs.s3.download.busy.seconds", objects.downloads()::busySeconds);
    counter("curvefs.s3.download.limit.wait.seconds", objects::downloadLimitWaitSeconds);
  }

  private void requests(ObjectStoreMetrics objects, Verb verb, ToLongFunction<Snapshot> requests) {
    counter(
        "curvefs.s3.requests", () -> requests.applyAsLong(objects.snapshot()), "verb", verb.name());
    FunctionTimer.builder(
            "curvefs.s3.answers",
            objects,
            all -> all.attemptsEnded(verb),
            all -> all.nanos(verb),
            TimeUnit.NANOSECONDS)
        .tags("verb", verb.name())
        .register(registry);
  }

  void register(SiteReplicaReader replica) {
    counter("curvefs.replica.bytes.received", replica::bytesReceived);
    counter("curvefs.replica.misses", replica::misses);
    counter("curvefs.replica.errors", replica::errors);
    counter("curvefs.replica.skipped", replica::skipped);
  }

  void register(SmallWritePolicy writes, BucketBlockLoader bucket) {
    counter("curvefs.small.writes", writes::accepted);
    counter("curvefs.small.writes.bytes", writes::acceptedBytes);
    counter("curvefs.small.writes.fallbacks", writes::declined, "cause", "declined");
    counter("curvefs.small.writes.fallbacks", writes::parallel, "cause", "parallel");
    counter("curvefs.small.reads", bucket::inlineReads);
  }

  void register(BlockCache cache) {
    tier("memory", () -> cache.statistics().memory());
    tier("disk", () -> cache.statistics().disk());
    tier("memcached", () -> cache.statistics().memcached());
    counter("curvefs.cache.loads", () -> cache.statistics().sourceLoads());
    counter("curvefs.cache.prefetches", () -> cache.statistics().prefetchesIssued());
    counter("curvefs.cache.prefetches.dropped", () -> cache.statistics().prefetchesDropped());
    counter("curvefs.cache.leases.acquired", () -> cache.statistics().leases().acquired());
    counter("curvefs.cache.leases.waits", () -> cache.statistics().leases().waits());
    counter(
        "curvefs.cache.leases.wait.seconds", () -> cache.statistics().leases().waitNanos() / 1e9);
    counter("curvefs.cache.leases.timeouts", () -> cache.statistics().leases().timeouts());
  }

  void register(@Nullable DiskTier disk) {
    counter("curvefs.cache.disk.read.seconds", () -> disk == null ? 0 : disk.readSeconds());
    gauge("curvefs.cache.disk.bytes.max", () -> disk == null ? 0 : disk.lastKnownBytesMax());
    gauge("curvefs.cache.disk.room.bytes", () -> disk == null ? 0 : disk.lastKnownRoomBytes());
  }

  /** The memcached servers, and the capacity of those in service. */
  void register(MemcachedTier memcached) {
    Function<ToLongFunction<MemcachedServerCapacity>, DoubleSupplier> sum =
        bytes -> () -> memcached.capacities().stream().mapToLong(bytes).sum();
    gauge("curvefs.memcached.servers", memcached::serverCount);
    gauge("curvefs.memcached.servers.down", () -> memcached.serversDown().size());
    gauge("curvefs.memcached.memory.bytes.max", sum.apply(MemcachedServerCapacity::memoryBytes));
    gauge("curvefs.memcached.ssd.bytes.max", sum.apply(MemcachedServerCapacity::ssdBytes));
    gauge("curvefs.memcached.usable.bytes", sum.apply(MemcachedServerCapacity::usableBytes));
  }

  void register(DirectoryPrefetcher directories) {
    counter("curvefs.cache.directory.prefetched", directories::prefetchedFiles);
    counter("curvefs.cache.directory.used", directories::usedFiles);
  }

  /** Returns the current values of the counters that the coordinator sums by site. */
  SiteReads siteReads() {
    return SiteReads.newBuilder()
        .setPrimaryBytes(counted("curvefs.s3.bytes.received"))
        .setReplicaBytes(counted("curvefs.replica.bytes.received"))
        .setCacheBytes(counted("curvefs.cache.bytes.served", "tier", "memcached"))
        .build();
  }

  private long counted(String name, String... tags) {
    FunctionCounter counter = registry.find(name).tags(tags).functionCounter();
    return counter == null ? 0 : (long) counter.count();
  }

  private void tier(String name, Supplier<TierStatistics> tier) {
    counter("curvefs.cache.hits", () -> tier.get().hits(), "tier", name);
    counter("curvefs.cache.misses", () -> tier.get().misses(), "tier", name);
    counter("curvefs.cache.bytes.served", () -> tier.get().bytesServed(), "tier", name);
    counter("curvefs.cache.bytes.stored", () -> tier.get().bytesStored(), "tier", name);
    counter("curvefs.cache.evictions", () -> tier.get().evictions(), "tier", name);
    counter("curvefs.cache.drops", () -> tier.get().drops(), "tier", name);
    counter("curvefs.cache.errors", () -> tier.get().errors(), "tier", name);
    gauge("curvefs.cache.blocks", () -> tier.get().entries(), "tier", name);
    gauge("curvefs.cache.bytes", () -> tier.get().bytes(), "tier", name);
  }

  /**
   * Registers a monotonic counter. A meter references its object weakly and its function strongly,
   * so the function captures the value.
   */
  private void counter(String name, DoubleSupplier value, String... tags) {
    FunctionCounter.builder(name, registry, same -> value.getAsDouble())
        .tags(tags)
        .register(registry);
  }

  private void gauge(String name, DoubleSupplier value, String... tags) {
    Gauge.builder(name, value::getAsDouble).tags(tags).register(registry);
  }
}
