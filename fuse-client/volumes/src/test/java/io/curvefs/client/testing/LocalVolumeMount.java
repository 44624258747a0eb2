package io.curvefs.client.testing;

import com.google.protobuf.ByteString;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.memory.MemoryTier;
import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.tier.TieredBlockCache;
import io.curvefs.cache.tier.TieredCacheOptions;
import io.curvefs.client.file.DirtyMemoryLimiter;
import io.curvefs.client.file.object.FileBlockLister;
import io.curvefs.client.file.volume.HostIdentity;
import io.curvefs.client.file.volume.RegisteredVolumeOpener;
import io.curvefs.client.file.volume.VolumeFileIoProvider;
import io.curvefs.client.file.volume.VolumeMeters;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.pagecache.PageCache;
import io.curvefs.client.state.MountState;
import io.curvefs.client.vfs.ControlXattrs;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.client.vfs.VfsOptions;
import io.curvefs.id.InodeId;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.space.device.BlockDevice;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.io.IOException;
import java.time.Duration;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/** A mounted file system on volumes without a kernel: the VFS over a {@link LocalCluster}. */
public final class LocalVolumeMount implements AutoCloseable {
  /**
   * The timeout of a device operation. A real mount allows a quarter of the quarantine period. With
   * the short periods of tests that is one second, which an fdatasync on a busy host exceeds.
   */
  public static final Duration DEVICE_TIMEOUT = Duration.ofSeconds(60);

  public final SimpleMeterRegistry registry = new SimpleMeterRegistry();
  public final MetaClient meta;
  public final NamespaceClient namespace;
  public final VolumeFileIoProvider contents;
  public final Vfs vfs;
  public final FakeKernel kernel = new FakeKernel();
  private final PagePool pool;
  private @Nullable TieredBlockCache cache;

  public LocalVolumeMount(LocalCluster cluster, String fileSystem) throws IOException {
    this(cluster, fileSystem, UnaryOperator.identity());
  }

  public LocalVolumeMount(LocalCluster cluster, String fileSystem, MetaOptions options)
      throws IOException {
    this(cluster, fileSystem, UnaryOperator.identity(), MountState.inMemory(), options);
  }

  /**
   * @param faults wraps each volume
   */
  public LocalVolumeMount(
      LocalCluster cluster, String fileSystem, UnaryOperator<BlockDevice> faults)
      throws IOException {
    this(cluster, fileSystem, faults, MountState.inMemory());
  }

  /** Starts a worker that continues from a state. */
  public LocalVolumeMount(
      LocalCluster cluster, String fileSystem, UnaryOperator<BlockDevice> faults, MountState state)
      throws IOException {
    this(cluster, fileSystem, faults, state, MetaOptions.DEFAULTS);
  }

  public LocalVolumeMount(
      LocalCluster cluster,
      String fileSystem,
      UnaryOperator<BlockDevice> faults,
      MountState state,
      MetaOptions options)
      throws IOException {
    meta = cluster.connect(fileSystem, options, registry, state);
    namespace = new NamespaceClient(meta, options);
    pool = new PagePool(64 << 20);
    PageCache seen = new PageCache(kernel, Scheduler.SYSTEM, 1_000);
    VolumeMeters meters = new VolumeMeters();
    RegisteredVolumeOpener volumes = new RegisteredVolumeOpener(meta);
    contents =
        new VolumeFileIoProvider(
            namespace,
            meta,
            (number, bound) -> faults.apply(volumes.open(number, DEVICE_TIMEOUT)),
            HostIdentity.local(),
            new DirtyMemoryLimiter(pool, 48 << 20, Duration.ofSeconds(200)),
            LocalMount.COMMIT_AGE,
            seen,
            meters);
    meters.register(registry, contents);
    for (int number : volumes.numbers()) {
      contents.openVolume(number);
    }
    contents.startMaintenance(false);
    vfs =
        new Vfs(
            namespace,
            meta,
            contents,
            seen,
            new NoControl(),
            new VfsOptions(InodeId.ROOT, false, 32 << 20));
  }

  private static final class NoControl implements ControlXattrs {
    @Override
    public ByteString get(CallerCredentials asker, InodeId inode, String name) {
      return null;
    }

    @Override
    public boolean set(CallerCredentials asker, InodeId inode, String name, ByteString value) {
      return false;
    }
  }

  /** Makes the files that are opened from now on read through a cache in memory. */
  public void enableCache() {
    PagePool pages = new PagePool(32 << 20);
    MemoryTier memory = new MemoryTier(pages, 16 << 20, 8 << 20, System::nanoTime);
    cache =
        new TieredBlockCache(
            pages, memory, null, null, contents.blockLoader(), TieredCacheOptions.DEFAULTS);
    contents.readThrough(cache, () -> true);
  }

  /** Loads the blocks that a warmup of a file lists. */
  public void warmUp(InodeId file) throws IOException {
    FileBlockLister lister = new FileBlockLister(namespace, meta, false);
    for (SliceBlockId id : lister.partFrom(file, 0, (inode, chunk) -> true).blocks()) {
      cache.read(id).release();
    }
  }

  /** Returns the number of reads from the volumes. */
  public long deviceReads() {
    return (long) registry.get("curvefs.volume.reads").functionCounter().count();
  }

  /** Requests of one operation that were sent to metaservers. */
  public double requests(String operation) {
    var counter = registry.find("curvefs.meta.requests").tag("operation", operation).counter();
    return counter == null ? 0 : counter.count();
  }

  @Override
  public void close() {
    contents.flushAll();
    crash();
    if (pool.inUse() != 0) {
      throw new IllegalStateException(pool.inUse() + " pages are leaked");
    }
  }

  /** Ends without a last flush, as a crash does; but the session is closed. */
  public void crash() {
    if (cache != null) {
      cache.close();
    }
    contents.close();
    meta.close();
  }
}
