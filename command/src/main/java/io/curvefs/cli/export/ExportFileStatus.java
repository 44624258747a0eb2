package io.curvefs.cli.export;

import io.curvefs.objectstore.s3.S3TargetBucket.ObjectStamp;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.Map;
import java.util.Objects;

/** The attributes of an entry that an export depends on. */
record ExportFileStatus(EntryType type, long device, long inode, long bytes, FileTime modified) {

  enum EntryType {
    FILE,
    DIRECTORY,
    LINK,
    SPECIAL
  }

  static ExportFileStatus of(Path path, boolean followLinks) throws IOException {
    LinkOption[] links =
        followLinks ? new LinkOption[0] : new LinkOption[] {LinkOption.NOFOLLOW_LINKS};
    Map<String, Object> all =
        Files.readAttributes(path, "unix:mode,dev,ino,size,lastModifiedTime", links);
    EntryType type =
        switch ((Integer) field(all, "mode") & 0170000) {
          case 0100000 -> EntryType.FILE;
          case 0040000 -> EntryType.DIRECTORY;
          case 0120000 -> EntryType.LINK;
          default -> EntryType.SPECIAL;
        };
    return new ExportFileStatus(
        type,
        (Long) field(all, "dev"),
        (Long) field(all, "ino"),
        (Long) field(all, "size"),
        (FileTime) field(all, "lastModifiedTime"));
  }

  private static Object field(Map<String, Object> all, String name) {
    return Objects.requireNonNull(all.get(name));
  }

  boolean isSameInode(ExportFileStatus other) {
    return device == other.device && inode == other.inode;
  }

  /**
   * Returns what identifies the file's content on every host. Size and time are not enough: shards
   * often agree in both, and a rename changes neither.
   */
  ObjectStamp stamp() {
    return new ObjectStamp(bytes, "inode=" + inode + ";mtime=" + modified.toInstant());
  }
}
