package io.curvefs.cli.inspect;

import com.google.protobuf.ByteString;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.posix.UsageByOwner;
import io.curvefs.proto.UsageRecord;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** The recursive usage of a directory or a user, added up from the records of a scan. */
final class TreeUsage {
  private final String name;
  private final Map<String, TreeUsage> parts = new HashMap<>();
  private long bytes;
  private long allocatedBytes;
  private long importedBytes;
  private long files;
  private long directories;
  private long unreadBytes;
  private long unreadFiles;

  TreeUsage(String name) {
    this.name = name;
  }

  /** Adds a record to this directory, and to its subdirectories down to a depth. */
  void addByDirectory(UsageRecord record, int depth) {
    List<ByteString> names = FileNameCodec.names(record.getPath());
    TreeUsage at = this;
    for (int level = 0; ; level++) {
      at.add(record, level == names.size());
      if (level == Math.min(depth, names.size())) {
        return;
      }
      at = at.parts.computeIfAbsent(FileNameCodec.of(names.get(level)), TreeUsage::new);
    }
  }

  /** Adds a record to this directory, and to a part that is named after the owner's uid. */
  void addByUser(UsageRecord record) {
    boolean isTop = record.getPath().isEmpty();
    if (!(isTop && record.getDirectory())) {
      add(record, isTop);
      parts
          .computeIfAbsent(Integer.toUnsignedString(record.getUid()), TreeUsage::new)
          .add(record, isTop);
    }
  }

  /** A directory does not count itself. */
  private void add(UsageRecord record, boolean isOwn) {
    bytes = UsageByOwner.saturatedAdd(bytes, record.getBytes());
    allocatedBytes += record.getAllocatedBytes();
    importedBytes += record.getImportedBytes();
    files += record.getFiles();
    unreadBytes = UsageByOwner.saturatedAdd(unreadBytes, record.getUnreadBytes());
    unreadFiles += record.getUnreadFiles();
    directories += record.getDirectory() && !isOwn ? 1 : 0;
  }

  /** Returns the name as {@link FileNameCodec}, or the uid; empty for the top directory. */
  String name() {
    return name;
  }

  /** Returns the total length of the regular files. */
  long bytes() {
    return bytes;
  }

  /** Returns the total length of the regular files, excluding holes. */
  long allocatedBytes() {
    return allocatedBytes;
  }

  /** Returns the bytes of the regular files that are stored only in import sources. */
  long importedBytes() {
    return importedBytes;
  }

  /** Returns the number of non-directory inodes. */
  long files() {
    return files;
  }

  /** Returns the number of directories, excluding this one. */
  long directories() {
    return directories;
  }

  /** Returns the total length of the unread files. */
  long unreadBytes() {
    return unreadBytes;
  }

  long unreadFiles() {
    return unreadFiles;
  }

  /**
   * Returns the subdirectories or users: those with the most unread bytes first, then the largest.
   */
  List<TreeUsage> parts() {
    return parts.values().stream()
        .sorted(
            Comparator.comparingLong(TreeUsage::unreadBytes)
                .thenComparingLong(TreeUsage::bytes)
                .reversed()
                .thenComparing(TreeUsage::name))
        .toList();
  }
}
