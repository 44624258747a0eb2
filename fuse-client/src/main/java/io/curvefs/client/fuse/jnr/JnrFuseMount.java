package io.curvefs.client.fuse.jnr;

import io.curvefs.cache.queue.AbandonableCallRunner;
import io.curvefs.client.accesslog.AccessLog;
import io.curvefs.client.activity.JobAccounting;
import io.curvefs.client.activity.MountTroubleTracker;
import io.curvefs.client.pagecache.PageCache;
import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.runtime.libc.NativeMemory;
import io.curvefs.runtime.time.WallClock;
import io.micrometer.core.instrument.FunctionCounter;
import io.micrometer.core.instrument.MeterRegistry;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import jnr.ffi.LibraryLoader;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A mount through libfuse 2, with larger requests than libfuse negotiates ({@link
 * FuseInitHandshake}). Dedicated threads serve the session, because libfuse constantly starts and
 * stops its own, which is expensive in the JVM. Serves from {@link #start} until the kernel
 * disconnects.
 */
public final class JnrFuseMount {
  private static final Logger log = LoggerFactory.getLogger(JnrFuseMount.class);

  /** struct fuse_args: argc, argv, allocated. */
  private static final int ARGS_BYTES = 24;

  /** Read-ahead and asynchronous direct I/O of all processes; more would queue in the kernel. */
  private static final int MAX_BACKGROUND = 1024;

  /**
   * How long to wait after the unmount for remaining requests, such as file releases that no
   * process waits for.
   */
  private static final Duration DRAIN_TIMEOUT = Duration.ofSeconds(30);

  /** Resent requests are first in the kernel's queue, so all have arrived by this time. */
  private static final Duration RESEND_PERIOD = Duration.ofSeconds(10);

  private static final long RESEND_POLL_MILLIS = 100;

  private final LibFuse libFuse;
  private final Vfs vfs;
  private final MountState state;
  private final FuseConnection connection;
  private final FuseRequestGate gate = new FuseRequestGate();
  private final InFlightFuseRequests inFlight;

  /** The mount point as a C string. */
  private final long mountPointAddress;

  private final FuseReplies replies;
  private final ReadBufferPool readBuffers = new ReadBufferPool();
  private final FuseCallbackTable callbacks;
  private final long channel;
  private final long session;
  private final FuseRequestLoop loop;
  private final FuseRequestThreadPool threads;

  /**
   * Mounts the file system, unless the connection is inherited.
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
      JobAccounting jobs,
      MountTroubleTracker troubles,
      @Nullable AccessLog accessLog,
      MountState state,
      FuseConnection connection,
      KernelNotifier kernel)
      throws IOException {
    this.vfs = vfs;
    this.state = state;
    this.connection = connection;
    this.libFuse = load();
    AccessLoggingFuseCallbacks trace =
        accessLog == null ? null : new AccessLoggingFuseCallbacks(accessLog, libFuse, jobs);

    FuseMetrics metrics = new FuseMetrics(registry, jobs);
    this.replies =
        new FuseReplies(
            libFuse,
            inode ->
                options.noOpen()
                    ? options.attributeTimeout()
                    : vfs.snapshots()
                        .attributeTimeout(
                            inode, vfs.attributeTimeout(inode, options.attributeTimeout())),
            seconds(options.negativeTimeout()),
            metrics,
            options.idmap() && IdmapCaller.seesCallers(state, connection.isInherited()),
            trace == null ? errno -> {} : trace::failed);
    this.mountPointAddress = string(FileNameCodec.bytes(mountPoint));
    this.channel =
        connection.isInherited()
            ? libFuse.fuse_kern_chan_new(connection.descriptor())
            : libFuse.fuse_mount(mountPointAddress, arguments(mountOptions(options)));
    if (channel == 0) {
      throw new IOException(
          "cannot mount on "
              + mountPoint
              + ": see the libfuse error above; the mount point must be an empty directory, and"
              + " /dev/fuse must be accessible. Without root, AppArmor may allow only mount points"
              + " below your home, /mnt, /media or /tmp");
    }
    FunctionCounter.builder(
            "curvefs.fuse.invalidations.timeouts", vfs.pageCache(), PageCache::timeouts)
        .register(registry);
    FuseOpcodeTranslator newer = new FuseOpcodeTranslator();
    PassthroughFiles localFiles =
        options.localFiles().isEmpty()
            ? null
            : new PassthroughFiles(
                libFuse.fuse_chan_fd(channel), metrics, state, vfs.handles().openInodes());
    FatalSignalDetector signals = new FatalSignalDetector();
    this.inFlight =
        new InFlightFuseRequests(
            signals::isKilled,
            kernel::interrupt,
            vfs.handles()::onAbandoned,
            System::nanoTime,
            state);
    vfs.handles().setKillDetector(signals);
    this.threads =
        new FuseRequestThreadPool(
            options.threads(),
            () -> serve(options.priorityBoost()),
            () -> troubles.onWait(inFlight.check()),
            DRAIN_TIMEOUT);
    IdleRequests idle = new IdleRequests(inFlight, gate, threads);
    kernel.idleRequests = idle;
    vfs.pending().setRequests(mountPoint.toString(), idle);
    ErrnoMapper errnos = new ErrnoMapper(troubles);
    FuseRequestRunner requests = new FuseRequestRunner(vfs, replies, metrics, errnos);
    this.callbacks = new FuseCallbackTable(requests, trace);
    if (!options.localLocks()) {
      new FuseLockCallbacks(vfs.locks(), replies, inFlight, metrics, errnos).install(callbacks);
    }
    new FuseFileRangeCallbacks(vfs, replies, requests, newer).install(callbacks);
    new FuseXattrHandlers(vfs.xattrs(), replies, requests, kernel.pageSync, options.acls())
        .install(callbacks);
    new FuseOperations(
            vfs,
            replies,
            readBuffers,
            metrics,
            requests,
            clock,
            options.acls(),
            localFiles,
            newer,
            kernel)
        .install(callbacks);
    this.session = newSession();
    if (session == 0) {
      abortMount();
      throw new IOException("libfuse rejected the session options: see its error above");
    }
    libFuse.fuse_session_add_chan(session, channel);
    this.loop =
        new FuseRequestLoop(
            libFuse, session, channel, newer, inFlight, gate, connection, state, this::newSession);
    handshake(options, localFiles);
  }

  private long newSession() {
    return libFuse.fuse_lowlevel_new(
        arguments(sessionOptions()), callbacks.address(), FuseCallbackTable.BYTES, 0);
  }

  /** Starts serving requests. */
  public void start() {
    vfs.resume();
    threads.start();
    if (connection.isInherited()) {
      AbandonableCallRunner.daemon("fuse-resume", this::finishPredecessor).start();
    }
  }

  /** Drops the previous worker's unclaimed notes, once its requests have been served. */
  private void finishPredecessor() {
    try {
      TimeUnit.MILLISECONDS.sleep(RESEND_PERIOD.toMillis());
      while (inFlight.hasResent()) {
        TimeUnit.MILLISECONDS.sleep(RESEND_POLL_MILLIS);
      }
      state.finishResends();
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  /**
   * Stops reading requests, and waits until all are answered except those that wait for a lock or
   * for an upload of another host.
   *
   * @return false after the timeout; requests are then served again
   */
  public boolean pause(Duration timeout) throws InterruptedException {
    return gate.close(
        () -> connection.inheritedRequests().isEmpty() && inFlight.hasOnlyLockWaits(), timeout);
  }

  /** Ends a {@link #pause}, if there is one. */
  public void resume() {
    gate.open();
  }

  /** Returns the descriptors through which the requests that wait for a lock must be answered. */
  public List<Integer> lockWaitDescriptors() {
    return inFlight
        .lockWaits()
        .boxed()
        .flatMap(id -> connection.descriptorOf(id).stream().boxed())
        .distinct()
        .toList();
  }

  /** See {@link FuseConnection#handoverDescriptors}. */
  public List<Integer> handoverDescriptors() {
    return connection.handoverDescriptors(lockWaitDescriptors());
  }

  /** Undoes this process's mount after a failure. An inherited one is left to the next worker. */
  private void abortMount() {
    if (!connection.isInherited()) {
      libFuse.fuse_unmount(mountPointAddress, channel);
    }
  }

  private static LibFuse load() throws IOException {
    try {
      return LibraryLoader.create(LibFuse.class).failImmediately().load("libfuse.so.2");
    } catch (UnsatisfiedLinkError e) {
      throw new IOException(
          "libfuse 2 is missing: install it; it can coexist with libfuse 3 (apt-get install"
              + " libfuse2; Debian 13, Ubuntu 24.04 and later: libfuse2t64; RHEL and Rocky:"
              + " dnf install fuse fuse-libs). If apt has neither, download and install"
              + " libfuse2t64 from Debian 13, which needs only glibc",
          e);
    }
  }

  private static double seconds(Duration duration) {
    return duration.toNanos() / 1e9;
  }

  private static List<String> sessionOptions() {
    return List.of(
        "big_writes",
        "max_write=" + FuseReplies.DATA_BYTES_MAX,
        "max_readahead=" + FuseReplies.DATA_BYTES_MAX,
        "max_background=" + MAX_BACKGROUND);
  }

  private static List<String> mountOptions(FuseOptions options) {
    List<String> all = new ArrayList<>();
    all.add("fsname=" + options.source().replace(",", "\\,"));
    all.add("subtype=curvefs");
    all.add("default_permissions");
    all.add("max_read=" + FuseReplies.DATA_BYTES_MAX);
    if (options.readOnly()) {
      all.add("ro");
    }
    if (options.allowOther()) {
      all.add("allow_other");
    }
    all.addAll(options.more());

    return all;
  }

  private static long arguments(List<String> options) {
    List<String> arguments = List.of("curvefs", "-o", String.join(",", options));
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
      FuseInitHandshake init = new FuseInitHandshake(libFuse, session, channel);
      boolean isInherited = connection.isInherited();
      byte[] request = isInherited ? FuseConnection.initRequest(state) : init.receive();
      init.run(request, isInherited, options);
      if (!isInherited) {
        if (localFiles != null) {
          checkPassthrough(options.localFiles(), localFiles);
        }
        state.addBytes(RecordKind.FUSE_INIT, request);
        connection.mounted(libFuse.fuse_chan_fd(channel), request);
      }
      done = true;
    } finally {
      if (!done) {
        abortMount();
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

  /** Makes the idle request threads release their buffers, and the surplus ones exit. */
  public void releaseBuffers() {
    gate.wakeReaders();
    readBuffers.trim();
  }

  private FuseRequestThreadPool.ExitReason serve(int priorityBoost) {
    RequestThreadPriority.raise(priorityBoost);
    try {
      return loop.run(threads, replies::discardScratch);
    } finally {
      replies.releaseScratch();
    }
  }

  /**
   * Waits until the file system is unmounted and every request has been answered, except those
   * blocked on a hung disk.
   */
  public void awaitUnmounted() throws InterruptedException {
    threads.awaitEnd();
    vfs.pageCache().close();
  }
}
