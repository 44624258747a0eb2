package io.curvefs.client.control;

import io.curvefs.client.control.MountTable.MountEntry;
import io.curvefs.client.control.activity.MountActivity;
import io.curvefs.client.vfs.ControlXattrs;
import io.curvefs.proto.MountJob;
import io.curvefs.proto.MountJobPage;
import io.curvefs.runtime.libc.Errno;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.zip.GZIPInputStream;

/**
 * A handle through which commands control a mount on this host, using extended attributes of its
 * root or of a bind-mounted subdirectory.
 */
public final class MountControlClient {
  /**
   * ENOTCONN: the only error that means the mount process is dead. Any other error comes from a
   * live process.
   */
  static final int NOT_CONNECTED = 107;

  /** Leads to the root. A request that the mount rejects throws {@link AttributeException}. */
  public final ControlChannel channel;

  private final Path root;
  private final MountEntry entry;

  private MountControlClient(Path root, MountEntry entry) {
    this.channel = new ControlChannel(root, this::failure);
    this.root = root;
    this.entry = entry;
  }

  /**
   * Returns the mount that contains a path.
   *
   * @throws IOException if the path is not in a mount
   */
  public static MountControlClient containing(Path path) throws IOException {
    Optional<MountEntry> entry = MountTable.containing(path);
    if (entry.isEmpty()) {
      throw new IOException(
          path + " is not in a CurveFS mount: 'grep fuse.curvefs /proc/mounts' lists them");
    }
    return new MountControlClient(entry.get().point(), entry.get());
  }

  public static MountControlClient of(MountEntry entry) {
    return new MountControlClient(entry.point(), entry);
  }

  /** Returns all CurveFS mounts of this host that are visible to this process. */
  public static List<MountControlClient> all() throws IOException {
    return MountTable.all().stream()
        .map(entry -> new MountControlClient(entry.point(), entry))
        .toList();
  }

  /** Whether {@link #root} is a bind mount of a subdirectory. */
  public boolean isSubdirectory() {
    return !entry.isRootMount();
  }

  MountEntry entry() {
    return entry;
  }

  public Path root() {
    return root;
  }

  /**
   * An open reference to a mount, through which it can be queried even after a lazy unmount. The
   * mount does not end until this is closed.
   */
  public static final class MountReference implements AutoCloseable {
    private final ControlChannel.Descriptor descriptor;
    private final MountControlClient mount;

    private MountReference(ControlChannel.Descriptor descriptor, MountEntry entry) {
      this.descriptor = descriptor;
      this.mount = new MountControlClient(descriptor.path(), entry);
    }

    /**
     * Whether the mount has written data that other mounts cannot see yet, including data in the
     * write-back journal.
     */
    public boolean hasUnwritten() throws IOException {
      Map<String, Double> values = mount.statistics();
      return values.getOrDefault(MountProtocol.DIRTY_FILES, 1.0) > 0
          || values.getOrDefault("curvefs.writeback.bytes", 0.0) > 0;
    }

    @Override
    public void close() {
      descriptor.close();
    }
  }

  /** Opens a reference that keeps the mount alive. */
  public MountReference hold() throws IOException {
    return new MountReference(channel.open(), entry);
  }

  /**
   * Returns the id of the mount process.
   *
   * @throws DeadMountException if the process has exited
   * @throws IOException if the query fails, in which case the process may still be alive
   */
  public long pid() throws IOException {
    return Long.parseLong(get(MountProtocol.PID));
  }

  /** Refuses a mount that is older than the previous release. Any mount can be unmounted. */
  public void requireSupportedRelease() throws IOException {
    MountRelease.require(root, channel);
  }

  /** Whether the mount uses a token. */
  public boolean isAuthenticated() throws IOException {
    return channel.find(ControlXattrs.AUTHENTICATED, Errno.EOPNOTSUPP, Errno.ENODATA) != null;
  }

  /** Returns the running tree jobs and warmups that this user may see. */
  public List<MountJob> jobs() throws IOException {
    requireSupportedRelease();
    List<MountJob> jobs = new ArrayList<>();
    MountJobPage page;
    do {
      String after = jobs.isEmpty() ? "" : jobs.get(jobs.size() - 1).getId();
      page = MountJobPage.parseFrom(channel.get(MountProtocol.LIST_JOBS + after));
      jobs.addAll(page.getJobsList());
    } while (page.getMore());
    return jobs;
  }

  /** Cancels a tree job. Returns false if the mount has no such job that this user may cancel. */
  public boolean cancelTreeJob(String id) throws IOException {
    return channel.find(MountProtocol.CANCEL_JOB + id, Errno.ENOENT) != null;
  }

  /** Returns the endpoint and bucket. */
  public String bucket() throws IOException {
    return get(MountProtocol.BUCKET);
  }

  /**
   * Checks that the file system is still mounted.
   *
   * @throws IOException if it is not, with a one-line message
   */
  public void requirePresent() throws IOException {
    if (MountTable.at(root).filter(MountEntry::isCurveFs).isEmpty()) {
      throw new IOException("the mount at " + root + " is gone: it was unmounted");
    }
  }

  /** Returns the path of the access log, or empty if it is disabled. */
  public Optional<Path> accessLog() throws IOException {
    return Optional.of(get(MountProtocol.ACCESS_LOG))
        .filter(path -> !path.isEmpty())
        .map(path -> Path.of(path));
  }

  /** Returns the metaserver addresses and file system name that were mounted. */
  public MountSourceAddress spec() {
    return MountSourceAddress.parse(entry.source());
  }

  /** Returns all metrics of the mount, as documented in docs/reference/metrics.md. */
  public Map<String, Double> statistics() throws IOException {
    Map<String, Double> values = new TreeMap<>();
    for (String line : get(MountProtocol.STATS).lines().toList()) {
      int blank = line.lastIndexOf(' ');
      values.put(line.substring(0, blank), Double.parseDouble(line.substring(blank + 1)));
    }
    return values;
  }

  /** Samples the mount and this user's jobs. */
  public MountActivity activity() throws IOException {
    return MountActivity.decode(channel.get(ControlXattrs.ACTIVITY));
  }

  /**
   * Like {@link #activity}. For the next minute, the mount also counts the descendants of this
   * process's parent as a job of their own, which {@link MountActivity#caller} names.
   */
  public MountActivity activityOfSiblings() throws IOException {
    return MountActivity.decode(channel.get(ControlXattrs.ACTIVITY_OF_SIBLINGS));
  }

  /** Returns the metrics in the Prometheus text format. Needs CAP_SYS_ADMIN. */
  public String prometheusPage() throws IOException {
    try (GZIPInputStream page =
        new GZIPInputStream(new ByteArrayInputStream(channel.get(ControlXattrs.METRICS)))) {
      return new String(page.readAllBytes(), StandardCharsets.UTF_8);
    }
  }

  /** Returns the write-back backlog, or empty if the mount has no journal. */
  public Optional<BacklogStatus> backlog() throws IOException {
    return BacklogStatusFormat.parse(get(MountProtocol.WRITEBACK));
  }

  /**
   * Acknowledged writes that are not yet in the object store.
   *
   * @param directory the journals' directories; see {@code JournalSet.name}
   * @param failure why the last upload attempt failed; empty if it succeeded
   * @param damaged descriptions of the first ranges that were lost on the journal's disk
   */
  public record BacklogStatus(
      long files, long bytes, String directory, String failure, List<String> damaged) {}

  /** Makes the mount leave its backlog in the journal at unmount. */
  public void leaveBacklog() throws IOException {
    channel.set(MountProtocol.WRITEBACK, MountProtocol.LEAVE.getBytes(StandardCharsets.UTF_8));
  }

  /** Drops all caches of the mount, so that the next reads are cold. */
  public void dropCaches() throws IOException {
    drop("1");
  }

  /**
   * Drops the in-memory caches, including the kernel's, so that the next reads come from lower
   * tiers if those have the data.
   */
  public void dropMemory() throws IOException {
    drop(MountProtocol.MEMORY_ONLY);
  }

  private void drop(String what) throws IOException {
    byte[] value = what.getBytes(StandardCharsets.UTF_8);
    // the kernel rejects every setxattr on a read-only mount
    if (!channel.set(MountProtocol.DROP_CACHES, value, Errno.EROFS)) {
      channel.get(MountProtocol.DROP_CACHES_VIA_GET + what);
    }
  }

  String get(String name) throws IOException {
    return new String(channel.get(name), StandardCharsets.UTF_8);
  }

  /** Thrown when the mount rejects an attribute request or does not respond. */
  public static final class AttributeException extends IOException {
    private static final long serialVersionUID = 1;
    public final int errno;

    AttributeException(String message, int errno) {
      super(message);
      this.errno = errno;
    }
  }

  /** Returns the cause and the fix if the mount says that it fails all calls until its unmount. */
  public Optional<String> permanentFailure() {
    try {
      byte[] cause =
          new ControlChannel(root, errno -> new IOException("errno " + errno))
              .get(ControlXattrs.FAILURE);
      return Optional.of(new String(cause, StandardCharsets.UTF_8));
    } catch (IOException e) {
      return Optional.empty();
    }
  }

  IOException failure(int errno) {
    if (errno == NOT_CONNECTED) {
      return new DeadMountException(root);
    }
    Optional<String> cause = errno == Errno.EIO ? permanentFailure() : Optional.empty();
    if (cause.isPresent()) {
      return new AttributeException(
          "the mount at " + root + " fails all calls, because " + cause.get(), errno);
    }
    if (errno == Errno.EACCES || errno == Errno.EPERM) {
      String more =
          isSubdirectory() ? " and, except for a warmup, to the root of the whole mount" : "";
      return new AttributeException(
          "permission denied: this requires write access to the directory " + root + more, errno);
    }
    return new AttributeException(
        errno == Errno.EOPNOTSUPP || errno == Errno.ENODATA
            ? MountRelease.unknownRequest(root)
            : "the request to the mount at " + root + " failed (errno " + errno + "): see its log",
        errno);
  }
}
