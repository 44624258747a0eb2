package io.curvefs.client.testing;

import com.google.protobuf.ByteString;
import io.curvefs.cache.CacheStatistics;
import io.curvefs.cache.memory.MemoryTier;
import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.tier.TieredBlockCache;
import io.curvefs.cache.tier.TieredCacheOptions;
import io.curvefs.client.file.DirtyMemoryLimiter;
import io.curvefs.client.file.object.BlockSinkProvider;
import io.curvefs.client.file.object.BucketBlockLoader;
import io.curvefs.client.file.object.ImportedBlockLoader;
import io.curvefs.client.file.object.ObjectFileIoProvider;
import io.curvefs.client.file.writeback.Writeback;
import io.curvefs.client.file.writeback.journal.Journal;
import io.curvefs.client.file.writeback.journal.JournalSegmentStore;
import io.curvefs.client.file.writeback.journal.JournalSet;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.pagecache.PageCache;
import io.curvefs.client.state.MountState;
import io.curvefs.client.vfs.ControlXattrs;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.client.vfs.VfsOptions;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.objectstore.s3.S3ObjectStore;
import io.curvefs.objectstore.s3.SourceBuckets;
import io.curvefs.objectstore.testing.EmbeddedBuckets;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.runtime.time.WallClock;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.locks.LockSupport;
import java.util.function.UnaryOperator;

/** A mounted file system without a kernel: the VFS over a {@link LocalCluster}. */
public final class LocalMount implements AutoCloseable {
  private static final Duration PUTS_END_MAX = Duration.ofSeconds(10);
  private static final Duration JOURNAL_DEADLINE = Duration.ofSeconds(30);

  /** Longer than a test: what it costs must not depend on how slowly it runs. */
  static final Duration COMMIT_AGE = Duration.ofHours(1);

  private static final long MEMORY_CACHE_BYTES = 53 << 20;
  private static final long PASSING_BYTES = 11 << 20;

  public final SimpleMeterRegistry registry = new SimpleMeterRegistry();
  public final MetaClient meta;
  public final NamespaceClient namespace;
  public final ObjectStore objects;
  public final ObjectFileIoProvider data;
  public final Vfs vfs;
  public final FakeKernel kernel = new FakeKernel();
  public final PagePool pool;
  public final DirtyMemoryLimiter buffer;
  private final TieredBlockCache cache;
  private final BucketBlockLoader source;
  private final SourceBuckets sources;
  private final JournalSet journal;

  public LocalMount(LocalCluster cluster, String fileSystem) throws IOException {
    this(cluster, fileSystem, MetaOptions.DEFAULTS, 64 << 20, UnaryOperator.identity());
  }

  /**
   * @param faults wraps the object store
   */
  public LocalMount(
      LocalCluster cluster,
      String fileSystem,
      MetaOptions options,
      long writeBufferBytes,
      UnaryOperator<ObjectStore> faults)
      throws IOException {
    this(
        cluster,
        fileSystem,
        options,
        writeBufferBytes,
        MEMORY_CACHE_BYTES,
        PASSING_BYTES,
        faults,
        null,
        JOURNAL_DEADLINE,
        MountState.inMemory());
  }

  /**
   * @param passingBytes of the budget for what is neither written nor cached
   * @param faults wraps the object store
   */
  public LocalMount(
      LocalCluster cluster,
      String fileSystem,
      MetaOptions options,
      long writeBufferBytes,
      long memoryCacheBytes,
      long passingBytes,
      UnaryOperator<ObjectStore> faults)
      throws IOException {
    this(
        cluster,
        fileSystem,
        options,
        writeBufferBytes,
        memoryCacheBytes,
        passingBytes,
        faults,
        null,
        JOURNAL_DEADLINE,
        MountState.inMemory());
  }

  /**
   * @param segments of the write-back journal
   * @param deadline of what is in it
   */
  public LocalMount(
      LocalCluster cluster,
      String fileSystem,
      MetaOptions options,
      long writeBufferBytes,
      UnaryOperator<ObjectStore> faults,
      JournalSegmentStore segments,
      Duration deadline)
      throws IOException {
    this(
        cluster,
        fileSystem,
        options,
        writeBufferBytes,
        MEMORY_CACHE_BYTES,
        PASSING_BYTES,
        faults,
        segments,
        deadline,
        MountState.inMemory());
  }

  /**
   * Starts a worker that continues from a state.
   *
   * @param segments of the write-back journal, or null for none
   */
  public LocalMount(
      LocalCluster cluster,
      String fileSystem,
      UnaryOperator<ObjectStore> faults,
      JournalSegmentStore segments,
      MountState state)
      throws IOException {
    this(
        cluster,
        fileSystem,
        MetaOptions.DEFAULTS,
        64 << 20,
        MEMORY_CACHE_BYTES,
        PASSING_BYTES,
        faults,
        segments,
        JOURNAL_DEADLINE,
        state);
  }

  /** Starts a worker without a journal that continues from a state. */
  public LocalMount(LocalCluster cluster, String fileSystem, MetaOptions options, MountState state)
      throws IOException {
    this(
        cluster,
        fileSystem,
        options,
        64 << 20,
        MEMORY_CACHE_BYTES,
        PASSING_BYTES,
        UnaryOperator.identity(),
        null,
        JOURNAL_DEADLINE,
        state);
  }

  private LocalMount(
      LocalCluster cluster,
      String fileSystem,
      MetaOptions options,
      long writeBufferBytes,
      long memoryCacheBytes,
      long passingBytes,
      UnaryOperator<ObjectStore> faults,
      JournalSegmentStore segments,
      Duration deadline,
      MountState state)
      throws IOException {
    meta = cluster.connect(fileSystem, options, registry, state);
    namespace = new NamespaceClient(meta, options);
    objects =
        faults.apply(
            S3ObjectStore.open(
                EmbeddedBuckets.location(cluster.s3(), LocalCluster.BUCKET),
                S3ConnectionLimits.DEFAULTS));
    journal =
        segments == null
            ? null
            : new JournalSet(
                List.of(
                    Journal.open(
                        segments,
                        UUID.fromString(meta.fileSystem().getUuid()),
                        64 << 20,
                        true,
                        WallClock.SYSTEM,
                        Scheduler.SYSTEM,
                        () -> {})),
                false);
    source = new BucketBlockLoader(namespace, meta, objects, WallClock.SYSTEM);
    sources = new SourceBuckets(meta::fileSystem, S3ConnectionLimits.DEFAULTS, objects.metrics());
    pool = new PagePool(writeBufferBytes + memoryCacheBytes + passingBytes);
    cache =
        new TieredBlockCache(
            pool,
            new MemoryTier(pool, memoryCacheBytes / 2, memoryCacheBytes / 2, System::nanoTime),
            null,
            null,
            new ImportedBlockLoader(
                meta, sources, journal == null ? source : Writeback.source(journal, source)),
            TieredCacheOptions.DEFAULTS);
    buffer = new DirtyMemoryLimiter(pool, writeBufferBytes, Duration.ofSeconds(200));
    PageCache seen = new PageCache(kernel, Scheduler.SYSTEM, 1_000);
    data =
        new ObjectFileIoProvider(
            namespace,
            meta,
            source,
            cache,
            buffer,
            WallClock.SYSTEM,
            COMMIT_AGE,
            seen,
            journal == null
                ? BlockSinkProvider.BUCKET
                : Writeback.over(
                    journal, () -> true, deadline, writeBufferBytes / 4, Duration.ofMillis(20)));
    vfs =
        new Vfs(
            namespace,
            meta,
            data,
            seen,
            new NoControl(),
            new VfsOptions(InodeId.ROOT, false, 32 << 20));
  }

  public static final class NoControl implements ControlXattrs {
    @Override
    public ByteString get(CallerCredentials asker, InodeId inode, String name) {
      return null;
    }

    @Override
    public boolean set(CallerCredentials asker, InodeId inode, String name, ByteString value) {
      return false;
    }
  }

  public void dropBlocks() throws IOException {
    source.dropWritten();
    cache.dropAll();
  }

  public void dropCaches() throws IOException {
    dropBlocks();
    vfs.invalidateCaches();
  }

  public CacheStatistics cacheStatistics() {
    return cache.statistics();
  }

  /** Requests of one operation that were sent to metaservers. */
  public double requests(String operation) {
    var counter = registry.find("curvefs.meta.requests").tag("operation", operation).counter();
    return counter == null ? 0 : counter.count();
  }

  @Override
  public void close() throws IOException {
    data.flushForUnmount();
    closeDataPath();
    meta.close();
    requireNoLeakedPages();
  }

  /** Ends without a last flush, as a crash does; what is in the journal stays there. */
  public void crash() throws IOException {
    meta.close(); // first, or an upload that completes during the shutdown would be committed
    closeDataPath();
    requireNoLeakedPages();
  }

  private void closeDataPath() throws IOException {
    data.close();
    if (journal != null) {
      journal.close();
    }
    cache.close();
    source.close();
    sources.close();
    objects.close();
  }

  private void requireNoLeakedPages() {
    long until = System.nanoTime() + PUTS_END_MAX.toNanos();
    while (pool.inUse() != 0 && System.nanoTime() < until) {
      LockSupport.parkNanos(100_000); // puts that the store's end has failed
    }
    if (pool.inUse() != 0) {
      throw new IllegalStateException(pool.inUse() + " pages are leaked");
    }
  }
}
