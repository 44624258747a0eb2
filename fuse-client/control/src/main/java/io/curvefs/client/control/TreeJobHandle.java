package io.curvefs.client.control;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.vfs.ControlXattrs;
import io.curvefs.error.ErrorCode;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.SnapshotInfo;
import io.curvefs.proto.TreeProblem;
import io.curvefs.proto.TreeRequest;
import io.curvefs.proto.TreeStatus;
import io.curvefs.runtime.libc.Errno;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.CharBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.Base64;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.jspecify.annotations.Nullable;

/**
 * A command's handle to a tree job that runs in a mount. One thread may send input while another
 * polls, and any thread may cancel.
 */
public final class TreeJobHandle implements AutoCloseable {
  private static final int VALUE_BYTES_MAX = ControlChannel.VALUE_BYTES_MAX;

  /** In Base64, this much input fits in an attribute's name. */
  static final int NAME_INPUT_BYTES_MAX = 128;

  private static final long RETRY_NANOS = TimeUnit.MILLISECONDS.toNanos(2);
  private static final long STOP_POLL_NANOS = TimeUnit.MILLISECONDS.toNanos(20);
  private static final Duration STOP_TIMEOUT = Duration.ofSeconds(10);

  private static final int CONNECTION_ABORTED = 103;

  private final ControlChannel.Descriptor descriptor;
  private final ControlChannel channel;
  private final Path directory;
  private final String id;

  /** Whether the mount has turned out to be read-only. Only for the thread that sends input. */
  private boolean isReadOnly;

  private volatile boolean done;

  /** The mount has no room for a job, or has lost it in a restart. A new job may succeed. */
  public static final class RetryableException extends IOException {
    private static final long serialVersionUID = 1;

    private RetryableException(String message) {
      super(message);
    }
  }

  private TreeJobHandle(Path path, ControlChannel directory, String id) throws IOException {
    this.directory = path;
    this.id = id;
    this.descriptor = directory.open();
    this.channel = new ControlChannel(descriptor.path(), directory.failure());
  }

  private static ControlChannel channel(Path path) {
    return new ControlChannel(path, errno -> failure(path, errno));
  }

  /**
   * Starts a job.
   *
   * @param directory a directory in a CurveFS mount
   */
  public static TreeJobHandle start(Path directory, TreeRequest request) throws IOException {
    return start(
        directory,
        channel(directory),
        TreeProtocol.isReadOnly(request) ? request : withMountPoints(directory, request));
  }

  /** Like {@link #start}, on any inode. A final symbolic link is not followed. */
  public static TreeJobHandle startWithoutFollowing(Path path, TreeRequest request)
      throws IOException {
    ControlChannel named = channel(path);
    ControlChannel.Descriptor inode = named.openWithoutFollowing();
    try {
      return start(path, new ControlChannel(inode.path(), named.failure()), request);
    } finally {
      inode.close();
    }
  }

  /** Adds the mount points below the job's directory, in case the mount cannot see this process. */
  private static TreeRequest withMountPoints(Path directory, TreeRequest request)
      throws IOException {
    Path real;
    try {
      real = directory.toRealPath();
    } catch (IOException e) {
      return request; // starting the job reports the reason
    }
    TreeRequest.Builder listed = request.toBuilder();
    for (Path point : MountTable.below(real)) {
      listed.addMountPoints(ByteString.copyFrom(FileNameCodec.bytes(point)));
    }
    return listed.build();
  }

  /** The path on which the job was started. */
  public Path directory() {
    return directory;
  }

  private static TreeJobHandle start(Path path, ControlChannel inode, TreeRequest request)
      throws IOException {
    MountRelease.require(path, inode);
    String adminTicket = ticket(inode, ControlXattrs.TREE_ADMIN_TICKET);
    String id = adminTicket != null ? adminTicket : UUID.randomUUID().toString();
    TreeJobHandle job = new TreeJobHandle(path, inode, id);
    boolean started = false;
    try {
      byte[] bytes = request.toByteArray();
      if (TreeProtocol.isReadOnly(request)) {
        String name =
            TreeProtocol.START_READING + id + "." + Base64.getEncoder().encodeToString(bytes);
        // A mount that does not know the request assumes that it writes.
        started =
            job.channel.find(name, Errno.EOPNOTSUPP, Errno.ENODATA, ErrorCode.EROFS.code()) != null;
      } else {
        started = job.channel.set(TreeProtocol.START + id, bytes, Errno.EOPNOTSUPP);
      }
    } finally {
      if (!started) {
        job.descriptor.close();
      }
    }
    if (!started) {
      throw new IOException(MountRelease.unknownRequest(path));
    }
    return job;
  }

  /**
   * Returns a ticket with which one request can name a file or directory of the same mount, or null
   * if the mount cannot clone in batches for this process.
   */
  public static @Nullable String ticket(Path path) throws IOException {
    MountRelease.require(path, channel(path));
    String adminTicket = ticket(channel(path), ControlXattrs.TREE_ADMIN_TICKET);
    return adminTicket != null ? adminTicket : ticket(channel(path), TreeProtocol.TICKET);
  }

  private static @Nullable String ticket(ControlChannel inode, String attribute)
      throws IOException {
    int unknownCaller = TreeProtocol.UNKNOWN_CALLER.code();
    byte[] value = inode.find(attribute, Errno.EOPNOTSUPP, Errno.ENODATA, unknownCaller);
    return value == null ? null : new String(value, StandardCharsets.UTF_8);
  }

  /** Like {@link #ticket(Path)}, but also for a process outside the mount's pid namespace. */
  public static String basicTicket(Path path) throws IOException {
    return new String(channel(path).get(TreeProtocol.BASIC_TICKET), StandardCharsets.UTF_8);
  }

  /**
   * Returns {@link TreeProtocol#LOCATIONS} for the file system of a path. Needs no token. The
   * result may have sources that overlap only the beginning of the prefix.
   */
  public static FileSystem locations(Path path, String bucket, String prefix) throws IOException {
    return FileSystem.parseFrom(channel(path).get(TreeProtocol.LOCATIONS + target(bucket, prefix)));
  }

  /** Whether a source at this endpoint that is closed to the caller overlaps the prefix. */
  public static boolean overlapsClosedSource(
      Path path, String endpoint, String bucket, String prefix) throws IOException {
    String query = VisibleSources.queryAt(endpoint, target(bucket, prefix));
    return FileSystem.parseFrom(channel(path).get(TreeProtocol.LOCATIONS + query))
        .getSourcesList()
        .stream()
        .anyMatch(source -> source.getStore().getEndpoint().equals(VisibleSources.HIDDEN));
  }

  /** Keeps the first 200 bytes, because an attribute's name has at most 255. */
  private static String target(String bucket, String prefix) {
    CharBuffer target = CharBuffer.wrap(bucket + "/" + prefix);
    StandardCharsets.UTF_8.newEncoder().encode(target, ByteBuffer.allocate(200), true);
    return target.flip().toString();
  }

  /**
   * Returns {@link TreeProtocol#SNAPSHOT} for a path; it is also empty if the path does not exist.
   */
  public static SnapshotInfo snapshotInfo(Path path) throws IOException {
    byte[] value = channel(path).find(TreeProtocol.SNAPSHOT, Errno.ENOENT);
    return value == null ? SnapshotInfo.getDefaultInstance() : SnapshotInfo.parseFrom(value);
  }

  /**
   * Sends input, and blocks while the job has not consumed earlier input.
   *
   * @throws IOException also if the job has ended; its status has the reason
   */
  public void send(byte[] data, int offset, int length) throws IOException {
    for (int at = offset, end = offset + length; at < end; ) {
      at += sendMessage(data, at, end);
    }
  }

  public void endInput() throws IOException {
    sendMessage(new byte[0], 0, 0);
  }

  /** Sends as much of a range as fits in one message, and returns that length. */
  @CanIgnoreReturnValue
  private int sendMessage(byte[] data, int from, int to) throws IOException {
    while (true) {
      int length = Math.min(to - from, isReadOnly ? NAME_INPUT_BYTES_MAX : VALUE_BYTES_MAX);
      if (offer(Arrays.copyOfRange(data, from, from + length))) {
        return length;
      }
      LockSupport.parkNanos(RETRY_NANOS);
    }
  }

  private boolean offer(byte[] message) throws IOException {
    String name = TreeProtocol.INPUT + id;
    if (isReadOnly) {
      return channel.find(name + "." + Base64.getEncoder().encodeToString(message), Errno.EBUSY)
          != null;
    }
    int errno = channel.trySet(name, message, Errno.EBUSY, Errno.EROFS);
    isReadOnly = errno == Errno.EROFS;
    return errno == 0;
  }

  /** Returns the job's progress. Must be called every few seconds, until the job is done. */
  public TreeStatus poll() throws IOException {
    try {
      TreeStatus status = TreeStatus.parseFrom(channel.get(TreeProtocol.STATUS + id));
      done = status.getDone();
      return status;
    } catch (IOException e) {
      done = true;
      throw e;
    }
  }

  /** Asks the job to stop after the batches that are in flight. */
  public void cancel() {
    if (!done) {
      try {
        if (!channel.set(TreeProtocol.CANCEL + id, new byte[0], Errno.EROFS)) {
          channel.get(TreeProtocol.CANCEL + id);
        }
      } catch (IOException ignored) {
        // the job or the mount has already ended
      }
    }
  }

  /** Returns the reason of a problem, without its path. */
  public static String reason(TreeProblem problem) {
    return problem.getDetail().isEmpty() ? reason(problem.getErrno()) : problem.getDetail();
  }

  public static String reason(int errno) {
    return switch (errno) {
      case Errno.EACCES, Errno.EPERM -> "permission denied";
      case Errno.ENOENT -> "does not exist";
      case Errno.EINTR -> "interrupted";
      case Errno.EEXIST -> "already exists";
      default -> Errno.text(errno);
    };
  }

  static IOException failure(Path path, int errno) {
    String name = FileNameCodec.of(path);
    if (errno == ErrorCode.EBADF.code()) {
      return new RetryableException(
          "the job in the mount of "
              + name
              + " has ended; if the mount was restarted, run the command again");
    }
    if (errno == Errno.EBUSY) {
      return new RetryableException(
          "the mount of " + name + " is running too many tree commands: try again later");
    }
    if (errno == TreeProtocol.UNKNOWN_CALLER.code()) {
      return new IOException(
          "the mount of "
              + name
              + " has the option idmap and cannot identify this process: run the command on a"
              + " mount without that option");
    }
    return new IOException(
        switch (errno) {
          case Errno.EOPNOTSUPP, Errno.ENODATA -> MountRelease.unknownRequest(path);
          case MountControlClient.NOT_CONNECTED, CONNECTION_ABORTED ->
              "the mount process of " + name + " has ended: unmount it and mount it again";
          default -> name + ": " + reason(errno);
        });
  }

  /** Cancels the job unless it is done, and waits for it to stop. */
  @Override
  public void close() throws IOException {
    try {
      cancel();
      long deadline = System.nanoTime() + STOP_TIMEOUT.toNanos();
      while (!done && !poll().getDone() && System.nanoTime() - deadline < 0) {
        LockSupport.parkNanos(STOP_POLL_NANOS);
      }
    } finally {
      descriptor.close();
    }
  }
}
