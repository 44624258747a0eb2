package io.curvefs.client.fuse.jnr;

import io.curvefs.cache.queue.AbandonableCallRunner;
import io.curvefs.client.accesslog.AccessLog;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.error.ErrorCode;
import io.curvefs.runtime.libc.LibC;
import io.curvefs.runtime.libc.NativeMemory;
import io.curvefs.runtime.time.WallClock;
import io.micrometer.core.instrument.MeterRegistry;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.List;
import jnr.ffi.LibraryLoader;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A mount through libfuse 2, with larger requests than libfuse negotiates ({@link
 * FuseInitHandshake}). Dedicated threads serve the session, because libfuse constantly starts and
 * stops its own, which is expensive in the JVM. Mounted from construction until the kernel
 * disconnects.
 */
public final class JnrFuseMount {
  private static final Logger log = LoggerFactory.getLogger(JnrFuseMount.class);

  /** struct fuse_args: argc, argv, allocated. */
  private static final int ARGS_BYTES = 24;

  /** struct fuse_out_header: len, error, unique. */
  private static final int OUT_HEADER_BYTES = 16;

  /** Read-ahead and asynchronous direct I/O of all processes; more would queue in the kernel. */
  private static final int MAX_BACKGROUND = 1024;

  /**
   * How long to wait after the unmount for remaining requests, such as file releases that no
   * process waits for.
   */
  private static final Duration DRAIN_TIMEOUT = Duration.ofSeconds(30);

  private final LibFuse libFuse;

  /** The mount point as a C string. */
  private final long mountPointAddress;

  private final FuseReplies replies;
  private final FuseCallbackTable callbacks;
  private final long channel;
  private final long session;
  private final FuseRequestLoop loop;
  private final FuseRequestThreadPool threads;
  private final PageInvalidator pages;

  /**
   * Mounts the file system.
   *
   * @param accessLog receives a line for each request; null disables it
   * @throws IOException if libfuse is missing or the mount fails; the message says what to do
   */
  public JnrFuseMount(
      Path mountPoint,
      Vfs vfs,
      FuseOptions options,
      WallClock clock,
      MeterRegistry registry,
      @Nullable AccessLog accessLog)
      throws IOException {
    this.libFuse = load();
    AccessLoggingFuseCallbacks trace =
        accessLog == null
            ? null
            : new AccessLoggingFuseCallbacks(accessLog, libFuse, InstantSource.system());

    FuseMetrics metrics = new FuseMetrics(registry);
    this.replies =
        new FuseReplies(
            libFuse,
            seconds(options.attributeTimeout()),
            seconds(options.entryTimeout()),
            seconds(options.negativeTimeout()),
            metrics,
            trace == null ? errno -> {} : trace::failed);
    this.mountPointAddress = string(FileNameCodec.bytes(mountPoint));
    long args = arguments(options);
    this.channel = libFuse.fuse_mount(mountPointAddress, args);
    if (channel == 0) {
      throw new IOException(
          "cannot mount on "
              + mountPoint
              + ": see the libfuse error above; the mount point must be an empty directory, and"
              + " /dev/fuse must be accessible");
    }
    this.pages = new PageInvalidator(this::dropPages);
    if (options.noOpen()) {
      vfs.setStalePageListener(pages);
    } else {
      vfs.paths().track(new DentryInvalidator(libFuse, channel, vfs.root()));
    }

    vfs.trees()
        .setKernel(
            new DentryInvalidator(libFuse, channel, vfs.root())::invalidateBlocking,
            inode ->
                invalidateAttributes(
                    inode.equals(vfs.root()) ? FuseRequestRunner.KERNEL_ROOT : inode.value()));

    FuseOpcodeTranslator newer = new FuseOpcodeTranslator();
    PassthroughFiles localFiles =
        options.localFiles().isEmpty()
            ? null
            : new PassthroughFiles(libFuse.fuse_chan_fd(channel), metrics);
    InFlightFuseRequests inFlight =
        new InFlightFuseRequests(FatalSignalDetector::isKilled, this::interrupt, System::nanoTime);
    this.threads =
        new FuseRequestThreadPool(options.threads(), this::serve, inFlight::check, DRAIN_TIMEOUT);
    FuseRequestRunner requests = new FuseRequestRunner(vfs, replies, metrics);
    this.callbacks = new FuseCallbackTable(requests, trace);
    if (!options.localLocks()) {
      vfs.locks().setPageInvalidator(inode -> dropPages(inode.value()));
      new FuseLockCallbacks(vfs.locks(), replies, inFlight).install(callbacks);
    }
    new FuseFileRangeCallbacks(vfs, replies, requests, newer).install(callbacks);
    new FuseXattrHandlers(vfs.xattrs(), replies, requests, options.acls()).install(callbacks);
    new FuseOperations(
            vfs,
            replies,
            metrics,
            requests,
            clock,
            this::invalidateAttributes,
            pages,
            options.noOpen(),
            localFiles,
            newer)
        .install(callbacks);
    this.session = libFuse.fuse_lowlevel_new(args, callbacks.address(), FuseCallbackTable.BYTES, 0);
    if (session == 0) {
      libFuse.fuse_unmount(mountPointAddress, channel);
      throw new IOException(
          "libfuse rejected the mount options " + options.more() + ": see its error above");
    }
    libFuse.fuse_session_add_chan(session, channel);
    this.loop = new FuseRequestLoop(libFuse, session, channel, newer, inFlight);
    handshake(options, localFiles);
    threads.start();
  }

  private static LibFuse load() throws IOException {
    try {
      return LibraryLoader.create(LibFuse.class).failImmediately().load("libfuse.so.2");
    } catch (UnsatisfiedLinkError e) {
      throw new IOException(
          "libfuse 2 is missing: install it; it can coexist with libfuse 3 (apt-get install"
              + " libfuse2; Debian 13, Ubuntu 24.04 and later: libfuse2t64)",
          e);
    }
  }

  private static double seconds(Duration duration) {
    return duration.toNanos() / 1e9;
  }

  private static long arguments(FuseOptions options) {
    List<String> all = new ArrayList<>();
    all.add("fsname=" + options.source().replace(",", "\\,"));
    all.add("subtype=curvefs");
    all.add("default_permissions");
    all.add("big_writes");
    all.add("max_write=" + FuseReplies.DATA_BYTES_MAX);
    all.add("max_read=" + FuseReplies.DATA_BYTES_MAX);
    all.add("max_readahead=" + FuseReplies.DATA_BYTES_MAX);
    all.add("max_background=" + MAX_BACKGROUND);
    if (options.readOnly()) {
      all.add("ro");
    }
    if (options.allowOther()) {
      all.add("allow_other");
    }
    all.addAll(options.more());
    List<String> arguments = List.of("curvefs", "-o", String.join(",", all));
    long argv = NativeMemory.allocate(8L * (arguments.size() + 1));
    for (int i = 0; i < arguments.size(); i++) {
      NativeMemory.putLong(
          argv + 8L * i, string(arguments.get(i).getBytes(StandardCharsets.UTF_8)));
    }
    long args = NativeMemory.allocate(ARGS_BYTES);
    NativeMemory.putInt(args, arguments.size());
    NativeMemory.putLong(args + 8, argv);
    return args;
  }

  private static long string(byte[] text) {
    long address = NativeMemory.allocate(text.length + 1L);
    NativeMemory.putString(address, text);
    return address;
  }

  private void handshake(FuseOptions options, @Nullable PassthroughFiles localFiles)
      throws IOException {
    boolean done = false;
    try {
      new FuseInitHandshake(libFuse, session, channel)
          .run(FuseReplies.DATA_BYTES_MAX, localFiles != null, options.acls());
      if (localFiles != null) {
        checkPassthrough(options.localFiles(), localFiles);
      }
      done = true;
    } finally {
      if (!done) {
        libFuse.fuse_unmount(mountPointAddress, channel);
      }
    }
  }

  /**
   * Checks that passthrough works. Directories on a hung or failing disk are used later, or read
   * through this process.
   */
  private static void checkPassthrough(List<Path> directories, PassthroughFiles localFiles)
      throws IOException {
    try {
      AbandonableCallRunner.await(
          "one of " + directories,
          AbandonableCallRunner.start("passthrough-check", () -> checkAny(directories, localFiles)),
          AbandonableCallRunner.RESPONSE_TIMEOUT);
    } catch (AbandonableCallRunner.WorkTimeoutException e) {
      log.warn("cannot check whether FUSE passthrough works: {}", e.getMessage());
    }
  }

  /**
   * Returns whether the kernel accepts backing files from one of the directories; false if there
   * are none.
   */
  private static boolean checkAny(List<Path> directories, PassthroughFiles localFiles)
      throws IOException {
    IOException failure = null;
    for (Path directory : directories) {
      try {
        localFiles.check(directory);
        return true;
      } catch (IOException e) {
        failure = e;
      }
    }
    if (failure != null) {
      throw failure;
    }
    return false;
  }

  private FuseRequestThreadPool.ExitReason serve() {
    try {
      return loop.run(threads);
    } finally {
      replies.releaseScratch();
    }
  }

  /**
   * Fails a request with EINTR, bypassing libfuse, which ignores that its own later reply is
   * rejected.
   */
  private void interrupt(long unique) {
    long reply = NativeMemory.allocate(OUT_HEADER_BYTES);
    NativeMemory.putInt(reply, OUT_HEADER_BYTES);
    NativeMemory.putInt(reply + 4, -ErrorCode.EINTR.code());
    NativeMemory.putLong(reply + 8, unique);
    LibC.INSTANCE.write(libFuse.fuse_chan_fd(channel), reply, OUT_HEADER_BYTES);
    NativeMemory.free(reply);
  }

  /** Invalidates the kernel's cached attributes of an inode, including its length. */
  private void invalidateAttributes(long kernelInode) {
    notifyKernel(kernelInode, -1);
  }

  /**
   * Invalidates the cached attributes and all cached pages. Waits for reads of those pages that are
   * in flight.
   */
  private void dropPages(long kernelInode) {
    notifyKernel(kernelInode, 0);
  }

  private void notifyKernel(long kernelInode, long offset) {
    int result = libFuse.fuse_lowlevel_notify_inval_inode(channel, kernelInode, offset, 0);
    if (result != 0) {
      log.debug("inode {} is not cached by the kernel: {}", kernelInode, result);
    }
  }

  /** See {@link io.curvefs.client.mount.MountProcess#leaveWorkingDirectory}. */
  public void leaveWorkingDirectory() {
    LibC.INSTANCE.chdir("/");
  }

  /**
   * Waits until the file system is unmounted and every request has been answered, except those
   * blocked on a hung disk.
   */
  public void awaitUnmounted() throws InterruptedException {
    threads.awaitEnd();
    pages.close();
  }
}
