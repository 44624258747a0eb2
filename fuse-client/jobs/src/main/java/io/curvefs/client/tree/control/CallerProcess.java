package io.curvefs.client.tree.control;

import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.caller.MountPoints;
import io.curvefs.client.text.MountInfoLine;
import io.curvefs.client.text.ProcFiles;
import io.curvefs.client.vfs.ControlXattrs;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * The process behind a FUSE request. The request carries only a uid, a gid and a thread id, so the
 * groups, capabilities and mounts come from /proc.
 *
 * @param pid 0 if the process is not visible to the mount
 * @param thread 0 if the process is not visible
 */
public record CallerProcess(JobCaller credentials, int pid, int thread) {
  /** The position of the file system uid in the "Uid" line; see proc(5). */
  private static final int FSUID = 3;

  private static final int MOUNT_TABLE_BYTES_MAX = 16 << 20;
  private static final Path SELF = Path.of("/proc/self");

  /**
   * Must be called while the request is pending, so that its thread id is not reused.
   *
   * @param isAdmin whether the kernel has confirmed that the caller has CAP_SYS_ADMIN
   */
  public static CallerProcess of(
      ControlXattrs.CallerCredentials caller, boolean isAdmin, boolean acls) {
    Path thread = Path.of("/proc", Integer.toString(caller.thread()));
    String status = ProcFiles.read(thread.resolve("status"));
    List<String> uids = ProcFiles.field(status, "Uid");
    if (uids.size() <= FSUID || Integer.parseUnsignedInt(uids.get(FSUID)) != caller.uid()) {
      // Another pid namespace: uid 0 proves nothing, as a container may have dropped all
      // capabilities.
      return new CallerProcess(
          new JobCaller(caller.uid(), caller.gid(), null, isAdmin ? -1 : 0, acls), 0, 0);
    }
    Set<Integer> groups =
        ProcFiles.field(status, "Groups").stream()
            .map(Integer::parseUnsignedInt)
            .collect(Collectors.toUnmodifiableSet());
    // Any user can have all capabilities in a user namespace of their own.
    boolean sameUsers =
        ProcFiles.read(thread.resolve("uid_map"))
            .equals(ProcFiles.read(Path.of("/proc/self/uid_map")));
    long capabilities =
        sameUsers ? Long.parseUnsignedLong(ProcFiles.field(status, "CapEff").get(0), 16) : 0;
    return new CallerProcess(
        new JobCaller(caller.uid(), caller.gid(), groups, capabilities, acls),
        Integer.parseInt(ProcFiles.field(status, "Tgid").get(0)),
        caller.thread());
  }

  boolean isVisible() {
    return thread != 0;
  }

  /** Returns the mounts below the process's root directory; none if the process is not visible. */
  List<MountInfoLine> visibleMounts() throws ErrorCodeException {
    return isVisible() ? readMounts(directory()) : List.of();
  }

  /** Like {@link #visibleMounts}, but also has those that a chroot hides, if they can be known. */
  List<MountInfoLine> mounts() throws ErrorCodeException {
    return readMounts(sharesMountNamespace() ? SELF : directory());
  }

  private Path directory() {
    return Path.of("/proc", Integer.toString(thread));
  }

  private boolean sharesMountNamespace() {
    try {
      return Files.readSymbolicLink(directory().resolve("ns/mnt"))
          .equals(Files.readSymbolicLink(SELF.resolve("ns/mnt")));
    } catch (IOException e) {
      return false; // only root may inspect another user's process
    }
  }

  /** The kernel formats the table from its cache of names, without a FUSE request. */
  private static List<MountInfoLine> readMounts(Path process) throws ErrorCodeException {
    byte[] table;
    try (InputStream file = Files.newInputStream(process.resolve("mountinfo"))) {
      table = file.readNBytes(MOUNT_TABLE_BYTES_MAX);
    } catch (IOException e) {
      throw ErrorCodeException.forUser(
          ErrorCode.EIO, "cannot read the mount table " + e.getMessage());
    }
    if (table.length == MOUNT_TABLE_BYTES_MAX) {
      throw new ErrorCodeException(ErrorCode.E2BIG, "too many mounts: unmount some of them");
    }
    return MountInfoLine.parseAll(new String(table, StandardCharsets.ISO_8859_1));
  }

  /** Returns this process with mount points in its credentials. */
  CallerProcess with(MountPoints points) {
    return new CallerProcess(credentials.withMountPoints(points), pid, thread);
  }

  boolean hasExited() {
    return isVisible() && !ProcFiles.exists(pid);
  }
}
