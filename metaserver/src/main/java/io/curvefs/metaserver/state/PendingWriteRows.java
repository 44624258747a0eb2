package io.curvefs.metaserver.state;

import io.curvefs.id.InodeId;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.EnablePendingWrites;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeOrBuilder;
import io.curvefs.slice.PendingWrites;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * A group's index of the files with pending marks. Invariant: each such file has one row, under the
 * age of its oldest mark.
 */
public record PendingWriteRows(RowView rows, int fileSystem) {
  private static final byte[] EMPTY_VALUE = new byte[0];

  /** Whether any group may have marks. It is true in all groups before the first mark is set. */
  public boolean isEnabled() {
    return rows.get(RowKeys.pendingWritesEnabled(fileSystem)) != null;
  }

  /** Returns index rows, the oldest first. */
  public List<Row> scan(byte @Nullable [] after, int max) {
    return rows.scan(RowKeys.pendingWrites(fileSystem), after, max);
  }

  /** Returns the files of index rows. The view must be a snapshot. */
  public List<Inode> files(List<Row> index) {
    NamespaceRows namespace = new NamespaceRows(rows, fileSystem);
    return index.stream()
        .map(row -> namespace.inode(new InodeId(RowKeys.inodeOfPendingWrite(row.key()))))
        .map(Objects::requireNonNull)
        .toList();
  }

  /** Returns the key of a file that has marks. */
  public static byte[] key(int fileSystem, InodeOrBuilder file) {
    return RowKeys.pendingWrite(
        fileSystem, PendingWrites.oldest(file).getAge().getIndex(), file.getId());
  }

  static void enable(WriteSet rows, int fileSystem) {
    rows.put(
        RowKeys.pendingWritesEnabled(fileSystem),
        EnablePendingWrites.newBuilder().setFileSystem(fileSystem));
  }

  static void add(WriteSet rows, int fileSystem, InodeOrBuilder file) {
    if (file.getPendingCount() > 0) {
      rows.put(key(fileSystem, file), EMPTY_VALUE);
    }
  }

  static void remove(WriteSet rows, int fileSystem, InodeOrBuilder file) {
    if (file.getPendingCount() > 0) {
      rows.delete(key(fileSystem, file));
    }
  }
}
