package io.curvefs.metaserver.disks;

import static java.nio.file.StandardCopyOption.REPLACE_EXISTING;
import static java.nio.file.StandardOpenOption.APPEND;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;

/**
 * What a power cut leaves of the bytes that were not synced. Each starts from the directory of a
 * killed server, which already lacks the unflushed rows.
 */
enum PowerCut {
  UNFLUSHED_ROWS,

  // The next record of the write-ahead log was being written, and was never acknowledged.
  TORN_HEADER,
  TORN_RECORD,
  ZEROED_RECORD,
  RECORD_WITH_ZEROED_START,
  RECORD_WITH_ZEROED_END,

  OLDER_SYNCED,
  OLDER_SYNCED_AND_ZEROED_END,
  TORN_MANIFESTS,
  ZEROED_MANIFEST_ENDS,
  TEMPORARY_FILES;

  /** A record of RocksDB's logs begins with a checksum, a length of two bytes, and a type. */
  private static final int HEADER_BYTES = 7;

  /**
   * Changes a data directory.
   *
   * @param old an earlier copy of it
   * @param later a copy of it after one more write
   */
  void apply(Path root, Path old, Path later) throws IOException {
    Path wal = Collections.max(StoredKind.LOG_WAL.in(root));
    byte[] record = recordAt(later.resolve(root.relativize(wal)), (int) Files.size(wal));
    int half = record.length / 2;
    switch (this) {
      case UNFLUSHED_ROWS -> {}
      case TORN_HEADER -> Files.write(wal, Arrays.copyOf(record, HEADER_BYTES - 2), APPEND);
      case TORN_RECORD -> Files.write(wal, Arrays.copyOf(record, half), APPEND);
      case ZEROED_RECORD -> Files.write(wal, zeroed(record, 0, record.length), APPEND);
      case RECORD_WITH_ZEROED_START -> Files.write(wal, zeroed(record, 0, half), APPEND);
      case RECORD_WITH_ZEROED_END -> Files.write(wal, zeroed(record, half, record.length), APPEND);
      case OLDER_SYNCED ->
          Files.copy(
              StoredKind.LOG_SYNCED.in(old).get(0),
              StoredKind.LOG_SYNCED.in(root).get(0),
              REPLACE_EXISTING);
      case OLDER_SYNCED_AND_ZEROED_END -> {
        OLDER_SYNCED.apply(root, old, later);
        RECORD_WITH_ZEROED_END.apply(root, old, later);
      }
      case TORN_MANIFESTS, ZEROED_MANIFEST_ENDS -> {
        for (StoredKind kind : List.of(StoredKind.LOG_MANIFEST, StoredKind.ROWS_MANIFEST)) {
          for (Path manifest : kind.in(root)) {
            byte[] edit = recordAt(manifest, 0);
            Files.write(
                manifest,
                this == TORN_MANIFESTS
                    ? Arrays.copyOf(edit, edit.length / 2)
                    : new byte[edit.length],
                APPEND);
          }
        }
      }
      case TEMPORARY_FILES -> leaveTemporaryFiles(root, Arrays.copyOf(record, half));
    }
  }

  private static byte[] recordAt(Path file, int offset) throws IOException {
    byte[] bytes = Files.readAllBytes(file);
    int length = ByteBuffer.wrap(bytes).order(ByteOrder.LITTLE_ENDIAN).getChar(offset + 4);
    return Arrays.copyOfRange(bytes, offset, offset + HEADER_BYTES + length);
  }

  private static byte[] zeroed(byte[] record, int from, int to) {
    byte[] bytes = record.clone();
    Arrays.fill(bytes, from, to, (byte) 0);
    return bytes;
  }

  private static void leaveTemporaryFiles(Path root, byte[] content) throws IOException {
    write(root, content, "identity.properties.new");
    write(
        root.resolve("groups/log"),
        content,
        "000900.sst",
        "000901.dbtmp",
        "MANIFEST-000901",
        "check.tmp/000900.sst",
        "check/CURRENT");
    for (Path group : StoredKind.GROUP_DIRECTORY.in(root)) {
      write(
          group,
          content,
          "checked",
          "checked.new",
          "members.new",
          "log/CURRENT.new",
          "vote/raft_meta.tmp",
          "state/000900.sst",
          "state/000901.dbtmp",
          "state/MANIFEST-000901",
          "check.tmp/000900.sst",
          "check/CURRENT",
          "snapshot/temp/__raft_snapshot_meta",
          "snapshot/temp/state.tmp/000900.sst");
    }
  }

  private static void write(Path directory, byte[] content, String... names) throws IOException {
    for (String name : names) {
      Files.createDirectories(directory.resolve(name).getParent());
      Files.write(directory.resolve(name), content);
    }
  }
}
