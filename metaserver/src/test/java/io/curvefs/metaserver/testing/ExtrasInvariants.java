package io.curvefs.metaserver.testing;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileLock;
import io.curvefs.proto.FileSpan;
import io.curvefs.proto.FileType;
import io.curvefs.proto.HeldLocks;
import io.curvefs.proto.Inode;
import io.curvefs.proto.Slice;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.ReferencedObjectSet;
import io.curvefs.slice.VisibleExtents;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;

/**
 * The part of {@link Invariants} about quotas, promised space, shared objects and locks, in one
 * group.
 */
record ExtrasInvariants(int fileSystem, RowView view) {
  /** What a file counts for its partition and its quotas. */
  static long charge(Inode inode) {
    return inode.getType() != FileType.REGULAR || inode.getExtras().hasSnapshot()
        ? 0
        : inode.getExtras().getPreallocatedList().stream()
            .mapToLong(FileSpan::getEnd)
            .reduce(inode.getLength(), Math::max);
  }

  /**
   * @param all inodes of all groups
   */
  void check(Map<Long, Inode> all, Set<Long> linked) {
    List<Inode> own =
        rows(RowKeys.inodes(fileSystem)).stream()
            .map(row -> all.get(RowKeys.inodeOf(row.key())))
            .toList();
    own.forEach(ExtrasInvariants::checkOwnQuota);
    checkTrees(all, linked);
    own.forEach(this::checkPromises);
    checkSharedSlices();
    checkLocks();
  }

  private List<RowView.Row> rows(byte[] prefix) {
    return view.scan(prefix, null, Integer.MAX_VALUE - 1);
  }

  /** The rows of a key's table that are of this file system. */
  private List<RowView.Row> tableOf(byte[] key) {
    return rows(Arrays.copyOf(key, 1 + 4));
  }

  private static void checkOwnQuota(Inode inode) {
    List<Long> trees = inode.getExtras().getTreesList();
    assertThat(trees).as("trees of %d", inode.getId()).doesNotHaveDuplicates();
    assertThat(trees.contains(inode.getId()))
        .as("%d counts for a quota of its own", inode.getId())
        .isEqualTo(inode.getExtras().hasQuota());
  }

  private void checkTrees(Map<Long, Inode> inodes, Set<Long> linked) {
    for (RowView.Row row : tableOf(RowKeys.dentries(fileSystem, 0))) {
      long parent = RowKeys.inodeOf(row.key());
      Inode child = inodes.get(RowView.parse(row.value(), Dentry.parser()).getChild());
      if (!linked.contains(child.getId())
          && view.get(RowKeys.recount(fileSystem, parent)) == null) {
        List<Long> expected = new ArrayList<>(inodes.get(parent).getExtras().getTreesList());
        // A parent that awaits a recount may still list its former ancestor.
        expected.remove(Long.valueOf(child.getId()));
        if (child.getExtras().hasQuota()) {
          expected.add(child.getId());
        }
        assertThat(child.getExtras().getTreesList())
            .as("trees of %d in %d, which is not to be recounted", child.getId(), parent)
            .isEqualTo(expected);
      }
    }
  }

  private void checkPromises(Inode inode) {
    long unwritten = 0;
    long end = -1;
    for (FileSpan span : inode.getExtras().getPreallocatedList()) {
      assertThat(span.getBegin())
          .as("promises of %d", inode.getId())
          .isGreaterThan(end)
          .isLessThan(span.getEnd());
      end = span.getEnd();
      unwritten += end - span.getBegin() - backed(inode, span);
    }
    assertThat(inode.getExtras().getPreallocatedCount()).isLessThanOrEqualTo(32);
    assertThat(inode.getExtras().getUnwritten())
        .as("unwritten of %d", inode.getId())
        .isEqualTo(unwritten);
  }

  private long backed(Inode inode, FileSpan span) {
    long bytes = 0;
    for (RowView.Row row : rows(RowKeys.chunks(fileSystem, inode.getId()))) {
      Chunk chunk = RowView.parse(row.value(), Chunk.parser());
      for (Extent piece : VisibleExtents.of(chunk.getExtentsList()).flattened()) {
        long begin =
            (long) RowKeys.chunkIndexOf(row.key()) * ChunkLayout.CHUNK_BYTES
                + piece.getChunkOffset();
        long common =
            Math.min(span.getEnd(), begin + piece.getLength()) - Math.max(span.getBegin(), begin);
        bytes += piece.getSlice() == 0 ? 0 : Math.max(0, common);
      }
    }
    return bytes;
  }

  private void checkSharedSlices() {
    Map<ByteString, Slice> expected = new HashMap<>();
    for (RowView.Row row : rows(RowKeys.chunks(fileSystem))) {
      Chunk chunk = RowView.parse(row.value(), Chunk.parser());
      if (chunk.getShared()) {
        for (Slice slice : ReferencedObjectSet.of(chunk.getExtentsList()).toSlices()) {
          byte[] key = RowKeys.sharedSlice(fileSystem, slice.getId(), RowKeys.inodeOf(row.key()));
          assertThat(expected.put(ByteString.copyFrom(key), slice))
              .as("a slice in two chunks of a file")
              .isNull();
        }
      }
    }
    Map<ByteString, Slice> found = new HashMap<>();
    for (RowView.Row row : tableOf(RowKeys.sharedSlice(fileSystem, 0))) {
      found.put(ByteString.copyFrom(row.key()), RowView.parse(row.value(), Slice.parser()));
    }
    assertThat(found).as("rows of shared slices").isEqualTo(expected);
  }

  private void checkLocks() {
    for (RowView.Row row : tableOf(RowKeys.fileLocks(fileSystem, 0))) {
      HeldLocks held = RowView.parse(row.value(), HeldLocks.parser());
      List<FileLock> locks =
          Stream.concat(held.getLocksList().stream(), held.getExpiredList().stream()).toList();
      assertThat(locks).as("a file without locks has no row").isNotEmpty();
      for (int i = 0; i < locks.size(); i++) {
        FileLock lock = locks.get(i);
        assertThat(lock.getType()).isIn(FileLock.Type.SHARED, FileLock.Type.EXCLUSIVE);
        assertThat(view.get(RowKeys.expiredSession(lock.getSession())) != null)
            .as("end of the session of %s", lock)
            .isEqualTo(i >= held.getLocksCount());
        assertThat(locks.subList(0, i))
            .as("locks beside %s", lock)
            .allMatch(other -> goTogether(lock, other));
      }
    }
  }

  private static boolean goTogether(FileLock one, FileLock other) {
    return one.getFlock() != other.getFlock()
        || one.getLast() < other.getFirst()
        || other.getLast() < one.getFirst()
        || (one.getType() == FileLock.Type.SHARED
            && other.getType() == FileLock.Type.SHARED
            && (one.getSession() != other.getSession() || one.getOwner() != other.getOwner()));
  }
}
