package io.curvefs.metaserver.node;

import java.io.IOException;
import java.nio.file.FileStore;
import java.nio.file.Files;
import java.nio.file.Path;

/** The size of a disk and its free space. */
public record DiskSpace(long totalBytes, long freeBytes) {
  /** Measures the disk that holds a directory. Thread-safe. */
  @FunctionalInterface
  public interface Reader {
    DiskSpace of(Path directory) throws IOException;
  }

  /** Queries the operating system. */
  public static DiskSpace of(Path directory) throws IOException {
    FileStore store = Files.getFileStore(directory);
    return new DiskSpace(store.getTotalSpace(), store.getUsableSpace());
  }
}
