package io.curvefs.client.mount;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * A mount's share of the host's limit for dirty pages. With the kernel's default of 1 %, a mapped
 * array on a small host is written back, and so uploaded, at each pass over it. A large share gets
 * jobs killed, because dirty FUSE pages count against a cgroup's memory, but the kernel does not
 * throttle their writer by that limit.
 */
final class DirtyPageShare {
  /** The default is kept even where it allows more. */
  private static final long BYTES_MAX = 512 << 20;

  /** One mount must not take all pages, because it writes to local disks while it flushes. */
  private static final int PERCENT_MAX = 40;

  private DirtyPageShare() {}

  /**
   * Returns the share in whole percent, the only unit that Linux accepts before 6.2.
   *
   * @param proc where procfs is mounted
   */
  static int percent(Path proc) throws IOException {
    long hostBytes = number(proc.resolve("sys/vm/dirty_bytes"));
    if (hostBytes == 0) {
      // The kernel applies the ratio to the available memory, which never exceeds the total.
      long totalBytes = number(proc.resolve("meminfo")) << 10;
      hostBytes = totalBytes / 100 * number(proc.resolve("sys/vm/dirty_ratio"));
    }
    return (int) Math.max(1, Math.min(PERCENT_MAX, BYTES_MAX * 100 / Math.max(1, hostBytes)));
  }

  /** Returns the number in the first line, which in meminfo is MemTotal. */
  private static long number(Path file) throws IOException {
    try {
      return Long.parseLong(Files.readAllLines(file).get(0).replaceAll("\\D", ""));
    } catch (NumberFormatException | IndexOutOfBoundsException e) {
      throw new IOException(file + " does not start with a number", e);
    }
  }
}
