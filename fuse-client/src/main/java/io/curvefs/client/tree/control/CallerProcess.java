package io.curvefs.client.tree.control;

import io.curvefs.client.job.JobCaller;
import io.curvefs.client.text.ProcFiles;
import io.curvefs.client.vfs.ControlXattrs;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * The process behind a FUSE request. The request carries only a uid, a gid and a thread id, so the
 * groups and capabilities come from /proc.
 *
 * @param handle null if the process is not visible to the mount
 */
public record CallerProcess(JobCaller credentials, @Nullable ProcessHandle handle) {
  /** The position of the file system uid in the "Uid" line; see proc(5). */
  private static final int FSUID = 3;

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
          new JobCaller(caller.uid(), caller.gid(), null, isAdmin ? -1 : 0, acls), null);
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
        ProcessHandle.of(Long.parseLong(ProcFiles.field(status, "Tgid").get(0))).orElse(null));
  }

  boolean hasExited() {
    return handle != null && !handle.isAlive();
  }
}
