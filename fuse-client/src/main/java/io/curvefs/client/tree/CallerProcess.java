package io.curvefs.client.tree;

import io.curvefs.client.vfs.ControlXattrs;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The process behind a FUSE request. The request carries only a uid, a gid and a thread id, so the
 * groups and capabilities come from /proc.
 *
 * @param handle null if the process is not visible to the mount
 */
record CallerProcess(TreeCaller credentials, @Nullable ProcessHandle handle) {
  /** The position of the file system uid in the "Uid" line; see proc(5). */
  private static final int FSUID = 3;

  /**
   * Must be called while the request is pending, so that its thread id is not reused.
   *
   * @param isAdmin whether the kernel has confirmed that the caller has CAP_SYS_ADMIN
   */
  static CallerProcess of(ControlXattrs.CallerCredentials caller, boolean isAdmin, boolean acls) {
    Path thread = Path.of("/proc", Integer.toString(caller.thread()));
    String status = read(thread.resolve("status"));
    List<String> uids = field(status, "Uid");
    if (uids.size() <= FSUID || Integer.parseUnsignedInt(uids.get(FSUID)) != caller.uid()) {
      // Another pid namespace: uid 0 proves nothing, as a container may have dropped all
      // capabilities.
      return new CallerProcess(
          new TreeCaller(caller.uid(), caller.gid(), null, isAdmin ? -1 : 0, acls), null);
    }
    Set<Integer> groups =
        field(status, "Groups").stream()
            .map(Integer::parseUnsignedInt)
            .collect(Collectors.toUnmodifiableSet());
    // Any user can have all capabilities in a user namespace of their own.
    boolean sameUsers = read(thread.resolve("uid_map")).equals(read(Path.of("/proc/self/uid_map")));
    long capabilities = sameUsers ? Long.parseUnsignedLong(field(status, "CapEff").get(0), 16) : 0;
    return new CallerProcess(
        new TreeCaller(caller.uid(), caller.gid(), groups, capabilities, acls),
        ProcessHandle.of(Long.parseLong(field(status, "Tgid").get(0))).orElse(null));
  }

  boolean hasExited() {
    return handle != null && !handle.isAlive();
  }

  /** Returns an empty string if the file cannot be read. */
  private static String read(Path file) {
    try {
      return Files.readString(file, StandardCharsets.ISO_8859_1);
    } catch (IOException e) {
      return "";
    }
  }

  /** Splits at newlines only: the kernel escapes no other line separator in a process name. */
  private static List<String> field(String status, String name) {
    return Stream.of(status.split("\n", -1))
        .filter(line -> line.startsWith(name + ":"))
        .flatMap(line -> Stream.of(line.split("\\s+", -1)).skip(1))
        .filter(word -> !word.isEmpty())
        .toList();
  }
}
