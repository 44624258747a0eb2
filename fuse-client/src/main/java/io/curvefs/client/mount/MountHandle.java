package io.curvefs.client.mount;

import io.curvefs.client.text.RawText;
import io.curvefs.libc.Errno;
import io.curvefs.libc.LibC;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;

/** A mount on this host as commands see it: they talk to it through attributes of its root. */
public final class MountHandle {
  private static final int VALUE_BYTES_MAX = 64 << 10;

  /** EOPNOTSUPP and ENODATA: the file system is not one of ours, or an older one. */
  private static final int NOT_SUPPORTED = 95;

  static final int NO_DATA = 61;

  /** ENOTCONN: the one answer that says that no process is there; any other came from one. */
  private static final int NOT_CONNECTED = 107;

  /** EROFS: the kernel lets nobody set anything. */
  static final int READ_ONLY = 30;

  /** O_PATH and O_CLOEXEC. */
  private static final int PLACE_ONLY = 0x280000;

  private static final LibC LIBC = LibC.INSTANCE;

  private final Path root;
  private final String source;

  private MountHandle(Path root, String source) {
    this.root = root;
    this.source = source;
  }

  /**
   * The mount that a path lies in.
   *
   * @throws IOException when it lies in none, or only a part of it is to be seen from here
   */
  public static MountHandle containing(Path path) throws IOException {
    Optional<MountTable.Entry> entry = MountTable.containing(path);
    if (entry.isEmpty()) {
      throw new IOException(
          path + " is not in a CurveFS mount: 'grep fuse.curvefs /proc/mounts' lists them");
    }
    MountTable.Entry whole = MountTable.whole(entry.get());
    return new MountHandle(whole.point(), whole.source());
  }

  /** All CurveFS mounts of this host, as far as this process sees them. */
  public static List<MountHandle> all() throws IOException {
    return MountTable.all().stream()
        .map(entry -> new MountHandle(entry.point(), entry.source()))
        .toList();
  }

  public Path root() {
    return root;
  }

  /**
   * A mount that can be asked also when it was taken out of the tree. It does not end before this
   * is closed.
   */
  public static final class Held implements AutoCloseable {
    private final int descriptor;
    private final MountHandle mount;

    private Held(int descriptor, String source) {
      this.descriptor = descriptor;
      this.mount = new MountHandle(Path.of("/proc/self/fd/" + descriptor), source);
    }

    /**
     * Whether something that was written there is not where others see it; what is in a write-back
     * journal is not.
     */
    public boolean hasUnwritten() throws IOException {
      Map<String, Double> values = mount.statistics();
      return values.getOrDefault(MountStatistics.DIRTY_FILES, 1.0) > 0
          || values.getOrDefault("curvefs.writeback.bytes", 0.0) > 0;
    }

    @Override
    public void close() {
      LIBC.close(descriptor);
    }
  }

  /** Keeps hold of it. */
  public Held hold() throws IOException {
    int descriptor = LIBC.open(nulEnded(root), PLACE_ONLY, 0);
    if (descriptor < 0) {
      throw failed();
    }
    return new Held(descriptor, source);
  }

  /**
   * The mount's process.
   *
   * @throws DeadMountException when there is none any more
   * @throws IOException when it does not say; it may be alive all the same
   */
  public long pid() throws IOException {
    return Long.parseLong(get(MountControl.PID));
  }

  /** Endpoint and bucket. */
  public String bucket() throws IOException {
    return get(MountControl.BUCKET);
  }

  /**
   * Whether it is still there.
   *
   * @throws IOException when it is not: one line that says so
   */
  public void requirePresent() throws IOException {
    if (MountTable.at(root).filter(MountTable.Entry::isCurveFs).isEmpty()) {
      throw new IOException("the mount at " + root + " is gone: it was unmounted");
    }
  }

  /** Where it writes its access log; empty when it writes none. */
  public Optional<Path> accessLog() throws IOException {
    return Optional.of(get(MountControl.ACCESS_LOG))
        .filter(path -> !path.isEmpty())
        .map(path -> Path.of(path));
  }

  /** The metaservers that it was mounted from, and its file system. */
  public MountSpec spec() {
    return MountSpec.parse(source);
  }

  /** Everything it counts; docs/reference/metrics.md explains each. */
  public Map<String, Double> statistics() throws IOException {
    Map<String, Double> values = new TreeMap<>();
    for (String line : get(MountControl.STATS).lines().toList()) {
      int blank = line.lastIndexOf(' ');
      values.put(line.substring(0, blank), Double.parseDouble(line.substring(blank + 1)));
    }
    return values;
  }

  /** What waits in the mount's write-back journal; empty: it has none. */
  public Optional<Staged> staged() throws IOException {
    return StagedText.parse(get(MountControl.WRITEBACK));
  }

  /**
   * What is written and acknowledged, but not yet in the object store.
   *
   * @param directory of the journal
   * @param failure why the last attempt to upload failed; empty: it did not
   * @param damaged what people are to know of the first ranges that the journal's disk has lost
   */
  public record Staged(
      long files, long bytes, String directory, String failure, List<String> damaged) {}

  /** Has what waits in the journal stay there when the mount ends. */
  public void leaveStaged() throws IOException {
    setAttribute(MountControl.WRITEBACK, MountControl.LEAVE.getBytes(StandardCharsets.UTF_8));
  }

  /** Empties every cache of the mount: the next reads are cold. */
  public void dropCaches() throws IOException {
    drop("1");
  }

  /** Empties memory, the kernel's too: the next reads come from what lies below, if it is there. */
  public void dropMemory() throws IOException {
    drop(MountControl.MEMORY_ONLY);
  }

  private void drop(String what) throws IOException {
    try {
      setAttribute(MountControl.DROP_CACHES, what.getBytes(StandardCharsets.UTF_8));
    } catch (AttributeException e) {
      if (e.errno != READ_ONLY) {
        throw e;
      }
      attribute(MountControl.DROP_CACHES_BY_ASKING + what);
    }
  }

  private String get(String name) throws IOException {
    return new String(attribute(name), StandardCharsets.UTF_8);
  }

  /** The mount did not do what it was asked for, or did not answer. */
  static final class AttributeException extends IOException {
    private static final long serialVersionUID = 1;
    final int errno;

    AttributeException(String message, int errno) {
      super(message);
      this.errno = errno;
    }
  }

  /**
   * The value of an attribute of the root.
   *
   * @throws AttributeException with the errno
   */
  byte[] attribute(String name) throws IOException {
    byte[] value = new byte[VALUE_BYTES_MAX];
    long length = LIBC.getxattr(nulEnded(root), name, value, value.length);
    if (length < 0) {
      throw failed();
    }
    return Arrays.copyOf(value, (int) length);
  }

  /**
   * Sets an attribute of the root.
   *
   * @throws AttributeException with the errno
   */
  void setAttribute(String name, byte[] value) throws IOException {
    if (LIBC.setxattr(nulEnded(root), name, value, value.length, 0) != 0) {
      throw failed();
    }
  }

  private static byte[] nulEnded(Path path) {
    byte[] bytes = RawText.bytes(path);
    return Arrays.copyOf(bytes, bytes.length + 1);
  }

  private IOException failed() {
    int errno = Errno.last();
    if (errno == NOT_CONNECTED) {
      return new DeadMountException(root);
    }
    if (errno == Errno.EACCES || errno == Errno.EPERM) {
      return new AttributeException(
          "permission denied: this requires write access to the directory " + root, errno);
    }
    return new AttributeException(
        errno == NOT_SUPPORTED || errno == NO_DATA
            ? "the mount at " + root + " does not support this request: it may run an older version"
            : "the request to the mount at " + root + " failed (errno " + errno + "): see its log",
        errno);
  }
}
