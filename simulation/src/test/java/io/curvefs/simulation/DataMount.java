package io.curvefs.simulation;

import com.google.protobuf.ByteString;
import io.curvefs.cache.SharedCacheAccess;
import io.curvefs.cache.page.PagePool;
import io.curvefs.client.file.DirtyMemoryLimiter;
import io.curvefs.client.file.FileIoProvider;
import io.curvefs.client.file.ServedData;
import io.curvefs.client.file.WriteBackBacklogStats;
import io.curvefs.client.file.object.BlockSinkProvider;
import io.curvefs.client.file.object.BucketBlockLoader;
import io.curvefs.client.file.object.ObjectFileIoProvider;
import io.curvefs.client.file.writeback.Writeback;
import io.curvefs.client.file.writeback.journal.JournalSet;
import io.curvefs.client.pagecache.Kernel;
import io.curvefs.client.pagecache.PageCache;
import io.curvefs.client.vfs.CallerIdentity;
import io.curvefs.client.vfs.ControlXattrs;
import io.curvefs.client.vfs.OpenMode;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.client.vfs.VfsOptions;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.JournalClaimingObjectStore;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.slice.FileSpans;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Arrays;
import java.util.SplittableRandom;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/**
 * A mount's real code for file data, without local caches or read-ahead. File locks have threads of
 * their own, so they must not be used through it.
 */
public final class DataMount {
  public static final CallerIdentity CALLER = new CallerIdentity(1000, 1000);

  /** Allocated on demand. Never full, because the wait for memory is outside the scheduler. */
  private static final long BUFFER_BYTES = 64 << 20;

  private static final Duration STALL_TIMEOUT = Duration.ofSeconds(130);
  private static final Duration COMMIT_AGE = Duration.ofSeconds(30);

  private static final Duration UPLOAD_DEADLINE = Duration.ofSeconds(30);
  private static final Duration RETRY_PAUSE = Duration.ofMillis(500);

  /** Makes a dead drive count as lost after 10 s, which is within a run's faults. */
  private static final Duration SHORT_RETRY_PAUSE = Duration.ofMillis(5);

  private final Vfs vfs;
  private final ObjectFileIoProvider data;
  private final @Nullable JournalDisk disk;

  /** Creates a data path without write-back, whose kernel caches nothing. */
  public DataMount(SimulatedMount mount) {
    this(mount, Kernel.NONE);
  }

  public DataMount(SimulatedMount mount, Kernel kernel) {
    this(mount, kernel, null);
  }

  DataMount(SimulatedMount mount, Kernel kernel, @Nullable SharedCacheAccess shared) {
    this(mount, kernel, shared, mount.store(), null, null);
  }

  /** Creates a data path with write-back, which also uploads what earlier mounts have left. */
  public static DataMount withJournal(SimulatedMount mount, JournalDisk disk) throws IOException {
    return withJournal(mount, Kernel.NONE, null, disk);
  }

  public static DataMount withJournal(
      SimulatedMount mount, Kernel kernel, @Nullable SharedCacheAccess shared, JournalDisk disk)
      throws IOException {
    String uuid = mount.meta().fileSystem().getUuid();
    JournalSet journal = disk.open(mount.process(), UUID.fromString(uuid));
    ObjectStore claiming =
        new JournalClaimingObjectStore(mount.store(), uuid, journal.names(), () -> false);
    return new DataMount(
        mount,
        kernel,
        shared,
        new SlowUplink(claiming, mount.process(), disk::uploadDelay),
        disk,
        journal);
  }

  private DataMount(
      SimulatedMount mount,
      Kernel kernel,
      @Nullable SharedCacheAccess shared,
      ObjectStore store,
      @Nullable JournalDisk disk,
      @Nullable JournalSet journal) {
    this.disk = disk;
    SimulatedProcess process = mount.process();
    BucketBlockLoader loader =
        new BucketBlockLoader(mount.namespace(), mount.meta(), store, mount.meta().clock());
    PageCache kernelCache = new PageCache(kernel, process, 10_000);
    data =
        new ObjectFileIoProvider(
            mount.namespace(),
            mount.meta(),
            loader,
            new UncachedBlockReader(
                journal == null ? loader : Writeback.source(journal, loader), shared),
            newBuffer(process),
            mount.meta().clock(),
            COMMIT_AGE,
            kernelCache,
            journal == null
                ? BlockSinkProvider.BUCKET
                : Writeback.over(
                    journal,
                    () -> true,
                    UPLOAD_DEADLINE,
                    BUFFER_BYTES / 2,
                    journal.all().size() == 1 ? RETRY_PAUSE : SHORT_RETRY_PAUSE));
    vfs = newVfs(mount, data, kernelCache);
  }

  public static DirtyMemoryLimiter newBuffer(SimulatedProcess process) {
    return new DirtyMemoryLimiter(
        new PagePool(BUFFER_BYTES), BUFFER_BYTES, STALL_TIMEOUT, process::nanoTime);
  }

  public static Vfs newVfs(SimulatedMount mount, FileIoProvider data, PageCache kernelCache) {
    Vfs vfs =
        new Vfs(
            mount.namespace(),
            mount.meta(),
            data,
            kernelCache,
            new NoControlXattrs(),
            new VfsOptions(InodeId.ROOT, false, 0));
    vfs.resume();
    return vfs;
  }

  public Vfs vfs() {
    return vfs;
  }

  public FileIoProvider data() {
    return data;
  }

  WriteBackBacklogStats backlog() {
    return data.backlog().staged().orElseThrow();
  }

  /** Journals an open file's data without a mark, as when a save fills a block. */
  void makeDurable(InodeId file) throws IOException {
    data.find(file).makeDurable();
  }

  /** Makes the mount forget what it has served of an open file, as too many ranges do. */
  public void forgetServedData(InodeId file, long dataVersion) {
    ServedData served = data.find(file).served();
    served.stop();
    served.start(Long.MAX_VALUE);
    served.onReplaced(FileSpans.ALL, dataVersion);
  }

  void bypassJournal(InodeId file, boolean bypasses) {
    data.find(file).setBypassesJournal(bypasses);
  }

  /** Returns the disk of the journal, or null without write-back. */
  public @Nullable JournalDisk disk() {
    return disk;
  }

  /** Returns bytes that depend only on the seed. */
  public static byte[] content(long seed, int length) {
    byte[] bytes = new byte[length];
    new SplittableRandom(seed).nextBytes(bytes);
    return bytes;
  }

  /** Creates, writes and closes a file. After a failure it may exist, with or without the data. */
  public InodeId create(InodeId directory, ByteString name, byte[] content) throws IOException {
    long handle = vfs.handles().createOpen(CALLER, directory, name, 0644).handle();
    InodeId inode = vfs.handles().inodeOf(handle);
    writeAndClose(handle, 0, content);
    return inode;
  }

  /** Opens, writes and closes a file. After a failure the write may still take effect. */
  public void overwrite(InodeId inode, long offset, byte[] content) throws IOException {
    writeAndClose(vfs.handles().open(inode, OpenMode.WRITE).handle(), offset, content);
  }

  private void writeAndClose(long handle, long offset, byte[] content) throws IOException {
    try {
      vfs.writes().writeFully(handle, offset, ByteBuffer.wrap(content));
      vfs.writes().flushOnClose(handle);
    } finally {
      vfs.handles().release(handle);
    }
  }

  /** Opens a small file and reads all of it. */
  public byte[] read(InodeId inode) throws IOException {
    long handle = vfs.handles().open(inode, OpenMode.READ).handle();
    try {
      return read(handle, 0, Math.toIntExact(vfs.attributes().get(inode).length()));
    } finally {
      vfs.handles().release(handle);
    }
  }

  /** Reads a range of an open file; less if the file ends before. */
  public byte[] read(long handle, long offset, int length) throws IOException {
    ByteBuffer buffer = ByteBuffer.allocate(length);
    return Arrays.copyOf(buffer.array(), vfs.reads().read(handle, offset, buffer));
  }

  private static final class NoControlXattrs implements ControlXattrs {
    @Override
    public @Nullable ByteString get(CallerCredentials caller, InodeId inode, String name) {
      return null;
    }

    @Override
    public boolean set(CallerCredentials caller, InodeId inode, String name, ByteString value) {
      return false;
    }
  }
}
