package io.curvefs.cli.tree;

import io.curvefs.client.control.MountTable;
import io.curvefs.client.text.FileNameCodec;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NotDirectoryException;
import java.nio.file.Path;
import java.util.Optional;

/**
 * A directory in a mount that a command fills, and that need not exist yet.
 *
 * @param path the real path that it has, or will have once it is created
 * @param existing the path itself, or its nearest ancestor that exists
 */
public record TreeDestination(Path path, Path existing, MountTable.MountEntry mount) {
  public static TreeDestination resolve(Path destination) throws IOException {
    Path absolute = destination.toAbsolutePath();
    Path existing = absolute;
    while (!Files.exists(existing, LinkOption.NOFOLLOW_LINKS) && existing.getParent() != null) {
      existing = existing.getParent();
    }
    Path real = existing.toRealPath();
    if (!Files.isDirectory(real)) {
      throw new NotDirectoryException(FileNameCodec.of(existing));
    }
    Path target = real;
    for (int i = existing.getNameCount(); i < absolute.getNameCount(); i++) {
      target = target.resolve(absolute.getName(i));
    }
    if (!target.normalize().startsWith(real)) {
      throw new IOException(FileNameCodec.of(destination) + ": does not exist");
    }
    Optional<MountTable.MountEntry> mount = MountTable.containing(real);
    if (mount.isEmpty()) {
      throw new IOException(
          FileNameCodec.of(destination)
              + " is not in a CurveFS mount: 'grep fuse.curvefs /proc/mounts' lists them");
    }
    return new TreeDestination(target.normalize(), real, mount.get());
  }
}
