package io.curvefs.metaserver.testing;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.InodeId;
import io.curvefs.metaserver.state.ChildRows;
import io.curvefs.metaserver.store.OwnerQuotaKeys;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.posix.QuotaOwners;
import io.curvefs.proto.Inode;
import io.curvefs.proto.Partition;
import io.curvefs.proto.QuotaOwner;
import io.curvefs.proto.QuotaUse;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * The part of {@link Invariants} about the usage of quotas. A split gives a group's row to one
 * child, so the rows add up only over all groups that descend from the same one.
 */
record QuotaInvariants(int fileSystem) {
  void check(Collection<? extends RowView> views) {
    Map<Integer, List<RowView>> byOrigin = new TreeMap<>();
    for (RowView view : views) {
      List<Integer> ancestors = ChildRows.ancestors(view);
      if (ancestors.isEmpty()) {
        checkSum(List.of(view));
        checkOwners(List.of(view));
      } else {
        byOrigin.computeIfAbsent(ancestors.get(0), origin -> new ArrayList<>()).add(view);
      }
    }
    byOrigin.values().forEach(this::checkSum);
    byOrigin.values().forEach(this::checkOwners);
  }

  private void checkOwners(List<RowView> views) {
    Map<QuotaOwner, QuotaUse> expected = new HashMap<>();
    Map<QuotaOwner, QuotaUse> stored = new HashMap<>();
    for (RowView view : views) {
      view.forEachRow(
          RowKeys.inodes(fileSystem),
          row -> countOwners(expected, view, row.parse(Inode.parser())));
      view.forEachRow(
          OwnerQuotaKeys.uses(fileSystem),
          row -> {
            QuotaUse share = row.parse(QuotaUse.parser());
            assertThat(isZero(share)).as("the row %s is empty", share).isFalse();
            stored.merge(share.getOwner(), share, QuotaInvariants::plus);
          });
      if (view.get(RowKeys.partition(fileSystem, 0)) == null) {
        assertThat(view.scan(OwnerQuotaKeys.limits(fileSystem), null, 1))
            .as("limits of owners outside the group of the root")
            .isEmpty();
      }
    }
    stored.values().removeIf(QuotaInvariants::isZero);
    assertThat(stored).as("usage of owners").isEqualTo(expected);
  }

  private void countOwners(Map<QuotaOwner, QuotaUse> sums, RowView view, Inode inode) {
    Partition partition =
        view.get(
            RowKeys.partition(fileSystem, new InodeId(inode.getId()).partition()),
            Partition.parser());
    if (inode.getId() < partition.getOwnersCountedEnd()
        && inode.getNlink() > 0
        && !inode.getExtras().hasSnapshot()) {
      for (QuotaOwner owner :
          List.of(QuotaOwners.user(inode.getUid()), QuotaOwners.group(inode.getGid()))) {
        QuotaUse.Builder use = QuotaUse.newBuilder().setOwner(owner).setInodes(1);
        sums.merge(
            owner, use.setBytes(ExtrasInvariants.charge(inode)).build(), QuotaInvariants::plus);
      }
    }
  }

  private void checkSum(List<RowView> views) {
    Map<Long, QuotaUse> expected = new TreeMap<>();
    Map<Long, QuotaUse> stored = new TreeMap<>();
    for (RowView view : views) {
      view.forEachRow(
          RowKeys.inodes(fileSystem), row -> count(expected, row.parse(Inode.parser())));
      view.forEachRow(
          RowKeys.quotaUses(fileSystem),
          row -> {
            QuotaUse share = row.parse(QuotaUse.parser());
            assertThat(isZero(share)).as("the row %s is empty", share).isFalse();
            stored.merge(share.getDirectory(), share, QuotaInvariants::plus);
          });
    }
    stored.values().removeIf(QuotaInvariants::isZero);
    assertThat(stored).as("rows of quotas").isEqualTo(expected);
  }

  private static void count(Map<Long, QuotaUse> sums, Inode inode) {
    for (long tree : inode.getNlink() == 0 ? List.<Long>of() : inode.getExtras().getTreesList()) {
      QuotaUse.Builder use = QuotaUse.newBuilder().setDirectory(tree).setInodes(1);
      sums.merge(tree, use.setBytes(ExtrasInvariants.charge(inode)).build(), QuotaInvariants::plus);
    }
  }

  private static QuotaUse plus(QuotaUse one, QuotaUse other) {
    return one.toBuilder()
        .setInodes(one.getInodes() + other.getInodes())
        .setBytes(one.getBytes() + other.getBytes())
        .setSnapshotBytes(one.getSnapshotBytes() + other.getSnapshotBytes())
        .build();
  }

  private static boolean isZero(QuotaUse use) {
    return use.getInodes() == 0 && use.getBytes() == 0 && use.getSnapshotBytes() == 0;
  }
}
