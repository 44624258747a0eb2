package io.curvefs.admin.dump;

import com.google.protobuf.ByteString;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.state.NamespaceRows;
import io.curvefs.metaserver.state.PendingWriteRows;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.proto.Inode;
import io.curvefs.proto.PendingWrite;
import io.curvefs.slice.PendingWrites;
import java.util.ArrayDeque;
import java.util.Comparator;
import java.util.Deque;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * The part of the trash that {@code writeback restore} needs if all pending marks are lost: what
 * was removed since the oldest of them. Not thread-safe.
 */
final class HeldTrash {
  private static final int MARKS_PER_PAGE = 1024;

  private final NamespaceRows rows;
  private long sinceMillis = Long.MAX_VALUE;

  HeldTrash(NamespaceRows rows) {
    this.rows = rows;
    PendingWriteRows marks = new PendingWriteRows(rows.view(), rows.fileSystem());
    List<Row> page = marks.scan(null, MARKS_PER_PAGE);
    while (!page.isEmpty()) {
      for (Inode file : marks.files(page)) {
        for (PendingWrite mark : file.getPendingList()) {
          if (!PendingWrites.isDiscarded(file)) {
            sinceMillis = Math.min(sinceMillis, mark.getAge().getTime());
          }
        }
      }
      page = marks.scan(page.get(page.size() - 1).key(), MARKS_PER_PAGE);
    }
  }

  Cursor of(Inode directory) {
    return new Cursor(directory);
  }

  /** The items of one directory, ordered by name and then by the time of their removal. */
  final class Cursor {
    private final Inode directory;
    private final Deque<Inode> sameName = new ArrayDeque<>();
    private byte @Nullable [] after;
    private boolean hasEnded = sinceMillis == Long.MAX_VALUE;

    private Cursor(Inode directory) {
      this.directory = directory;
    }

    /**
     * Returns the next item, or null if there is none up to a name.
     *
     * @param last null for no limit
     */
    @Nullable Inode pollUpTo(@Nullable ByteString last) {
      while (sameName.isEmpty() && !hasEnded) {
        readNextName();
      }
      Inode next = sameName.peek();
      return next == null
              || (last != null
                  && ByteString.unsignedLexicographicalComparator()
                          .compare(next.getTrashed().getName(), last)
                      > 0)
          ? null
          : sameName.remove();
    }

    private void readNextName() {
      List<Row> first =
          rows.view().scan(RowKeys.trashedNames(rows.fileSystem(), directory.getId()), after, 1);
      hasEnded = first.isEmpty();
      if (!hasEnded) {
        byte[] name = inode(first.get(0)).getTrashed().getName().toByteArray();
        byte[] prefix = RowKeys.trashedName(rows.fileSystem(), directory.getId(), name);
        List<Row> same = rows.view().scan(prefix, null, Integer.MAX_VALUE);
        after = same.get(same.size() - 1).key();
        // A removed directory stays whole, even if its removal began earlier.
        same.stream()
            .map(this::inode)
            .filter(item -> directory.hasTrashed() || item.getTrashed().getTime() >= sinceMillis)
            .sorted(Comparator.comparingLong(item -> item.getTrashed().getTime()))
            .forEach(sameName::add);
      }
    }

    private Inode inode(Row name) {
      return Objects.requireNonNull(rows.inode(new InodeId(RowKeys.inodeOfTrashed(name.key()))));
    }
  }
}
