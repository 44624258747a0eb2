package io.curvefs.metaserver.disks;

import io.curvefs.runtime.io.LocalFiles;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Path;

/** What a bad disk does. A file changes in place, so a server that has it open sees the change. */
enum DiskFault {
  FLIPPED_BIT,
  ZEROED_BLOCK,
  TRUNCATED,
  MISSING,
  OLD_COPY;

  private static final int BLOCK_BYTES = 4096;

  boolean appliesTo(StoredKind kind) {
    return this == MISSING || kind.isDirectory() == (this == OLD_COPY);
  }

  /**
   * Damages a file or a directory.
   *
   * @param old the same entry in an old copy of the data directory
   */
  void apply(Path entry, Path old) throws IOException {
    switch (this) {
      case FLIPPED_BIT ->
          edit(
              entry,
              (file, middle) -> {
                file.seek(middle);
                int value = file.read();
                file.seek(middle);
                file.write(value ^ 1);
              });
      case ZEROED_BLOCK ->
          edit(
              entry,
              (file, middle) -> {
                long start = middle - middle % BLOCK_BYTES;
                file.seek(start);
                file.write(new byte[(int) Math.min(BLOCK_BYTES, file.length() - start)]);
              });
      case TRUNCATED -> edit(entry, RandomAccessFile::setLength);
      case MISSING -> LocalFiles.deleteTree(entry);
      case OLD_COPY -> Directories.copy(old, entry);
    }
  }

  private interface Edit {
    void apply(RandomAccessFile file, long middle) throws IOException;
  }

  private static void edit(Path path, Edit edit) throws IOException {
    if (path.toFile().length() > 0) {
      try (RandomAccessFile file = new RandomAccessFile(path.toFile(), "rw")) {
        edit.apply(file, file.length() / 2);
      }
    }
  }
}
