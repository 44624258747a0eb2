package io.curvefs.client.mount;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.queue.AbandonableCallRunner;
import io.curvefs.client.fuse.jnr.JnrFuseMount;
import io.curvefs.client.state.MountState;
import io.curvefs.client.vfs.ControlXattrs.CallerCredentials;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.regex.Pattern;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The old worker's side of an upgrade; the other side is {@link HandoverReceiver}. It either halts
 * the process or leaves the mount running as before. Thread-safe.
 */
final class HandoverSender {
  private static final Logger log = LoggerFactory.getLogger(HandoverSender.class);

  // The messages, in order. The offer has the state's version, the identity and descriptors:
  // the second is the state's, and the others are the connection's.
  static final String OFFER = "offer ";
  static final String STOP = "stop all";

  /** What a worker of 0.9 sends instead if the offer has only two descriptors. */
  private static final String SHORT_STOP = "stop";

  static final String PREPARED = "prepared";
  static final String REFUSED = "refused ";

  static final Duration RESPONSE_TIMEOUT = Duration.ofSeconds(60);
  private static final Duration FLUSH_TIMEOUT = Duration.ofMinutes(2);
  private static final Duration PREPARE_TIMEOUT = Duration.ofSeconds(30);

  /** A request in flight may depend on one that is still queued, so the first pauses are short. */
  private static final List<Integer> DRAIN_SECONDS = List.of(2, 4, 8, 16);

  private static final long SERVE_BETWEEN_PAUSES_MILLIS = 500;
  private static final Pattern TOKEN = Pattern.compile("[0-9A-Za-z]{1,64}");

  private final SupervisorLink supervisor;
  private final MountState state;
  private final MemoryFile stateFile;
  private final MountIdentity identity;
  private final JnrFuseMount fuse;
  private final AtomicBoolean isBusy = new AtomicBoolean();

  @GuardedBy("this")
  private boolean isEnding;

  HandoverSender(
      SupervisorLink supervisor,
      MountState state,
      MemoryFile stateFile,
      MountIdentity identity,
      JnrFuseMount fuse) {
    this.supervisor = supervisor;
    this.state = state;
    this.stateFile = stateFile;
    this.identity = identity;
    this.fuse = fuse;
  }

  /** Rules out a handover, because the mount is ending. */
  synchronized void disable() {
    isEnding = true;
  }

  /**
   * Connects to a new worker and continues in the background. The caller chooses only the random
   * part of the socket's path: root in a container that uses the mount must not get its
   * descriptors.
   *
   * @param request that random part; from an unknown caller, followed by a dot and the random part
   *     of {@link HandoverSocket#SECRET_PREFIX}
   * @throws ErrorCodeException EACCES for another user, ENOENT if the socket is not visible
   */
  void begin(int callerUid, String request) throws IOException {
    Object ownUid = Files.getAttribute(Path.of("/proc/self"), "unix:uid");
    String[] parts = request.split("\\.", 2);
    String token = parts[0];
    boolean hasSecret =
        callerUid == CallerCredentials.UNKNOWN
            && parts.length == 2
            && TOKEN.matcher(parts[1]).matches();
    if (!hasSecret && !ownUid.equals(callerUid)) {
      throw new ErrorCodeException(ErrorCode.EACCES);
    }
    if (!TOKEN.matcher(token).matches()) {
      throw new ErrorCodeException(ErrorCode.EINVAL);
    }
    Path directory =
        HandoverSocket.parentDirectory().resolve(HandoverSocket.DIRECTORY_PREFIX + token);
    if (!Files.isDirectory(directory, LinkOption.NOFOLLOW_LINKS)
        || !ownUid.equals(Files.getAttribute(directory, "unix:uid", LinkOption.NOFOLLOW_LINKS))) {
      throw new ErrorCodeException(ErrorCode.ENOENT);
    }
    if (hasSecret && !Files.exists(directory.resolve(HandoverSocket.SECRET_PREFIX + parts[1]))) {
      throw new ErrorCodeException(ErrorCode.EACCES);
    }
    HandoverSocket socket = HandoverSocket.connect(directory);
    AbandonableCallRunner.daemon("handover", () -> run(socket)).start();
  }

  private void run(HandoverSocket socket) {
    try (socket) {
      if (!isBusy.compareAndSet(false, true)) {
        socket.send(REFUSED + "another upgrade is in progress");
        return;
      }
      try {
        handOver(socket);
      } catch (IOException e) {
        log.warn("the upgrade is abandoned, and this worker continues: {}", e.getMessage());
        socket.send(REFUSED + e.getMessage());
      }
    } catch (IOException e) {
      log.debug("the new worker is gone", e);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  private void handOver(HandoverSocket socket) throws IOException, InterruptedException {
    CompletableFuture<Boolean> step = CompletableFuture.completedFuture(true);
    try {
      List<Integer> accepted = offer(socket);
      step = AbandonableCallRunner.start("handover", Executors.callable(state::flushAhead, true));
      AbandonableCallRunner.await("the flush of dirty data", step, FLUSH_TIMEOUT);
      long pausedAt = pause(socket);
      if (!accepted.containsAll(fuse.lockWaitDescriptors())) {
        throw new IOException(
            "the new worker cannot take over the programs that wait for a file lock: try again when they have it");
      }
      step = AbandonableCallRunner.start("handover", this::prepare);
      AbandonableCallRunner.await("the flush of dirty data", step, PREPARE_TIMEOUT);
      halt(socket, pausedAt);
    } finally {
      resumeAfter(step);
    }
  }

  /** Sends the offer, and returns the descriptors that the new worker has accepted. */
  private List<Integer> offer(HandoverSocket socket) throws IOException {
    List<Integer> all = new ArrayList<>(fuse.handoverDescriptors());
    all.add(1, stateFile.descriptor());
    List<Integer> offered = all.stream().limit(HandoverSocket.DESCRIPTORS_MAX).toList();
    socket.send(
        OFFER + MountState.VERSION + " " + identity.encode(),
        offered.stream().mapToInt(Integer::intValue).toArray());
    return switch (socket.receive(RESPONSE_TIMEOUT).text()) {
      case STOP, SHORT_STOP -> offered;
      default -> throw new IOException("the new worker has withdrawn");
    };
  }

  private boolean prepare() throws IOException {
    state.prepare();
    return true;
  }

  /** Stops between requests, and returns when the pause began. */
  private long pause(HandoverSocket socket) throws IOException, InterruptedException {
    for (int seconds : DRAIN_SECONDS) {
      if (socket.awaitReadable(Duration.ZERO)) {
        throw new IOException("the new worker has exited");
      }
      long began = System.nanoTime();
      if (fuse.pause(Duration.ofSeconds(seconds))) {
        return began;
      }
      TimeUnit.MILLISECONDS.sleep(SERVE_BETWEEN_PAUSES_MILLIS);
    }
    throw new IOException(
        "requests in flight did not finish: the metaservers or the storage may be unavailable");
  }

  /** Exits without closing anything, so that the session and the mount remain. */
  private synchronized void halt(HandoverSocket socket, long pausedAt) throws IOException {
    if (isEnding) {
      throw new IOException("the mount is ending");
    }
    socket.send(PREPARED);
    log.info(
        "handing {} over to a new worker, {} ms after the last request was accepted",
        identity.entry().point(),
        TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - pausedAt));
    state.markPrepared();
    supervisor.reportHandedOver();
    Runtime.getRuntime().halt(0);
  }

  /** Serves requests again. A step that has timed out must end before its participants resume. */
  private void resumeAfter(CompletableFuture<Boolean> step) {
    Runnable resume =
        () -> {
          step.exceptionally(failure -> false).join();
          state.resume();
          isBusy.set(false);
        };
    try {
      if (step.isDone()) {
        resume.run();
      } else {
        AbandonableCallRunner.daemon("handover", resume).start();
      }
    } finally {
      fuse.resume();
    }
  }
}
