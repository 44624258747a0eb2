package io.curvefs.client.fuse.jnr;

import io.curvefs.id.InodeId;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.regex.Pattern;

/** Finds shared mappings in /proc/PID/maps, because the kernel does not report mmap(2). */
final class SharedMappingDetector {
  private SharedMappingDetector() {}

  /**
   * Whether a thread has a shared mapping of a file with this inode number, on any device. Also
   * true if that is unknown, as for a caller in another pid namespace.
   */
  static boolean mayMap(int thread, InodeId inode) {
    String maps;
    try {
      maps = Files.readString(Path.of("/proc/" + thread + "/maps"), StandardCharsets.ISO_8859_1);
    } catch (IOException e) {
      return true;
    }
    // Permissions, offset, device and inode. A read-only mapping counts, because of mprotect(2).
    return maps.contains(" " + inode + " ")
        && Pattern.compile(" ...s \\S+ \\S+ " + inode + " ").matcher(maps).find();
  }
}
