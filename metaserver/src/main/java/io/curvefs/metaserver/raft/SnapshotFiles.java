package io.curvefs.metaserver.raft;

import com.alipay.sofa.jraft.entity.LocalStorageOutter.LocalSnapshotPbMeta;
import com.alipay.sofa.jraft.entity.RaftOutter.SnapshotMeta;
import com.alipay.sofa.jraft.storage.snapshot.Snapshot;
import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.metaserver.store.DamagedDataException;
import io.curvefs.metaserver.store.RocksDbFiles;
import io.curvefs.runtime.io.Checksums;
import io.curvefs.runtime.io.LocalFiles;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.TreeSet;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;

/**
 * The directory of one Raft snapshot: a RocksDB checkpoint, and JRaft's description of it. The
 * description has the snapshot's index, term, members and file names. JRaft stores it without a
 * checksum, so we add one as the checksum of the entry for {@link #CHECKSUM_HOLDER}.
 */
record SnapshotFiles(Path directory) {
  /** A file that every snapshot has. */
  static final String CHECKSUM_HOLDER = JRaftHost.STATE + "/CURRENT";

  /** Returns the newest snapshot in a replica's directory, or null if it has none. */
  static @Nullable SnapshotFiles newest(Path replica) throws IOException {
    return LocalFiles.list(replica.resolve(JRaftHost.SNAPSHOT)).stream()
        .map(SnapshotFiles::new)
        .filter(snapshot -> snapshot.index() > 0)
        .max(Comparator.comparingLong(SnapshotFiles::index))
        .orElse(null);
  }

  /** Returns the index in the directory's name, or 0 while the snapshot is being written. */
  long index() {
    String name = String.valueOf(directory.getFileName());
    return name.matches(Snapshot.JRAFT_SNAPSHOT_PREFIX + "\\d{1,18}")
        ? Long.parseLong(name.substring(Snapshot.JRAFT_SNAPSHOT_PREFIX.length()))
        : 0;
  }

  Path rows() {
    return directory.resolve(JRaftHost.STATE);
  }

  static String checksum(SnapshotMeta meta, Collection<String> files) {
    byte[] names = String.join("\n", new TreeSet<>(files)).getBytes(StandardCharsets.UTF_8);
    ByteBuffer both = ByteBuffer.allocate(meta.getSerializedSize() + names.length);
    return Integer.toHexString(Checksums.crc32c(both.put(meta.toByteArray()).put(names).flip()));
  }

  /** Reads and verifies the description, and checks that its files exist. */
  @CanIgnoreReturnValue
  SnapshotMeta readDescription() throws IOException {
    Path file = directory.resolve(Snapshot.JRAFT_SNAPSHOT_META_FILE);
    LocalSnapshotPbMeta stored = JRaftMessageFile.read(file, LocalSnapshotPbMeta.parser());
    List<String> names =
        stored.getFilesList().stream().map(LocalSnapshotPbMeta.File::getName).toList();
    String checksum = checksum(stored.getMeta(), names);
    if (!stored.hasMeta()
        || !names.contains(CHECKSUM_HOLDER)
        || (index() != 0 && index() != stored.getMeta().getLastIncludedIndex())
        || stored.getFilesList().stream()
            .map(LocalSnapshotPbMeta.File::getMeta)
            .anyMatch(meta -> meta.hasChecksum() && !meta.getChecksum().equals(checksum))) {
      throw new DamagedDataException(file + " is corrupt");
    }
    List<String> present =
        LocalFiles.list(rows()).stream().map(one -> directory.relativize(one).toString()).toList();
    for (String name : names) {
      if (!present.contains(name)) {
        throw new DamagedDataException(directory + "/" + name + " is missing");
      }
    }
    return stored.getMeta();
  }

  /**
   * Verifies the description and every row.
   *
   * @param onRead see {@link RocksDbFiles#verify}
   */
  void verify(LongConsumer onRead) throws IOException {
    readDescription();
    RocksDbFiles.verify(rows(), onRead);
  }
}
