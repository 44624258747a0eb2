package io.curvefs.cli.clone;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Instant;
import java.util.Map;
import java.util.Objects;

/**
 * The result of lstat(2).
 *
 * @param mode the permissions and file type
 * @param device the device of the file system
 * @param rdev the device that a special file represents
 */
public record LstatResult(
    long device,
    long inode,
    int mode,
    int links,
    int uid,
    int gid,
    long rdev,
    Instant accessed,
    Instant modified) {
  private static final int TYPE = 0170000;

  public static LstatResult of(Path path) throws IOException {
    Map<String, Object> all =
        Files.readAttributes(
            path,
            "unix:dev,ino,mode,nlink,uid,gid,rdev,lastAccessTime,lastModifiedTime",
            LinkOption.NOFOLLOW_LINKS);
    return new LstatResult(
        (Long) field(all, "dev"),
        (Long) field(all, "ino"),
        (Integer) field(all, "mode"),
        (Integer) field(all, "nlink"),
        (Integer) field(all, "uid"),
        (Integer) field(all, "gid"),
        (Long) field(all, "rdev"),
        ((FileTime) field(all, "lastAccessTime")).toInstant(),
        ((FileTime) field(all, "lastModifiedTime")).toInstant());
  }

  private static Object field(Map<String, Object> all, String name) {
    return Objects.requireNonNull(all.get(name));
  }

  int type() {
    return mode & TYPE;
  }

  int permissions() {
    return mode & ~TYPE;
  }

  boolean isDirectory() {
    return type() == 0040000;
  }

  boolean isRegular() {
    return type() == 0100000;
  }

  boolean isSymlink() {
    return type() == 0120000;
  }
}
