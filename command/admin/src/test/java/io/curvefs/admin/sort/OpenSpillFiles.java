package io.curvefs.admin.sort;

import io.curvefs.runtime.io.LocalFiles;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** Reaches this process's unlinked temporary files, to imitate a bad disk. */
public final class OpenSpillFiles {
  private OpenSpillFiles() {}

  public static List<Path> in(Path directory) throws IOException {
    Path real = directory.toRealPath();
    List<Path> found = new ArrayList<>();
    for (Path descriptor : LocalFiles.list(Path.of("/proc/self/fd"))) {
      try {
        if (real.equals(Files.readSymbolicLink(descriptor).getParent())) {
          found.add(descriptor);
        }
      } catch (NoSuchFileException e) {
        // closed since the listing
      }
    }
    return found;
  }

  /** Flips a bit in the last block of each file. */
  public static void damage(Path directory) throws IOException {
    for (Path path : in(directory)) {
      try (RandomAccessFile file = new RandomAccessFile(path.toFile(), "rw")) {
        long offset = file.length() - SpillFile.BLOCK_BYTES;
        file.seek(offset);
        int first = file.read();
        file.seek(offset);
        file.write(first ^ 1);
      }
    }
  }
}
