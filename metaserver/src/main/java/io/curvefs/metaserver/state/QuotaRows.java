package io.curvefs.metaserver.state;

import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.GetQuotas;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeOrBuilder;
import io.curvefs.proto.QuotaUse;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.SnapshotInfo;
import java.util.List;
import java.util.Objects;

/**
 * A group's share of quota usage. Invariant: the rows of a quota in all groups add up to the linked
 * inodes that list the quota's directory among their trees. A split gives the parent's row to one
 * child, so the share of the other becomes negative when its inodes are removed.
 */
public final class QuotaRows {
  private QuotaRows() {}

  /**
   * Updates the usage of the inode's quotas.
   *
   * @param sign 1 to add the inode's usage, -1 to subtract it
   */
  static void count(WriteSet rows, int fileSystem, InodeOrBuilder inode, int sign) {
    if (inode.getNlink() == 0) {
      return;
    }
    SnapshotInfo snapshot = inode.getExtras().getSnapshot().getInfo();
    long snapshotBytes = snapshot.getCharged() ? snapshot.getBytes() : 0;
    for (long directory : inode.getExtras().getTreesList()) {
      QuotaUse charge =
          QuotaUse.newBuilder()
              .setDirectory(directory)
              .setInodes(1)
              .setSnapshotBytes(snapshotBytes)
              .setBytes(InodeRowUpdater.bytesOf(inode))
              .build();
      add(rows, RowKeys.quotaUse(fileSystem, directory), charge, sign);
    }
  }

  /** Adds a charge to a usage row or subtracts it. A row without usage is deleted. */
  static void add(WriteSet rows, byte[] key, QuotaUse charge, int sign) {
    QuotaUse before =
        Objects.requireNonNullElse(rows.get(key, QuotaUse.parser()), QuotaUse.getDefaultInstance());
    QuotaUse.Builder use =
        charge.toBuilder()
            .setInodes(before.getInodes() + sign * charge.getInodes())
            .setSnapshotBytes(before.getSnapshotBytes() + sign * charge.getSnapshotBytes())
            .setBytes(before.getBytes() + sign * charge.getBytes());
    if (use.getInodes() == 0 && use.getBytes() == 0 && use.getSnapshotBytes() == 0) {
      rows.delete(key);
    } else {
      rows.put(key, use);
    }
  }

  public static ReadReply read(RowView rows, int fileSystem, GetQuotas get) {
    if (get.getOwnersCount() > 0 || get.hasOwnersAfter()) {
      return OwnerQuotaRows.read(rows, fileSystem, get);
    }
    ReadReply.Builder reply = ReadReply.newBuilder();
    List<Long> directories = get.getDirectoriesList();
    if (directories.isEmpty()) {
      directories =
          rows.scan(RowKeys.quotaUses(fileSystem), null, Integer.MAX_VALUE).stream()
              .map(row -> RowKeys.inodeOf(row.key()))
              .toList();
      reply.setRecounting(!rows.scan(RowKeys.recounts(fileSystem), null, 1).isEmpty());
    }
    for (long directory : directories) {
      QuotaUse use = rows.get(RowKeys.quotaUse(fileSystem, directory), QuotaUse.parser());
      if (use != null) {
        Inode own = rows.get(RowKeys.inode(fileSystem, directory), Inode.parser());
        if (own != null && own.getExtras().hasQuota()) {
          use = use.toBuilder().setQuota(own.getExtras().getQuota()).build();
        }
        reply.addQuotas(use);
      }
    }
    return reply.build();
  }
}
