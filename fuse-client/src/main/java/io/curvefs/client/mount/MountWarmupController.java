package io.curvefs.client.mount;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.curvefs.cache.WarmupCacheAccess;
import io.curvefs.cache.queue.AbandonableCallRunner;
import io.curvefs.client.control.TreeProtocol;
import io.curvefs.client.file.FileIo;
import io.curvefs.client.file.FileIoProvider;
import io.curvefs.client.file.ReadPatternTracker;
import io.curvefs.client.job.JobBudget;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.OpenedInode;
import io.curvefs.client.meta.namespace.ListingFilter;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.mount.options.MountOptions;
import io.curvefs.client.tree.TreeJob;
import io.curvefs.client.tree.control.CallerMounts;
import io.curvefs.client.tree.control.CallerProcess;
import io.curvefs.client.vfs.ControlXattrs;
import io.curvefs.client.vfs.OpenListener;
import io.curvefs.client.warmup.MountWarmupNamespace;
import io.curvefs.client.warmup.WarmupCaller;
import io.curvefs.client.warmup.WarmupJobs;
import io.curvefs.client.warmup.WarmupSubmitJob;
import io.curvefs.client.warmup.WarmupView;
import io.curvefs.client.warmup.WarmupXattrs;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.MountCacheReport;
import io.curvefs.proto.MountJob;
import io.curvefs.proto.WarmupQuery;
import io.curvefs.proto.WarmupReply;
import io.micrometer.core.instrument.MeterRegistry;
import io.netty.util.concurrent.DefaultThreadFactory;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.InstantSource;
import java.util.Base64;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Manages the warmup jobs of a mount. If the job store cannot be opened the mount still works, but
 * warmup requests fail until it can be. Thread-safe.
 */
final class MountWarmupController implements ControlXattrs, OpenListener, AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(MountWarmupController.class);
  private static final String NOTHING_TO_WARM =
      "its files are on volumes, and it has no cache to warm: mount with -o cache_dir=DIR and a"
          + " cache_size above 0, or bind memcached servers with 'curvefs cachecluster bind'";
  private static final int READ_BYTES = 1 << 20;
  private static final long RETRY_NANOS = TimeUnit.SECONDS.toNanos(10);

  private final NamespaceClient namespace;
  private final MetaClient meta;
  private final FileIoProvider data;
  private final MountCaches caches;
  private final InodeId root;
  private final ListingFilter filter;
  private final Path mountPoint;
  private final Path directory;
  private final MountControlAuthorizer authorizer;
  private final CallerMounts mounts;
  private final boolean acls;
  private final boolean readOnly;
  private final long transferBytes;
  private final JobBudget budget;
  private final MeterRegistry registry;

  private volatile @Nullable ActiveWarmup open;

  /**
   * The last attempt to open the job store, or null if there was none. It may never complete if the
   * disk hangs.
   */
  @GuardedBy("this")
  private @Nullable CompletableFuture<ActiveWarmup> opening;

  @GuardedBy("this")
  private boolean closed;

  private record ActiveWarmup(WarmupJobs jobs, WarmupXattrs curveFs) {}

  MountWarmupController(
      NamespaceClient namespace,
      MetaClient meta,
      DataPath path,
      InodeId root,
      MountControlAuthorizer authorizer,
      CallerMounts mounts,
      Path mountPoint,
      MountOptions options,
      long transferBytes,
      JobBudget budget,
      MeterRegistry registry) {
    this.namespace = namespace;
    this.meta = meta;
    this.data = path.fileIoProvider();
    this.caches = path.caches();
    this.root = root;
    this.filter = new ListingFilter(namespace, options.listsSnapshots());
    this.mountPoint = mountPoint;
    this.directory =
        directory(
            options.diskCache().directories().get(0), meta.fileSystem().getUuid(), mountPoint);
    this.authorizer = authorizer;
    this.mounts = mounts;
    this.acls = options.acls();
    this.readOnly = options.readOnly();
    this.transferBytes = transferBytes;
    this.budget = budget;
    this.registry = registry;
  }

  /** Returns the directory that stores the jobs of a mount point. */
  static Path directory(Path cacheDirectory, String fileSystemUuid, Path mountPoint) {
    UUID name = UUID.nameUUIDFromBytes(mountPoint.toString().getBytes(StandardCharsets.UTF_8));
    return cacheDirectory.resolve("warmup").resolve(fileSystemUuid).resolve(name.toString());
  }

  /** Resumes the jobs of earlier mounts, now or as soon as the job store can be opened. */
  void start() {
    String problem = unavailableReason();
    if (!problem.isEmpty() && caches.areEnabled()) {
      log.warn("warmup is unavailable for now: {}", problem);
      new DefaultThreadFactory("warmup-retry", true).newThread(this::retryOpen).start();
    }
  }

  /** Returns the state of the caches and of their warmups, for a heartbeat. Does not block. */
  MountCacheReport cacheReport() {
    MountCacheReport.Builder report =
        caches.report().setSharedCache(meta.routing().getCacheCluster().getName());
    ActiveWarmup opened = open;
    if (opened != null) {
      report
          .setRunningWarmups(opened.jobs().runningWarmups())
          .setFailedWarmups(opened.jobs().recentlyFailedWarmups());
    }
    return report.build();
  }

  private void retryOpen() {
    try {
      while (!awaitClosed() && !unavailableReason().isEmpty()) {}
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  /** Waits one retry interval for the mount to close, and returns whether it has. */
  private synchronized boolean awaitClosed() throws InterruptedException {
    if (!closed) {
      TimeUnit.NANOSECONDS.timedWait(this, RETRY_NANOS);
    }
    return closed;
  }

  /** Returns a one-line reason why warmup is unavailable, or an empty string if it is available. */
  private String unavailableReason() {
    try {
      open();
      return "";
    } catch (IOException e) {
      return String.valueOf(e.getMessage());
    }
  }

  private ActiveWarmup open() throws IOException {
    ActiveWarmup opened = open;
    return opened == null
        ? AbandonableCallRunner.await(
            "the disk of " + directory, opening(), AbandonableCallRunner.RESPONSE_TIMEOUT)
        : opened;
  }

  /**
   * Returns the pending or successful attempt to open the job store, and starts a new one if
   * necessary.
   */
  private synchronized CompletableFuture<ActiveWarmup> opening() throws IOException {
    if (closed) {
      throw new IOException("the mount is shutting down");
    }
    if (!caches.areEnabled()) {
      throw new IOException(NOTHING_TO_WARM);
    }
    CompletableFuture<ActiveWarmup> attempt = opening;
    if (attempt == null || attempt.isCompletedExceptionally()) {
      attempt = AbandonableCallRunner.start("warmup-open", () -> openNow(caches.blocks().tiers()));
      opening = attempt;
    }
    return attempt;
  }

  private ActiveWarmup openNow(WarmupCacheAccess filled) throws IOException {
    WarmupJobs jobs =
        new WarmupJobs(
            new MountWarmupNamespace(namespace, meta, filter, root, readOnly),
            ByteString.copyFromUtf8(mountPoint.toString()),
            filled,
            directory,
            transferBytes,
            budget,
            registry,
            InstantSource.system(),
            System::nanoTime);
    ActiveWarmup opened =
        new ActiveWarmup(jobs, new WarmupXattrs(jobs, mountPoint.toString(), this::read));
    synchronized (this) {
      if (!closed) {
        open = opened;
        return opened;
      }
    }
    jobs.close();
    throw new IOException("the mount has shut down");
  }

  @Override
  public @Nullable ByteString get(CallerCredentials caller, InodeId inode, String name)
      throws IOException {
    if (name.startsWith(TreeProtocol.WARMUPS)) {
      return answer(caller, inode, name.substring(TreeProtocol.WARMUPS.length())).toByteString();
    }
    try {
      return switch (name) {
        case WarmupXattrs.OP -> open().curveFs.get(warmupCaller(caller, inode), inode);
        case WarmupXattrs.LIST -> open().curveFs.list(warmupCaller(caller, inode));
        default -> throw new ErrorCodeException(ErrorCode.EOPNOTSUPP);
      };
    } catch (IOException e) {
      throw refusal(e);
    }
  }

  /** A warmup that cannot start concerns only its user, like one that fails. */
  private static ErrorCodeException refusal(IOException failure) {
    return failure instanceof ErrorCodeException coded
        ? coded
        : ErrorCodeException.forUser(ErrorCode.EIO, String.valueOf(failure.getMessage()));
  }

  private WarmupReply answer(CallerCredentials caller, InodeId inode, String encoded) {
    try {
      WarmupQuery query = WarmupQuery.parseFrom(Base64.getDecoder().decode(encoded));
      if (!query.hasList() && !query.hasStatus()) {
        authorizer.requireWarmups(caller, inode);
      }
      WarmupReply reply = view(open(), caller, inode).answer(query);
      return query.hasList()
          ? reply.toBuilder().setPinnedBytes(caches.report().getDiskPinnedBytes()).build()
          : reply;
    } catch (IOException | IllegalArgumentException e) {
      return WarmupReply.newBuilder().setRefusal(String.valueOf(e.getMessage())).build();
    }
  }

  /** Returns the tree job that submits a warmup. */
  TreeJob newSubmitJob(CallerCredentials caller, InodeId inode) {
    try {
      authorizer.requireWarmups(caller, inode);
      WarmupSubmitJob submission =
          new WarmupSubmitJob(
              warmupCaller(caller, inode).asOwner(),
              subtree(inode),
              CallerProcess.of(caller, false, acls).pid());
      return job -> submission.run(job, open().jobs);
    } catch (ErrorCodeException e) {
      return job -> job.fail(e); // an errno alone would not tell the user what to do
    }
  }

  @Override
  public boolean set(CallerCredentials caller, InodeId inode, String name, ByteString value)
      throws IOException {
    if (name.equals(WarmupXattrs.OP)) {
      // The paths start at the mount's root, which a bind mount may hide from the caller.
      if (!inode.equals(root) && !mounts.hasWholeMount(CallerProcess.of(caller, false, acls))) {
        authorizer.require(caller);
      }
      try {
        open().curveFs.set(warmupCaller(caller, root), inode, value);
      } catch (IOException e) {
        throw refusal(e);
      }
      return true;
    }
    return false;
  }

  /** Returns the unfinished jobs that a caller may see. */
  List<MountJob> list(CallerCredentials caller, InodeId inode) {
    ActiveWarmup opened = open;
    return opened == null ? List.of() : view(opened, caller, inode).unfinished();
  }

  private WarmupView view(ActiveWarmup opened, CallerCredentials caller, InodeId inode) {
    return new WarmupView(opened.jobs, subtree(inode), warmupCaller(caller, inode));
  }

  private @Nullable InodeId subtree(InodeId inode) {
    return inode.equals(root) ? null : inode;
  }

  /** Root keeps its privileges in another pid namespace, where they cannot be verified. */
  private WarmupCaller warmupCaller(CallerCredentials caller, InodeId inode) {
    return new WarmupCaller(
        caller.uid(),
        authorizer.isAdmin(caller),
        () -> authorizer.admits(caller),
        () -> authorizer.admits(caller, inode),
        () -> {
          CallerProcess process = CallerProcess.of(caller, caller.uid() == 0, acls);
          return process.credentials().withMountPoints(mounts.of(process));
        });
  }

  @Override
  public void opened(InodeId inode) {
    ActiveWarmup opened = open;
    if (opened != null) {
      opened.jobs.opened(inode);
    }
  }

  @Override
  public void closed(InodeId inode) {
    ActiveWarmup opened = open;
    if (opened != null) {
      opened.jobs.closed(inode);
    }
  }

  private void read(InodeId inode, WarmupXattrs.MountFileReader.ContentConsumer consumer)
      throws IOException {
    if (!namespace.attributes(inode).isRegular()) {
      throw new ErrorCodeException(ErrorCode.EINVAL);
    }
    OpenedInode opened = namespace.open(inode);
    try {
      FileIo file = data.open(inode);
      try {
        file.opened(opened);
        Attributes attributes = file.withUncommitted(opened::attributes);
        if (opened.attributes().pending().stream()
            .anyMatch(mark -> !meta.pendingWrites().holds(mark.getWriter()))) {
          throw new ErrorCodeException(
              ErrorCode.EAGAIN,
              "another host has not uploaded the list yet: see 'curvefs writeback status'");
        }
        consumer.take(new FileContent(file, attributes));
      } finally {
        data.close(file);
      }
    } finally {
      namespace.close(inode);
    }
  }

  /** Reads an open file of the mount from its start. */
  private static final class FileContent extends InputStream {
    private final FileIo file;
    private final Attributes attributes;
    private final ReadPatternTracker pattern;
    private final ByteBuffer buffer = ByteBuffer.allocateDirect(READ_BYTES).flip();
    private long offset;

    FileContent(FileIo file, Attributes attributes) {
      this.file = file;
      this.attributes = attributes;
      this.pattern = file.stream(READ_BYTES);
    }

    @Override
    public int read() throws IOException {
      return fill() ? Byte.toUnsignedInt(buffer.get()) : -1;
    }

    @Override
    public int read(byte[] into, int start, int length) throws IOException {
      if (!fill()) {
        return -1;
      }
      int count = Math.min(length, buffer.remaining());
      buffer.get(into, start, count);
      return count;
    }

    private boolean fill() throws IOException {
      if (!buffer.hasRemaining() && offset < attributes.length()) {
        offset += file.read(pattern, offset, buffer.clear(), attributes);
        buffer.flip();
      }
      return buffer.hasRemaining();
    }
  }

  @Override
  public void close() throws IOException {
    synchronized (this) {
      closed = true;
      notifyAll();
    }
    ActiveWarmup opened = open;
    if (opened != null) {
      opened.jobs.close();
    }
  }
}
