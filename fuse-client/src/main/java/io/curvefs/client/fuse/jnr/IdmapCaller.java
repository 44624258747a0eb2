package io.curvefs.client.fuse.jnr;

import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.text.ProcFiles;
import io.curvefs.client.vfs.ControlXattrs.CallerCredentials;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.function.Supplier;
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
  private final Supplier<String> job;
  private @Nullable String status;

  /**
   * Creates the credentials of a pending request's caller.
   *
   * @param thread its id in {@code proc}, or 0 if it is not visible there
   */
  IdmapCaller(Path proc, int thread, Supplier<String> job) {
    this.job = job;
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
    return ProcFiles.field(ProcFiles.read(Path.of("/proc/self/status")), "NSpid").size() == 1;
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
  public String job() {
    return job.get();
  }

  @Override
  public boolean isInGroup(int gid) {
    return isKnown()
        && (gid() == gid
            || ProcFiles.field(status(), "Groups").contains(Integer.toUnsignedString(gid)));
  }

  /** Returns the caller's /proc/PID/status, or an empty string if the caller is unknown. */
  private String status() {
    if (status == null) {
      status = thread == 0 ? "" : statusIfUnmapped(proc.resolve(Integer.toString(thread)));
    }
    return status;
  }

  private String statusIfUnmapped(Path caller) {
    if (!ProcFiles.read(caller.resolve("uid_map"))
        .equals(ProcFiles.read(proc.resolve("self/uid_map")))) {
      return "";
    }
    String text = ProcFiles.read(caller.resolve("status"));
    if (id(text, "Uid") == 0) {
      return text;
    }
    String mounts = ProcFiles.read(caller.resolve("mountinfo"));
    return mounts.isEmpty() || ProcFiles.lines(mounts).anyMatch(IdmapCaller::isIdMapped)
        ? ""
        : text;
  }

  private static boolean isIdMapped(String mount) {
    return mount.contains(" - fuse.curvefs ")
        && mount.split(" ", -1)[MOUNT_OPTIONS].contains("idmapped");
  }

  private static int id(String status, String name) {
    List<String> ids = ProcFiles.field(status, name);
    return ids.size() > FS_ID ? Integer.parseUnsignedInt(ids.get(FS_ID)) : UNKNOWN;
  }
}
