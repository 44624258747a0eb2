package io.curvefs.tools.bench;

import io.curvefs.client.control.MountControlClient;
import io.curvefs.client.control.MountTable;
import io.curvefs.client.process.ShutdownCloser;
import io.curvefs.runtime.io.DirectoryTrees;
import io.curvefs.tools.bench.MountResourceSampler.MountUsageSample;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * A directory under benchmark.
 *
 * @param directory the directory that the user specified
 * @param files the benchmark's temporary subdirectory
 * @param probe probe of the CurveFS mount that contains it; null if there is none
 */
record BenchTarget(Path directory, Path files, @Nullable MountResourceSampler probe) {
  /** Creates the temporary subdirectory and registers its removal. */
  static BenchTarget create(Path directory, ShutdownCloser cleanup) throws IOException {
    if (!Files.isDirectory(directory)) {
      throw new IOException(directory + " is not a directory: pass the directory to benchmark");
    }
    Path files =
        Files.createDirectory(directory.resolve("curvefs-bench-" + ProcessHandle.current().pid()));
    cleanup.<AutoCloseable>add(() -> DirectoryTrees.remove(files));
    Path real = directory.toRealPath();
    boolean isOurs = MountTable.containing(real).isPresent();
    return new BenchTarget(
        directory,
        files,
        isOurs ? new MountResourceSampler(MountControlClient.containing(real)) : null);
  }

  /** Drops these files' data from the caches, as far as they can be controlled. */
  void makeCold(List<Path> cached) throws IOException {
    if (probe == null) {
      KernelPageCacheDropper.drop(cached);
    } else {
      probe.makeCold();
    }
  }

  /** Returns a human-readable description of which caches are dropped and which are not. */
  String coldExplanation() {
    return probe == null
        ? "posix_fadvise(DONTNEED) after fsync: content leaves the page cache, attributes stay"
        : "the mount drops memory, disk, page and metadata caches; the object store keeps its own";
  }

  MountUsageSample cost() throws IOException {
    return probe == null ? MountUsageSample.NONE : probe.read();
  }
}
