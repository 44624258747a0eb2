package io.curvefs.client.mount;

import io.curvefs.client.text.FileNameCodec;
import io.curvefs.runtime.libc.LibC;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.jspecify.annotations.Nullable;

/** A worker's side of the interface of libexec/supervise-mount. Thread-safe. */
public final class SupervisorLink {
  // The descriptors that a worker inherits.
  static final int MESSAGES = 7;
  static final int STATE = 8;
  static final int FUSE = 9;

  private static final int PR_SET_PDEATHSIG = 1;
  private static final int SIGKILL = 9;

  /** Writes to a pipe are atomic up to PIPE_BUF. */
  private static final int MESSAGE_BYTES_MAX = 4096;

  private static final Duration RESPONSE_TIMEOUT = Duration.ofSeconds(30);

  private final String id;
  private final boolean hasState;

  private SupervisorLink(String id, boolean hasState) {
    this.id = id;
    this.hasState = hasState;
  }

  /**
   * Returns the link to this process's supervisor, or null if there is none. From now on the
   * process dies with the supervisor, provided that the calling thread is still running.
   */
  public static @Nullable SupervisorLink connect() throws IOException {
    String id = System.getenv("CURVEFS_SUPERVISOR");
    if (id == null || id.isEmpty()) {
      return null;
    }
    SupervisorLink link = new SupervisorLink(id, "1".equals(System.getenv("CURVEFS_RESUME")));
    LibC.INSTANCE.prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (!send("starting")) {
      throw new IOException("the mount's supervisor has exited");
    }
    return link;
  }

  String id() {
    return id;
  }

  /** Whether the supervisor already holds a mount, which this worker is to continue. */
  public boolean hasState() {
    return hasState;
  }

  /** Has the supervisor open the state, and waits until it has. */
  void share(MemoryFile state) throws IOException {
    // The numbers in /proc differ from process ids if it belongs to an outer pid namespace.
    String stat = Files.readString(Path.of("/proc/self/stat"), StandardCharsets.ISO_8859_1);
    String parent = stat.substring(stat.lastIndexOf(')')).split(" ", -1)[2];
    Path held = Path.of("/proc/" + parent + "/fd/" + STATE);
    send("state " + state.path());
    long deadline = System.nanoTime() + RESPONSE_TIMEOUT.toNanos();
    while (!isSameFile(held, state.path())) {
      if (System.nanoTime() - deadline > 0) {
        throw new IOException("the supervisor cannot open " + state.path());
      }
      LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(1));
    }
  }

  private static boolean isSameFile(Path one, Path other) throws IOException {
    try {
      return Files.isSameFile(one, other);
    } catch (NoSuchFileException e) {
      return false;
    }
  }

  /**
   * Starts to send heartbeats, unless the supervisor is of a version that does not ask for them.
   */
  public void startHeartbeats() {
    if (System.getenv("CURVEFS_HANG_SECONDS") != null) {
      WorkerHeartbeat.start(() -> send("heartbeat"));
    }
  }

  /** Extends the time for which an upgrade waits for this worker. */
  public void reportProgress() {
    send("starting");
  }

  /** Passes a warning to {@code curvefs upgrade}. */
  public void reportWarning(String line) {
    send("warning " + line);
  }

  /** Passes the reason why this worker cannot start to {@code curvefs upgrade}. */
  public void reportFailure(String reason) {
    send("failed " + reason);
  }

  /**
   * Reports that requests are being served.
   *
   * @param device the file system's device number, "major:minor"
   */
  void reportServing(String device) {
    send("serving " + device.substring(device.indexOf(':') + 1));
  }

  /** Reports that this worker is about to stop its predecessor. */
  void reportStopping() {
    send("stopping");
  }

  /** Reports that the mount is ending, so that this worker is not restarted. */
  void reportEnding() {
    send("ending");
  }

  /** Reports that this worker exits in favor of another. */
  void reportHandedOver() {
    send("handed-over");
  }

  /**
   * Returns the bytes of a message. Bash can drop a byte when a read times out: the first of a line
   * or, in supervisors of earlier versions, its end. Hence the leading space and the empty line.
   */
  static byte[] encode(String message) {
    byte[] text = FileNameCodec.bytes(" " + message.replace('\n', ' '));
    byte[] line = Arrays.copyOf(text, Math.min(text.length + 2, MESSAGE_BYTES_MAX));
    Arrays.fill(line, line.length - 2, line.length, (byte) '\n');
    return line;
  }

  private static boolean send(String message) {
    byte[] line = encode(message);
    return LibC.INSTANCE.write(MESSAGES, line, line.length) == line.length;
  }
}
