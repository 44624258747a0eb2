package io.curvefs.metaserver.testing;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.InodeId;
import io.curvefs.metaserver.state.NamespaceRows;
import io.curvefs.metaserver.state.PendingWriteRows;
import io.curvefs.metaserver.state.SpaceAudit;
import io.curvefs.metaserver.state.TrashRowReader;
import io.curvefs.metaserver.state.VolumeSpaceRows;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.proto.BlockExtent;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.FileType;
import io.curvefs.proto.HeldBlockGroup;
import io.curvefs.proto.Inode;
import io.curvefs.proto.JournalMark;
import io.curvefs.proto.Partition;
import io.curvefs.proto.Trashed;
import io.curvefs.slice.PendingWrites;
import io.curvefs.slice.TrashUsageSums;
import io.curvefs.slice.VisibleExtents;
import io.curvefs.space.BlockRange;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;

/** What must hold of a file system's rows whenever no change is under way. */
public final class Invariants {
  private static final int ALL = Integer.MAX_VALUE - 1;

  private Invariants() {}

  /** Checks a file system whose rows are spread over these views. */
  public static void check(int fileSystem, Collection<? extends RowView> views) {
    check(fileSystem, views, Set.of());
  }

  /**
   * @param linked files that have had several names: they may count for the quotas of a former one
   */
  public static void check(int fileSystem, Collection<? extends RowView> views, Set<Long> linked) {
    Map<Long, Inode> inodes = new TreeMap<>();
    Map<Long, Integer> names = new HashMap<>();
    Map<Long, Integer> entries = new HashMap<>();
    Map<Long, Integer> subdirectories = new HashMap<>();
    Set<Long> orphans = new HashSet<>();
    for (RowView view : views) {
      assertThat(view.scan(RowKeys.prepared(), null, ALL)).as("prepared transactions").isEmpty();
      assertThat(view.scan(RowKeys.lock(new byte[0]), null, ALL)).as("locks").isEmpty();
      byte[] anyInode = Arrays.copyOf(RowKeys.inode(fileSystem, 0), 5);
      for (RowView.Row row : view.scan(anyInode, null, ALL)) {
        Inode inode = RowView.parse(row.value(), Inode.parser());
        assertThat(inodes.put(inode.getId(), inode)).as("inode in two groups").isNull();
      }
      for (RowView.Row row : view.scan(RowKeys.orphans(), null, ALL)) {
        if (RowKeys.fileSystemOf(row.key()) == fileSystem) {
          orphans.add(RowKeys.inodeOf(row.key()));
        }
      }
      byte[] anyDentry = Arrays.copyOf(RowKeys.dentries(fileSystem, 0), 5);
      for (RowView.Row row : view.scan(anyDentry, null, ALL)) {
        Dentry dentry = RowView.parse(row.value(), Dentry.parser());
        long parent = RowKeys.inodeOf(row.key());
        names.merge(dentry.getChild(), 1, Integer::sum);
        entries.merge(parent, 1, Integer::sum);
        if (dentry.getType() == FileType.DIRECTORY) {
          subdirectories.merge(parent, 1, Integer::sum);
        }
      }
    }
    inodes.forEach(
        (id, inode) -> {
          assertThat(inode.getJournalMarksList().stream().map(JournalMark::getWriter))
              .as("journals that %d remembers", id)
              .hasSizeLessThanOrEqualTo(inode.hasHistory() ? PendingWrites.MAX : 4)
              .doesNotHaveDuplicates();
          boolean isKept = inode.getNlink() > 0 || inode.hasTrashed();
          assertThat(orphans.contains(id)).as("orphan %d", id).isEqualTo(!isKept);
          if (inode.getNlink() == 0) {
            assertThat(names.getOrDefault(id, 0)).as("names of removed %d", id).isZero();
            assertThat(entries.getOrDefault(id, 0)).as("entries of removed %d", id).isZero();
          } else if (inode.getType() == FileType.DIRECTORY) {
            assertThat(inode.getEntries())
                .as("entries of %d", id)
                .isEqualTo(entries.getOrDefault(id, 0).longValue());
            assertThat(inode.getNlink())
                .as("links of directory %d", id)
                .isEqualTo(2 + subdirectories.getOrDefault(id, 0));
            assertThat(names.getOrDefault(id, 0))
                .as("names of directory %d", id)
                .isEqualTo(id == InodeId.ROOT.value() ? 0 : 1);
          } else {
            assertThat(inode.getNlink())
                .as("links of file %d", id)
                .isEqualTo(names.getOrDefault(id, 0));
          }
        });
    assertThat(inodes.keySet()).as("inodes with names").containsAll(names.keySet());
    assertThat(inodes.keySet()).as("inodes with entries").containsAll(entries.keySet());
    checkParents(inodes, views, fileSystem);
    views.forEach(view -> checkSpace(fileSystem, view));
    views.forEach(view -> checkPendingWrites(fileSystem, view));
    checkSums(inodes, views, fileSystem);
    views.forEach(view -> new ExtrasInvariants(fileSystem, view).check(inodes, linked));
    new QuotaInvariants(fileSystem).check(views);
  }

  private static void checkPendingWrites(int fileSystem, RowView view) {
    List<String> expected = new ArrayList<>();
    for (RowView.Row row : view.scan(RowKeys.inodes(fileSystem), null, ALL)) {
      Inode inode = row.parse(Inode.parser());
      if (inode.getPendingCount() > 0) {
        expected.add(HexFormat.of().formatHex(PendingWriteRows.key(fileSystem, inode)));
        assertThat(inode.getExtras().hasSnapshot()).as("marked %s in a snapshot", inode).isFalse();
        assertThat(PendingWrites.outstanding(inode, PendingWrites.marks(inode)))
            .as("marks of %d above their watermarks", inode.getId())
            .isEqualTo(inode.getPendingList());
      }
    }
    assertThat(view.scan(RowKeys.pendingWrites(fileSystem), null, ALL))
        .map(row -> HexFormat.of().formatHex(row.key()))
        .as("the index of pending marks")
        .containsExactlyInAnyOrderElementsOf(expected);
  }

  /** Block by block, in another way than the server's own check, which must find the same. */
  public static void checkSpace(int fileSystem, RowView view) {
    Map<Long, String> owners = new HashMap<>();
    Map<Long, Integer> reserved = new HashMap<>();
    Map<Long, Integer> away = new HashMap<>();
    Map<Long, Integer> quarantined = new HashMap<>();
    for (RowView.Row row : view.scan(RowKeys.chunks(fileSystem), null, ALL)) {
      int end = 0;
      for (BlockExtent extent : RowView.parse(row.value(), Chunk.parser()).getBlocksList()) {
        assertThat(extent.getChunkBlock()).as("order in a chunk").isGreaterThanOrEqualTo(end);
        assertThat(extent.getCount()).as("length of an extent").isPositive();
        end = extent.getChunkBlock() + extent.getCount();
        assertThat(end).as("end of an extent").isLessThanOrEqualTo(16_384);
        own(owners, extent.getAddress(), extent.getCount(), "inode " + RowKeys.inodeOf(row.key()));
      }
    }
    for (RowView.Row row : view.scan(RowKeys.reservations(fileSystem), null, ALL)) {
      BlockRange range = VolumeSpaceRows.blocksOf(row);
      own(owners, range.address(), range.count(), "session");
      for (BlockRange part : range.splitAtMultiplesOf(32_768)) {
        reserved.merge(part.address() >> 15, part.count(), Integer::sum);
        if (RowKeys.sessionOfReservation(row.key()) < 0) {
          away.merge(part.address() >> 15, part.count(), Integer::sum);
        }
      }
    }
    for (RowView.Row row : view.scan(RowKeys.quarantine(fileSystem), null, ALL)) {
      BlockRange range = VolumeSpaceRows.blocksOf(row);
      own(owners, range.address(), range.count(), "quarantine");
      range
          .splitAtMultiplesOf(32_768)
          .forEach(part -> quarantined.merge(part.address() >> 15, part.count(), Integer::sum));
    }
    Set<Long> set = new HashSet<>();
    for (RowView.Row row : view.scan(RowKeys.bitmaps(fileSystem), null, ALL)) {
      BitSet bits = BitSet.valueOf(row.value());
      assertThat(bits.isEmpty()).as("a segment without bits is no row").isFalse();
      bits.stream().forEach(bit -> set.add(RowKeys.addressOf(row.key()) + bit));
    }
    assertThat(set).as("bits set, and blocks with an owner").isEqualTo(owners.keySet());
    for (RowView.Row row : view.scan(RowKeys.heldBlockGroups(fileSystem), null, ALL)) {
      long address = RowKeys.addressOf(row.key());
      HeldBlockGroup group = RowView.parse(row.value(), HeldBlockGroup.parser());
      int used = 0;
      for (long block = address; block < address + group.getBlocks(); block++) {
        used += set.remove(block) ? 1 : 0;
      }
      assertThat(group.getUsed()).as("used").isEqualTo(used);
      assertThat(group.getReserved())
          .as("reserved")
          .isEqualTo(reserved.getOrDefault(address >> 15, 0));
      assertThat(group.getUnavailable())
          .as("another raft group's")
          .isEqualTo(away.getOrDefault(address >> 15, 0));
      assertThat(group.getQuarantined())
          .as("quarantined")
          .isEqualTo(quarantined.getOrDefault(address >> 15, 0));
    }
    assertThat(set).as("bits outside of block groups").isEmpty();
    assertThat(SpaceAudit.check(view, fileSystem).getProblemsList()).isEmpty();
    checkTrash(fileSystem, view);
  }

  /** What says that it is in the trash is found there, counts there, and nothing else does. */
  private static void checkTrash(int fileSystem, RowView view) {
    Set<String> found = new HashSet<>();
    for (byte[] table :
        List.of(
            RowKeys.trashedNames(fileSystem),
            RowKeys.trashedTimes(fileSystem),
            RowKeys.trashDeadlines(fileSystem))) {
      view.scan(table, null, ALL).forEach(row -> found.add(HexFormat.of().formatHex(row.key())));
    }
    TrashUsageSums users = new TrashUsageSums();
    Map<Integer, Long> inodes = new HashMap<>();
    Map<Integer, Map<String, Long>> bytes = new HashMap<>();
    for (RowView.Row row : view.scan(RowKeys.inodes(fileSystem), null, ALL)) {
      Inode inode = RowView.parse(row.value(), Inode.parser());
      if (!inode.hasTrashed()) {
        continue;
      }
      Trashed trashed = inode.getTrashed();
      assertThat(inode.getNlink()).as("links of %d, in the trash", inode.getId()).isZero();
      if (trashed.hasOwner()) {
        users.add(inode);
      }
      if (trashed.hasRetentionSeconds()) {
        long end = trashed.getTime() + 1000L * trashed.getRetentionSeconds();
        byte[] key = RowKeys.trashDeadline(fileSystem, end, inode.getId());
        assertThat(found.remove(HexFormat.of().formatHex(key)))
            .as("%d is found by the end of its retention", inode.getId())
            .isTrue();
      }
      byte[] name = trashed.getName().toByteArray();
      for (byte[] key :
          List.of(
              RowKeys.trashedName(fileSystem, trashed.getParent(), name, inode.getId()),
              RowKeys.trashedTime(fileSystem, trashed.getTime(), inode.getId()))) {
        assertThat(found.remove(HexFormat.of().formatHex(key)))
            .as("%d is found in the trash", inode.getId())
            .isTrue();
      }
      int partition = new InodeId(inode.getId()).partition();
      inodes.merge(partition, 1L, Long::sum);
      if (inode.getAllocated() > 0) {
        bytes
            .computeIfAbsent(partition, p -> new TreeMap<>())
            .merge(TrashRowReader.poolSet(inode), inode.getAllocated(), Long::sum);
      }
    }
    assertThat(found).as("rows of the trash without an inode").isEmpty();
    assertThat(new TrashRowReader(view, fileSystem).users()).isEqualTo(users.byUser());
    for (RowView.Row row : view.scan(RowKeys.partitions(fileSystem), null, ALL)) {
      int index = ByteBuffer.wrap(row.key()).getInt(5);
      Partition partition = RowView.parse(row.value(), Partition.parser());
      assertThat(partition.getTrashedInodes())
          .as("inodes in the trash of partition %d", index)
          .isEqualTo(inodes.getOrDefault(index, 0L));
      assertThat(partition.getTrashedBytesList())
          .as("bytes in the trash of partition %d", index)
          .extracting(some -> Map.entry(some.getPoolSet(), some.getBytes()))
          .containsExactlyElementsOf(bytes.getOrDefault(index, Map.of()).entrySet());
    }
  }

  private static void own(Map<Long, String> owners, long address, int count, String owner) {
    for (long block = address; block < address + count; block++) {
      String other = owners.put(block, owner);
      assertThat(other).as("owner of block %x besides %s", block, owner).isNull();
    }
  }

  private static void checkParents(
      Map<Long, Inode> inodes, Collection<? extends RowView> views, int fileSystem) {
    for (RowView view : views) {
      byte[] anyDentry = Arrays.copyOf(RowKeys.dentries(fileSystem, 0), 5);
      for (RowView.Row row : view.scan(anyDentry, null, ALL)) {
        Dentry dentry = RowView.parse(row.value(), Dentry.parser());
        if (dentry.getType() == FileType.DIRECTORY) {
          assertThat(inodes.get(dentry.getChild()).getParent())
              .as("parent of %d", dentry.getChild())
              .isEqualTo(RowKeys.inodeOf(row.key()));
        }
      }
    }
    inodes.forEach(
        (id, inode) -> {
          long at = id;
          for (int depth = 0;
              inode.getType() == FileType.DIRECTORY
                  && inode.getNlink() > 0
                  && at != InodeId.ROOT.value();
              depth++) {
            assertThat(depth).as("depth of %d: a loop", id).isLessThan(10_000);
            at = inodes.get(at).getParent();
          }
        });
  }

  private static void checkSums(
      Map<Long, Inode> inodes, Collection<? extends RowView> views, int fileSystem) {
    Map<Integer, Long> count = new HashMap<>();
    Map<Integer, Long> bytes = new HashMap<>();
    inodes.forEach(
        (id, inode) -> {
          count.merge(new InodeId(id).partition(), 1L, Long::sum);
          if (inode.getType() == FileType.REGULAR) {
            bytes.merge(new InodeId(id).partition(), ExtrasInvariants.charge(inode), Long::sum);
          }
        });
    for (RowView view : views) {
      for (RowView.Row row : view.scan(RowKeys.partitions(fileSystem), null, ALL)) {
        int index = ByteBuffer.wrap(row.key()).getInt(5);
        Partition partition = RowView.parse(row.value(), Partition.parser());
        assertThat(partition.getInodes())
            .as("inodes of partition %d", index)
            .isEqualTo(count.getOrDefault(index, 0L));
        assertThat(partition.getBytes())
            .as("bytes of partition %d", index)
            .isEqualTo(bytes.getOrDefault(index, 0L));
      }
      NamespaceRows namespace = new NamespaceRows(view, fileSystem);
      inodes.forEach(
          (id, inode) -> {
            if (inode.getType() == FileType.REGULAR && namespace.inode(new InodeId(id)) != null) {
              long allocated = 0;
              for (RowView.Row found : view.scan(RowKeys.chunks(fileSystem, id), null, ALL)) {
                Chunk row = RowView.parse(found.value(), Chunk.parser());
                allocated += VisibleExtents.of(row.getExtentsList()).allocated();
                allocated +=
                    row.getBlocksList().stream().mapToLong(e -> 4096L * e.getCount()).sum();
              }
              assertThat(inode.getAllocated()).as("allocated of %d", id).isEqualTo(allocated);
            }
          });
    }
  }
}
