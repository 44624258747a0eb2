package io.curvefs.hadoop;

import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.FileAttribute;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Arrays;
import java.util.EnumSet;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.permission.FsPermission;

/**
 * Creates files and directories with a mode. Hadoop's default umask would defeat default ACLs, so
 * the kernel masks the mode, as for any program, unless the user has chosen a umask in Hadoop.
 */
final class CreationMode {
  private static final int SETGID = 02000;
  private static final int STICKY = 01000;

  private final Configuration conf;
  private final int mode;
  private final boolean isExact;

  CreationMode(FsPermission permission, Configuration conf) {
    this.conf = conf;
    FsPermission unmasked = permission.getUnmasked();
    int requested = (unmasked == null ? permission : unmasked).toShort();
    int masked =
        unmasked == null
            ? requested & ~FsPermission.getUMask(conf).toShort()
            : permission.toShort();
    String[] sources = conf.getPropertySources(FsPermission.UMASK_LABEL);
    isExact =
        (sources != null && !Arrays.asList(sources).contains("core-default.xml"))
            || (masked & 0777) != (requested & 0777 & ~FsPermission.DEFAULT_UMASK);
    mode = isExact ? masked : requested;
  }

  FileChannel createFile(Path file, boolean overwrite) throws IOException {
    FileChannel channel;
    try {
      channel =
          FileChannel.open(
              file,
              EnumSet.of(StandardOpenOption.WRITE, StandardOpenOption.CREATE_NEW),
              attribute());
    } catch (FileAlreadyExistsException e) {
      if (!overwrite || Files.isDirectory(file)) {
        throw e;
      }
      return FileChannel.open(
          file,
          EnumSet.of(
              StandardOpenOption.WRITE,
              StandardOpenOption.CREATE,
              StandardOpenOption.TRUNCATE_EXISTING),
          attribute());
    }
    try {
      complete(file);
      return channel;
    } catch (IOException e) {
      channel.close();
      throw e;
    }
  }

  void createDirectories(Path directory) throws IOException {
    if (Files.isDirectory(directory)) {
      return;
    }
    createParents(directory);
    try {
      complete(Files.createDirectory(directory, attribute()));
    } catch (FileAlreadyExistsException e) {
      if (!Files.isDirectory(directory)) {
        throw e;
      }
    }
  }

  void createParents(Path path) throws IOException {
    Path parent = path.getParent();
    if (parent != null) {
      new CreationMode(FsPermission.getDirDefault(), conf).createDirectories(parent);
    }
  }

  private FileAttribute<?> attribute() {
    String symbols = new FsPermission((short) (mode & 0777)).toString();
    return PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString(symbols));
  }

  private void complete(Path created) throws IOException {
    if (isExact) {
      chmod(created, mode);
    } else if ((mode & STICKY) != 0) {
      chmod(created, ((int) Files.getAttribute(created, "unix:mode") & 0777) | STICKY);
    }
  }

  /** Keeps a directory's setgid bit, which Hadoop cannot express. */
  static void chmod(Path path, int mode) throws IOException {
    int before = (int) Files.getAttribute(path, "unix:mode") & 07777;
    int after = Files.isDirectory(path) ? mode | (before & SETGID) : mode;
    if (after != before) {
      Files.setAttribute(path, "unix:mode", after);
    }
  }
}
