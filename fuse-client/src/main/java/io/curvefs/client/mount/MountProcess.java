package io.curvefs.client.mount;

import io.curvefs.client.control.MountTable;
import io.curvefs.client.file.DirtyMemoryLimiter;
import io.curvefs.client.file.FileIoProvider;
import io.curvefs.client.fuse.jnr.JnrFuseMount;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.runtime.libc.LibC;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The worker of one mount, from the end of its {@link MountStartup} to its shutdown. */
public final class MountProcess implements AutoCloseable {
  /** The environment variable in which the CSI driver names the volume of a mount. */
  public static final String CSI_VOLUME_VARIABLE = "CURVEFS_CSI_VOLUME";

  private static final Logger log = LoggerFactory.getLogger(MountProcess.class);

  /** How long files that are open at SIGTERM are still served. */
  private static final Duration GRACE = Duration.ofSeconds(10);

  /** How long the process continues to upload the write-back journal after unmount. */
  private static final Duration UPLOAD_TIMEOUT = Duration.ofMinutes(4);

  /** How long shutdown waits for an unresponsive object store or metaservers. */
  private static final Duration FLUSH_STALL_TIMEOUT = Duration.ofSeconds(60);

  /**
   * Limits the saving of mapped pages, in multiples of {@link #FLUSH_STALL_TIMEOUT}. A program that
   * keeps storing to a mapping would otherwise delay the final flush until systemd kills the mount,
   * which it does after 5 minutes.
   */
  private static final int PAGE_SYNC_TIMEOUTS_MAX = 3;

  private static final Duration UPLOAD_POLL_INTERVAL = Duration.ofSeconds(1);

  private final MountResources resources;
  private final Path mountPoint;
  private final WorkerSuccession succession;
  private final JnrFuseMount fuse;
  private final MountTable.MountEntry entry;
  private final FileIoProvider data;
  private final UnmountFlusher finalFlush;

  /**
   * Has the kernel write back the dirty pages of shared mappings. A stalled read of a mapped file
   * can block that, so it is abandoned independently of the final flush.
   */
  private final UnmountFlusher pageSync;

  private final Vfs vfs;
  private final MountWarmupController warmup;
  private final CountDownLatch unmounted = new CountDownLatch(1);
  private final CountDownLatch ended = new CountDownLatch(1);

  /**
   * Whether the backlog stays in the write-back journal at shutdown, for the next mount to upload.
   */
  private final AtomicBoolean leaveBacklog;

  private final Supplier<Optional<String>> permanentFailure;

  private volatile boolean hasSavedAll;

  MountProcess(
      Path mountPoint,
      MountTable.MountEntry entry,
      WorkerSuccession succession,
      JnrFuseMount fuse,
      Vfs vfs,
      MountWarmupController warmup,
      FileIoProvider data,
      DirtyMemoryLimiter writeBuffer,
      MountResources resources,
      AtomicBoolean leaveBacklog,
      Supplier<Optional<String>> permanentFailure) {
    this.mountPoint = mountPoint;
    this.entry = entry;
    this.succession = succession;
    this.fuse = fuse;
    this.vfs = vfs;
    this.warmup = warmup;
    this.data = data;
    this.resources = resources;
    this.leaveBacklog = leaveBacklog;
    this.permanentFailure = permanentFailure;
    this.finalFlush =
        new UnmountFlusher(
            "data that was written but not yet fsynced or closed",
            this::flushAll,
            writeBuffer::bytesUsed,
            FLUSH_STALL_TIMEOUT,
            Long.MAX_VALUE);
    this.pageSync =
        new UnmountFlusher(
            "data that was stored in a shared mapping but not yet synced",
            vfs::syncMappedPages,
            vfs.pageCache().io()::writeBacks,
            FLUSH_STALL_TIMEOUT,
            PAGE_SYNC_TIMEOUTS_MAX);
  }

  /** Tells the supervisor, if there is one, that the startup is complete. */
  public void reportServing() {
    succession.reportServing(entry.device());
  }

  /** Closes the launcher's pipe, and sends the JVM's output, such as thread dumps, to the log. */
  public void redirectStandardOutput() {
    System.out.close();
    String file = System.getProperty("curvefs.log.file", "/dev/null");
    int descriptor = LibC.INSTANCE.open(file, LibC.O_RDWR | LibC.O_APPEND, 0);
    if (descriptor >= 0) {
      LibC.INSTANCE.dup2(descriptor, 1);
      LibC.INSTANCE.close(descriptor);
    }
  }

  /**
   * Leaves the initial working directory, as daemons do, so that its file system can be unmounted.
   * Relative paths must not be used afterwards.
   */
  public void leaveWorkingDirectory() {
    LibC.INSTANCE.chdir("/");
  }

  /** Waits for the unmount, then shuts down cleanly. */
  public void serve() throws InterruptedException {
    fuse.awaitUnmounted();
    unmounted.countDown();
    close();
  }

  /**
   * Stops the mount on SIGTERM. The backlog stays in the journal only if a next mount is likely.
   */
  public void stop() throws IOException, InterruptedException {
    if (ended.getCount() > 0 && data.backlog().staged().isPresent()) {
      if (isLastMountOfHost()) {
        log.info("uploading the write-back journal first, because this host may not return");
      } else {
        leaveBacklog.set(true);
      }
    }
    unmountAndClose();
  }

  /**
   * Clouds erase the local disks of a host that stops. The CSI driver restarts its mounts by a
   * handover, so it stops them only when it leaves the node, and its container has no systemd to
   * ask.
   */
  private static boolean isLastMountOfHost() throws InterruptedException {
    return System.getenv(CSI_VOLUME_VARIABLE) != null || SystemShutdown.isInProgress();
  }

  /** Whether the mount has ended, and all data that was ever written to it is committed. */
  public boolean hasSavedAll() {
    return hasSavedAll;
  }

  /** Prevents new opens, flushes dirty data, serves open files for a grace period, and closes. */
  public void unmountAndClose() throws IOException, InterruptedException {
    if (ended.getCount() == 0) {
      return;
    }
    succession.end();
    try {
      if (!isStillMounted()) {
        log.info("{} is already unmounted; exiting", mountPoint);
      } else if (!MountPointOperations.unmount(mountPoint)) {
        log.warn("{} is in use; detaching it (lazy unmount)", mountPoint);
        if (!finalFlush.run()) {
          vfs.refuseWrites(); // no later flush is waited for
        }
        syncMappedPages();
        MountPointOperations.detach(mountPoint);
      }
      if (!unmounted.await(GRACE.toMillis(), TimeUnit.MILLISECONDS)) {
        log.warn("files of {} are still open; I/O on them will fail", mountPoint);
        syncMappedPages();
      }
    } finally {
      close();
    }
  }

  private void syncMappedPages() {
    if (!pageSync.run()) {
      succession.state().markLostData();
    }
  }

  /**
   * Whether this mount is still at the mount point, where another file system may have been mounted
   * since.
   */
  private boolean isStillMounted() throws IOException {
    return MountTable.at(mountPoint).filter(there -> there.isSame(entry)).isPresent();
  }

  @Override
  public synchronized void close() {
    if (ended.getCount() == 0) {
      return;
    }
    succession.end();
    vfs.refuseWrites();
    if (!finalFlush.run()) {
      succession.state().markLostData();
    }
    // Stop warmup first, so that it does not compete with the uploads and the next mount can resume
    // its jobs.
    resources.closeEarly(warmup);
    uploadBacklog();
    boolean isUploaded =
        data.backlog()
            .staged()
            .map(left -> left.blocks() == 0 && left.damaged().isEmpty())
            .orElse(true);
    resources.closeAll();
    hasSavedAll = isUploaded && !succession.state().hasLostData();
    log.info("{} is unmounted", mountPoint);
    ended.countDown();
  }

  /**
   * Uploads the journal's backlog unless it is to be left for the next mount or cannot be
   * committed, and logs what remains.
   */
  private void uploadBacklog() {
    long deadline = System.nanoTime() + UPLOAD_TIMEOUT.toNanos();
    try {
      while (!leaveBacklog.get()
          && permanentFailure.get().isEmpty()
          && System.nanoTime() < deadline
          && !data.backlog().awaitUploaded(UPLOAD_POLL_INTERVAL)) {}
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
    data.backlog()
        .staged()
        .filter(staged -> staged.blocks() > 0)
        .ifPresent(
            staged ->
                log.warn(
                    "{} files with {} bytes are not uploaded: they stay in {}, and the next mount"
                        + " of this file system on this host uploads them",
                    staged.files(),
                    staged.bytes(),
                    staged.directory()));
  }

  private void flushAll() {
    for (String why : data.flushForUnmount().values()) {
      succession.state().markLostData();
      log.error("dirty data was lost in the final flush: {}", why);
    }
  }
}
