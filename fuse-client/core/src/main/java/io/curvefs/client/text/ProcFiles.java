package io.curvefs.client.text;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;

/**
 * Reads the text files of /proc; see proc(5).
 *
 * <p><b>No reply to the kernel may depend on a lock that its caller can hold.</b> Of a caller's
 * files, status, uid_map, mountinfo and schedstat are safe. But stat, maps, cmdline and environ
 * wait for an execve(2) or a page fault, which may be waiting for the mount. So do the methods of
 * {@link ProcessHandle}, which read stat.
 */
public final class ProcFiles {
  private ProcFiles() {}

  /** Returns an empty string if the file cannot be read. */
  public static String read(Path file) {
    try {
      return Files.readString(file, StandardCharsets.ISO_8859_1);
    } catch (IOException e) {
      return "";
    }
  }

  /** Whether a process has this id. Takes no lock of the process, but cannot detect a reused id. */
  public static boolean exists(int pid) {
    return Files.exists(Path.of("/proc", Integer.toString(pid)));
  }

  /** Splits at newlines only: the kernel escapes no other line separator in a name. */
  public static Stream<String> lines(String text) {
    return Stream.of(text.split("\n", -1));
  }

  /** Returns the words of a field of /proc/PID/status; none if it is missing. */
  public static List<String> field(String status, String name) {
    int start = ("\n" + status).indexOf("\n" + name + ":");
    if (start < 0) {
      return List.of();
    }
    int end = status.indexOf('\n', start);
    String value = status.substring(start + name.length() + 1, end < 0 ? status.length() : end);
    return Stream.of(value.replace('\t', ' ').split(" ", -1))
        .filter(word -> !word.isEmpty())
        .toList();
  }
}
