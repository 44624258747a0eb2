package io.curvefs.client.mount;

import io.curvefs.client.text.ProcFiles;
import io.curvefs.id.InodeId;
import java.nio.file.Path;
import java.util.List;

/**
 * Finds the flock(2) locks that the kernel keeps for a mount's directories; see proc_locks(5). It
 * sees only the processes of this PID namespace and of those below it.
 *
 * <p>Reading the list waits for an RCU grace period, which takes about 10 ms, but for no lock that
 * a caller of the mount can hold.
 *
 * @param device the mount's major and minor number, as mountinfo has them
 */
record KernelFlocks(String device) {
  private static final Path LOCKS = Path.of("/proc/locks");

  boolean isExclusive(InodeId directory) {
    return isExclusive(directory, ProcFiles.read(LOCKS));
  }

  /** A line is {@code 3: FLOCK ADVISORY WRITE 812 00:2f:17 0 EOF}. A waiter's has an arrow too. */
  boolean isExclusive(InodeId directory, String locks) {
    String[] numbers = device.split(":", -1);
    String file =
        "%02x:%02x:%d"
            .formatted(
                Integer.parseInt(numbers[0]), Integer.parseInt(numbers[1]), directory.value());
    return ProcFiles.lines(locks)
        .filter(line -> line.contains(file))
        .map(line -> List.of(line.trim().split(" +", -1)))
        .anyMatch(
            words ->
                words.indexOf("FLOCK") == 1 && words.contains("WRITE") && words.contains(file));
  }
}
