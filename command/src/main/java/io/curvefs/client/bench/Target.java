package io.curvefs.client.bench;

import io.curvefs.client.installation.Cleanup;
import io.curvefs.client.installation.Trees;
import io.curvefs.client.mount.MountHandle;
import io.curvefs.client.mount.MountTable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * A directory that is measured.
 *
 * @param directory that the user named
 * @param files directory of our own in it
 * @param probe of the mount it lies in; null: it lies in none of ours
 */
record Target(Path directory, Path files, @Nullable MountProbe probe) {
  /** Makes the directory of our own, for the time of the measurement. */
  static Target in(Path directory, Cleanup cleanup) throws IOException {
    if (!Files.isDirectory(directory)) {
      throw new IOException(directory + " is not a directory: pass the directory to benchmark");
    }
    Path files =
        Files.createDirectory(directory.resolve("curvefs-bench-" + ProcessHandle.current().pid()));
    cleanup.<AutoCloseable>add(() -> Trees.remove(files));
    Path real = directory.toRealPath();
    boolean isOurs = MountTable.containing(real).isPresent();
    return new Target(
        directory, files, isOurs ? new MountProbe(MountHandle.containing(real)) : null);
  }

  /** Returns when nothing of these files' content is cached any more, as far as it can know. */
  void makeCold(List<Path> cached) throws IOException {
    if (probe == null) {
      PageCache.drop(cached);
    } else {
      probe.makeCold();
    }
  }

  /** How files get cold, and what that does not reach, for people. */
  String coldExplanation() {
    return probe == null
        ? "posix_fadvise(DONTNEED) after fsync: content leaves the page cache, attributes stay"
        : "the mount drops memory, disk, page and metadata caches; the object store keeps its own";
  }

  MountProbe.Reading cost() throws IOException {
    return probe == null ? MountProbe.Reading.NONE : probe.read();
  }
}
