package io.curvefs.metaserver.disks;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** The kinds of files in a data directory, and the directories that can be lost as a whole. */
enum StoredKind {
  IDENTITY("identity\\.properties"),
  LOG_CURRENT("groups/log/CURRENT"),
  LOG_MANIFEST("groups/log/MANIFEST-\\d+"),
  LOG_TABLE("groups/log/\\d+\\.sst"),
  LOG_WAL("groups/log/\\d+\\.log"),
  LOG_SYNCED("groups/log/SYNCED"),
  LOG_LINK("groups/\\d+/log/CURRENT"),
  VOTE("groups/\\d+/vote/raft_meta"),
  MEMBERS("groups/\\d+/members"),

  CHECKED("groups/\\d+/checked"),
  ROWS_CURRENT("groups/\\d+/state/CURRENT"),
  ROWS_MANIFEST("groups/\\d+/state/MANIFEST-\\d+"),
  ROWS_TABLE("groups/\\d+/state/\\d+\\.sst"),
  SNAPSHOT_DESCRIPTION("groups/\\d+/snapshot/snapshot_\\d+/__raft_snapshot_meta"),
  SNAPSHOT_CURRENT("groups/\\d+/snapshot/snapshot_\\d+/state/CURRENT"),
  SNAPSHOT_MANIFEST("groups/\\d+/snapshot/snapshot_\\d+/state/MANIFEST-\\d+"),
  SNAPSHOT_TABLE("groups/\\d+/snapshot/snapshot_\\d+/state/\\d+\\.sst"),
  SNAPSHOT_OPTIONS("groups/\\d+/snapshot/snapshot_\\d+/state/(OPTIONS-\\d+|\\d+\\.log)"),

  /** Files that hold no state. The write-ahead log of the rows is always empty. */
  BOOKKEEPING(
      "lock|groups/(log|\\d+/state)/(LOCK|IDENTITY|LOG|LOG\\.old\\.\\d+|OPTIONS-\\d+)"
          + "|groups/\\d+/state/\\d+\\.log"),

  DATA_DIRECTORY(""),
  LOG_DIRECTORY("groups/log"),
  GROUP_DIRECTORY("groups/\\d+"),
  ROWS_DIRECTORY("groups/\\d+/state"),
  SNAPSHOT_DIRECTORY("groups/\\d+/snapshot"),
  VOTE_DIRECTORY("groups/\\d+/vote"),
  PEER_REPORT("groups/peer-\\d+(\\.new)?");

  private final Pattern path;

  StoredKind(String path) {
    this.path = Pattern.compile(path);
  }

  boolean isDirectory() {
    return name().endsWith("_DIRECTORY");
  }

  boolean matches(Path root, Path entry) {
    return path.matcher(root.relativize(entry).toString()).matches();
  }

  /** Returns the entries of this kind in a data directory. */
  List<Path> in(Path root) throws IOException {
    return Directories.walk(root).stream().filter(entry -> matches(root, entry)).toList();
  }

  /** Returns the files in a data directory that are of no kind. */
  static List<Path> unknownIn(Path root) throws IOException {
    return Directories.walk(root).stream()
        .filter(Files::isRegularFile)
        .filter(file -> Stream.of(values()).noneMatch(kind -> kind.matches(root, file)))
        .toList();
  }
}
