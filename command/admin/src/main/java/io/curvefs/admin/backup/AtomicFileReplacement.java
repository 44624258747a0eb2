package io.curvefs.admin.backup;

import io.curvefs.runtime.io.LocalFiles;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;

/**
 * Replaces a file atomically: the data is written under a temporary name, fsynced, and then
 * renamed. Only the owner can read the new file.
 */
public final class AtomicFileReplacement implements AutoCloseable {
  private final Path target;
  private final Path parent;
  private final Path partial;

  public AtomicFileReplacement(Path file) throws IOException {
    target = target(file);
    parent = parent(target);
    partial = Files.createTempFile(parent, "." + target.getFileName() + ".", ".part");
    partial.toFile().deleteOnExit(); // also on Ctrl-C
  }

  /** Replaces a file with a text in UTF-8. */
  public static void write(Path file, String text) throws IOException {
    try (AtomicFileReplacement replacement = new AtomicFileReplacement(file)) {
      Files.write(replacement.partial(), text.getBytes(StandardCharsets.UTF_8));
      replacement.publish();
    }
  }

  /** Resolves symbolic links. Rejects devices and directories, which the rename would replace. */
  private static Path target(Path file) throws IOException {
    if (!Files.exists(file)) {
      return file;
    }
    if (!Files.isRegularFile(file)) {
      throw new IOException(file + " is not a regular file: choose a new file name");
    }
    return file.toRealPath();
  }

  private static Path parent(Path file) throws IOException {
    Path parent = file.toAbsolutePath().getParent();
    if (parent == null || !Files.isDirectory(parent)) {
      throw new IOException(file + " cannot be created: its directory does not exist");
    }
    return parent;
  }

  public Path target() {
    return target;
  }

  /** Returns the temporary file to write to. */
  public Path partial() {
    return partial;
  }

  public void publish() throws IOException {
    LocalFiles.force(partial);
    Files.move(
        partial, target, StandardCopyOption.ATOMIC_MOVE, StandardCopyOption.REPLACE_EXISTING);
    LocalFiles.force(parent);
  }

  @Override
  public void close() throws IOException {
    Files.deleteIfExists(partial);
  }
}
