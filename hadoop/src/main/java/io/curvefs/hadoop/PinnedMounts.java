package io.curvefs.hadoop;

import java.io.Closeable;
import java.io.IOException;
import java.nio.channels.ClosedByInterruptException;
import java.nio.file.AccessDeniedException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.Paths;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;

/** The usable mounts of one file system at one time. Reference-counted and thread-safe. */
final class PinnedMounts implements Closeable {
  /** Followed by a file system's name. The value is the only mount point to use. */
  static final String MOUNT_KEY = "fs.curvefs.mount.";

  private final String name;
  private final List<PinnedMount> mounts = new ArrayList<>();
  private final List<String> findings = new ArrayList<>();
  private final AtomicInteger references = new AtomicInteger(1);

  PinnedMounts(String name, @Nullable String onlyPoint) throws IOException {
    this.name = name;
    try {
      openAll(onlyPoint);
    } catch (IOException | RuntimeException e) {
      close();
      throw e;
    }
    mounts.sort(
        Comparator.comparing((PinnedMount mount) -> mount.entry.readOnly)
            .thenComparingInt(mount -> mount.root.getNameCount()));
  }

  private void openAll(@Nullable String onlyPoint) throws IOException {
    List<MountInfoEntry> table = MountInfoEntry.readAll();
    List<String> unidentifiedSources = new ArrayList<>();
    for (MountInfoEntry entry : table) {
      if (!entry.isOf(name)) {
        continue;
      }
      if (onlyPoint != null && !Paths.get(onlyPoint).equals(Paths.get(entry.point))) {
        findings.add(entry.point + " is excluded by " + MOUNT_KEY + name);
        continue;
      }
      try {
        PinnedMount mount = PinnedMount.open(entry, table);
        mounts.add(mount);
        findings.add(entry.point + " shows " + mount.root + " of " + entry.source);
      } catch (ClosedByInterruptException e) {
        throw e;
      } catch (NoSuchFileException e) {
        findings.add(entry.point + " is covered by another mount, or removed");
      } catch (AccessDeniedException e) {
        findings.add(entry.point + " is not readable by this user");
      } catch (IOException e) {
        findings.add(entry.point + ": " + e.getMessage());
        unidentifiedSources.add(entry.source);
      }
    }
    mounts.forEach(mount -> unidentifiedSources.removeIf(mount.entry.source::equals));
    long fileSystems = mounts.stream().map(mount -> mount.uuid).distinct().count();
    if (fileSystems > 1 || (fileSystems == 1 && !unidentifiedSources.isEmpty())) {
      throw error(" is ambiguous on this host: set " + MOUNT_KEY + name + " to a mount point");
    }
  }

  /** Returns a mount that has both paths, preferably a writable one. */
  Optional<PinnedMount> find(Path path, Path other) {
    return mounts.stream()
        .filter(mount -> mount.contains(path) && mount.contains(other))
        .findFirst();
  }

  /** Not a {@code FileNotFoundException}, because the path may exist. */
  IOException notMounted(Path path, Path other) {
    String together = path.equals(other) ? "" : " together with " + other;
    return error(path + " is not mounted on this host" + together + ": run 'curvefs mount'");
  }

  private IOException error(String message) {
    String found = findings.isEmpty() ? "" : " (" + String.join("; ", findings) + ")";
    return new IOException("curvefs://" + name + message + found);
  }

  PinnedMounts retain() {
    references.incrementAndGet();
    return this;
  }

  @Override
  public void close() throws IOException {
    if (references.decrementAndGet() == 0) {
      for (PinnedMount mount : mounts) {
        mount.close();
      }
    }
  }
}
