package io.curvefs.cache.disk;

import static java.nio.file.StandardOpenOption.CREATE;
import static java.nio.file.StandardOpenOption.WRITE;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;

/**
 * Lets the processes that share a cache directory detect each other. Each one periodically touches
 * its own file, which contains its size limit for the directory. All timestamps come from the
 * directory's file system, so different clocks are never compared. A wrong result costs work or
 * accuracy, but never corrupts data. Thread-safe.
 *
 * <p>The file holds the limit in bytes as a big-endian number of 8 bytes.
 */
final class MountHeartbeatFile {
  /** A process that has not touched its file for this long is considered gone. */
  static final Duration HEARTBEAT_TIMEOUT = Duration.ofSeconds(20);

  /** Age at which the file of a departed process is deleted. */
  private static final Duration STALE_FILE_RETENTION = Duration.ofHours(1);

  /**
   * How long a departed process's size limit still applies, so that its cached data is not evicted
   * during a remount.
   */
  private static final Duration REMOUNT_GRACE_PERIOD = Duration.ofMinutes(10);

  private final Path directory;
  private final Path own;

  @GuardedBy("this")
  private final RecentMaximum recentLimit = new RecentMaximum(REMOUNT_GRACE_PERIOD);

  /**
   * Heartbeat timeouts are measured from this time at the earliest, because this process was
   * stalled too. After a host suspend or disk hang, some processes resume later than others.
   */
  private volatile long resumedAt;

  /**
   * Processes whose last heartbeat predates this time had timed out before the stall, and still
   * count as gone.
   */
  private volatile long presentFrom;

  /**
   * @param self an id that is unique among all processes
   */
  MountHeartbeatFile(Path directory, String self) {
    this.directory = directory;
    this.own = directory.resolve(self);
  }

  /**
   * The other processes that use the directory.
   *
   * @param count number of other processes with a recent heartbeat
   * @param nowMillis current time according to the directory's file system
   * @param bytesMax the largest size limit among them; 0 if there are none
   * @param recentBytesMax the same, including processes that left recently
   */
  record PeerMounts(int count, long nowMillis, long bytesMax, long recentBytesMax) {}

  /**
   * Writes this process's heartbeat and reads those of the others.
   *
   * @param bytesMax this process's size limit for the directory
   */
  PeerMounts heartbeat(long bytesMax) throws IOException {
    byte[] said = ByteBuffer.allocate(Long.BYTES).putLong(bytesMax).array();
    long before = touchedMillis(own, Long.MAX_VALUE);
    Files.write(own, said, CREATE, WRITE); // overwrite in place, which works on a full disk
    long now = Files.getLastModifiedTime(own).toMillis();
    if (now - before > HEARTBEAT_TIMEOUT.toMillis()) {
      resumedAt = now;
      presentFrom = before - HEARTBEAT_TIMEOUT.toMillis();
    }
    int others = 0;
    long most = 0;
    for (Path file : CacheDirectory.filesOf(directory)) {
      if (file.equals(own)) {
        continue;
      }
      long touched = touchedMillis(file, now - HEARTBEAT_TIMEOUT.toMillis() - 1);
      long heard = touched >= presentFrom ? Math.max(touched, resumedAt) : touched;
      if (now - heard <= HEARTBEAT_TIMEOUT.toMillis()) {
        others++;
        most = Math.max(most, bytesMaxIn(file));
      } else if (now - touched > STALE_FILE_RETENTION.toMillis()) {
        Files.deleteIfExists(file);
      }
    }
    synchronized (this) {
      return new PeerMounts(others, now, most, recentLimit.update(most, now));
    }
  }

  /** Returns whether a process uses the directory, or stopped so recently that it may resume. */
  boolean isInUse(long nowMillis) throws IOException {
    for (Path file : CacheDirectory.filesOf(directory)) {
      if (nowMillis - touchedMillis(file, nowMillis) <= REMOUNT_GRACE_PERIOD.toMillis()) {
        return true;
      }
    }
    return false;
  }

  private static long bytesMaxIn(Path file) throws IOException {
    try {
      byte[] said = Files.readAllBytes(file);
      return said.length < Long.BYTES ? 0 : ByteBuffer.wrap(said).getLong();
    } catch (NoSuchFileException e) { // the process has just left
      return 0;
    }
  }

  private static long touchedMillis(Path file, long otherwise) throws IOException {
    try {
      return Files.getLastModifiedTime(file).toMillis();
    } catch (NoSuchFileException e) {
      // the process has just left, or has not written a heartbeat yet
      return otherwise;
    }
  }

  /** Deletes this process's heartbeat file. */
  void leave() throws IOException {
    Files.deleteIfExists(own);
  }
}
