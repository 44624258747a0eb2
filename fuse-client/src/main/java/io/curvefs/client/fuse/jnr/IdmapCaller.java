package io.curvefs.client.fuse.jnr;

import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.vfs.ControlXattrs.CallerCredentials;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The caller of a request without ids. Once id-mapped mounts are allowed, the kernel sends ids only
 * with requests that create an inode, on every mount of the connection. This class reads them from
 * /proc instead, on first use, because few requests need them.
 *
 * <p>A request does not say through which mount it came, so a caller is unknown if its ids may have
 * been mapped: if it is in another user namespace, or is not root and has an id-mapped CurveFS
 * mount. Not thread-safe.
 */
final class IdmapCaller implements CallerCredentials {
  /** The position of the file system id in the lines "Uid" and "Gid"; see proc(5). */
  private static final int FS_ID = 3;

  /** The position of the per-mount options in a line of mountinfo. */
  private static final int MOUNT_OPTIONS = 5;

  private final Path proc;
  private final int thread;
  private @Nullable String status;

  /**
   * Creates the credentials of a pending request's caller.
   *
   * @param thread its id in {@code proc}, or 0 if it is not visible there
   */
  IdmapCaller(Path proc, int thread) {
    this.proc = proc;
    this.thread = thread;
  }

  /**
   * Whether the thread ids of requests are those of /proc. They belong to the pid namespace in
   * which the file system was mounted, and a later worker may run in another one. The first worker
   * therefore saves its namespace.
   */
  static boolean seesCallers(MountState state, boolean isInherited) throws IOException {
    byte[] namespace =
        Files.readSymbolicLink(Path.of("/proc/self/ns/pid"))
            .toString()
            .getBytes(StandardCharsets.US_ASCII);
    if (!isInherited) {
      state.addBytes(RecordKind.PID_NAMESPACE, namespace);
    } else if (state.inherited(RecordKind.PID_NAMESPACE).stream()
        .noneMatch(saved -> Arrays.equals(saved.bytes(), namespace))) {
      return false;
    }
    // There are several ids if /proc belongs to an ancestor of this namespace.
    return field(read(Path.of("/proc/self/status")), "NSpid").size() == 1;
  }

  @Override
  public int uid() {
    return id(status(), "Uid");
  }

  @Override
  public int gid() {
    return id(status(), "Gid");
  }

  @Override
  public int thread() {
    return thread;
  }

  @Override
  public boolean isInGroup(int gid) {
    return isKnown()
        && (gid() == gid || field(status(), "Groups").contains(Integer.toUnsignedString(gid)));
  }

  /** Returns the caller's /proc/PID/status, or an empty string if the caller is unknown. */
  private String status() {
    if (status == null) {
      status = thread == 0 ? "" : statusIfUnmapped(proc.resolve(Integer.toString(thread)));
    }
    return status;
  }

  private String statusIfUnmapped(Path caller) {
    if (!read(caller.resolve("uid_map")).equals(read(proc.resolve("self/uid_map")))) {
      return "";
    }
    String text = read(caller.resolve("status"));
    if (id(text, "Uid") == 0) {
      return text;
    }
    String mounts = read(caller.resolve("mountinfo"));
    return mounts.isEmpty() || lines(mounts).anyMatch(IdmapCaller::isIdMapped) ? "" : text;
  }

  private static boolean isIdMapped(String mount) {
    return mount.contains(" - fuse.curvefs ")
        && mount.split(" ", -1)[MOUNT_OPTIONS].contains("idmapped");
  }

  private static int id(String status, String name) {
    List<String> ids = field(status, name);
    return ids.size() > FS_ID ? Integer.parseUnsignedInt(ids.get(FS_ID)) : UNKNOWN;
  }

  private static List<String> field(String status, String name) {
    return lines(status)
        .filter(line -> line.startsWith(name + ":"))
        .flatMap(line -> Stream.of(line.split("\\s+", -1)).skip(1))
        .filter(word -> !word.isEmpty())
        .toList();
  }

  /** Splits at newlines only: the kernel escapes no other line separator in a name. */
  private static Stream<String> lines(String text) {
    return Stream.of(text.split("\n", -1));
  }

  /** Returns an empty string if the file cannot be read. */
  private static String read(Path file) {
    try {
      return Files.readString(file, StandardCharsets.ISO_8859_1);
    } catch (IOException e) {
      return "";
    }
  }
}
