package io.curvefs.client.mount;

import com.google.protobuf.ByteString;
import io.curvefs.cache.memory.MemoryTier;
import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.tier.TieredBlockCache;
import io.curvefs.cache.tier.TieredCacheOptions;
import io.curvefs.client.file.DirtyMemoryLimiter;
import io.curvefs.client.file.object.BlockSinkProvider;
import io.curvefs.client.file.object.BucketBlockLoader;
import io.curvefs.client.file.object.ObjectFileIoProvider;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.tree.TreeServices;
import io.curvefs.client.vfs.ControlXattrs;
import io.curvefs.client.vfs.KernelCacheTracker;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.client.vfs.VfsOptions;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.objectstore.s3.S3ObjectStore;
import io.curvefs.runtime.time.WallClock;
import java.io.IOException;
import org.jspecify.annotations.Nullable;

/**
 * What tree jobs need of a mount, without FUSE, for a file system in a bucket. It contacts the
 * bucket only when a job transfers data.
 */
public final class HeadlessMount implements AutoCloseable {
  private static final long BUFFER_BYTES = 16L << 20;

  private final ObjectStore objects;
  private final BucketBlockLoader bucket;
  private final TieredBlockCache cache;
  private final ObjectFileIoProvider data;
  private final TreeServices services;

  /** Uses a session, which the caller closes afterwards. */
  public HeadlessMount(NamespaceClient namespace) throws IOException {
    PagePool pool = new PagePool(4 * BUFFER_BYTES);
    MemoryTier memory = new MemoryTier(pool, BUFFER_BYTES, BUFFER_BYTES, System::nanoTime);
    DirtyMemoryLimiter writeBuffer =
        new DirtyMemoryLimiter(pool, BUFFER_BYTES, namespace.options().operationMax());
    KernelCacheTracker kernel = new KernelCacheTracker(namespace.options().knownFiles());
    this.objects =
        S3ObjectStore.open(
            new BucketLocationSupplier(namespace.meta()::fileSystem), S3ConnectionLimits.DEFAULTS);
    this.bucket = new BucketBlockLoader(namespace, objects, WallClock.SYSTEM);
    this.cache =
        new TieredBlockCache(pool, memory, null, null, bucket, TieredCacheOptions.DEFAULTS);
    this.data =
        new ObjectFileIoProvider(
            namespace,
            bucket,
            cache,
            writeBuffer,
            WallClock.SYSTEM,
            DataPath.COMMIT_AGE,
            kernel,
            BlockSinkProvider.BUCKET);
    VfsOptions options = new VfsOptions(InodeId.ROOT, false, BUFFER_BYTES);
    this.services =
        new TreeServices(namespace, new Vfs(namespace, data, kernel, new NoControl(), options));
  }

  public TreeServices services() {
    return services;
  }

  @Override
  public void close() {
    try (objects;
        bucket;
        cache;
        data) {
      services.vfs().locks().close();
    }
  }

  private static final class NoControl implements ControlXattrs {
    @Override
    public @Nullable ByteString get(
        ControlXattrs.CallerCredentials caller, InodeId inode, String name) {
      return null;
    }

    @Override
    public boolean set(
        ControlXattrs.CallerCredentials caller, InodeId inode, String name, ByteString value) {
      return false;
    }
  }
}
