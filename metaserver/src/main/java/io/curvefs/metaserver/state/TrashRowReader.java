package io.curvefs.metaserver.state;

import com.google.protobuf.ByteString;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.metaserver.store.SplitKeys;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeOrBuilder;
import io.curvefs.proto.ListTrash;
import io.curvefs.proto.Partition;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.TrashUsage;
import io.curvefs.proto.TrashedBytes;
import io.curvefs.slice.TrashUsageSums;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Read access to a group's rows about one file system's trash. As thread-safe as the underlying
 * view.
 */
public record TrashRowReader(RowView view, int fileSystem) {
  private static final int PARTITIONS_MAX = 100_000;
  private static final int USAGE_ROWS_MAX = 100_000;

  /** Returns the pool set that holds the blocks of a file in the trash. */
  public static String poolSet(InodeOrBuilder inode) {
    return inode.getPoolSet().isEmpty() ? inode.getTrashed().getPoolSet() : inode.getPoolSet();
  }

  /** Returns the number of bytes that files in the trash occupy in a pool set. */
  public long bytes(String poolSet) {
    long bytes = 0;
    for (Row row : view.scan(RowKeys.partitions(fileSystem), null, PARTITIONS_MAX)) {
      for (TrashedBytes some : row.parse(Partition.parser()).getTrashedBytesList()) {
        bytes += some.getPoolSet().equals(poolSet) ? some.getBytes() : 0;
      }
    }
    return bytes;
  }

  /** Returns what each user has in the trash. */
  public List<TrashUsage> users() {
    TrashUsageSums sums = new TrashUsageSums();
    for (Row row : view.scan(RowKeys.trashUsages(fileSystem), null, USAGE_ROWS_MAX)) {
      sums.add(row.parse(TrashUsage.parser()));
    }
    return sums.byUser();
  }

  /** An inode in the trash and the time of its removal, in milliseconds since 1970. */
  public record TrashedInode(long time, InodeId inode) {}

  /**
   * Lists the trash, oldest first.
   *
   * @param after the item after which to start, or null to start at the first
   */
  public List<TrashedInode> byAge(@Nullable TrashedInode after, int limit) {
    byte[] behind =
        after == null ? null : RowKeys.trashedTime(fileSystem, after.time, after.inode.value());
    return view.scan(RowKeys.trashedTimes(fileSystem), behind, limit).stream()
        .map(
            row ->
                new TrashedInode(
                    RowKeys.timeOfTrashed(row.key()),
                    new InodeId(RowKeys.inodeOfTrashed(row.key()))))
        .toList();
  }

  /**
   * Serves a request to list the trash by name. The rows must be a consistent snapshot.
   *
   * @param limitMax the maximum number of inodes, unless the request asks for fewer
   */
  public ReadReply list(ListTrash list, int limitMax) {
    int limit = list.getLimit() > 0 ? Math.min(list.getLimit(), limitMax) : limitMax;
    byte @Nullable [] after = list.getAfter().isEmpty() ? null : list.getAfter().toByteArray();
    return list.getParent() == 0 ? onePerDirectory(after, limit) : namesOf(list, after, limit);
  }

  private ReadReply namesOf(ListTrash list, byte @Nullable [] after, int limit) {
    byte[] prefix =
        list.getName().isEmpty()
            ? RowKeys.trashedNames(fileSystem, list.getParent())
            : RowKeys.trashedName(fileSystem, list.getParent(), list.getName().toByteArray());
    ReadReply.Builder reply = ReadReply.newBuilder();
    List<Row> names = view.scan(prefix, after, limit);
    names.stream().filter(this::isOwn).forEach(name -> add(reply, name));
    if (names.size() == limit) {
      reply.setTrashAfter(ByteString.copyFrom(names.get(limit - 1).key()));
    }
    return reply.build();
  }

  private ReadReply onePerDirectory(byte @Nullable [] after, int limit) {
    ReadReply.Builder reply = ReadReply.newBuilder();
    byte @Nullable [] behind = after;
    for (int rows = 0; rows < limit; rows++) {
      List<Row> next = view.scan(RowKeys.trashedNames(fileSystem), behind, 1);
      if (next.isEmpty()) {
        return reply.build();
      }
      behind = next.get(0).key();
      if (isOwn(next.get(0))) {
        add(reply, next.get(0));
        behind = RowKeys.trashedNames(fileSystem, RowKeys.inodeOf(behind) + 1);
      }
    }
    return behind == null
        ? reply.build()
        : reply.setTrashAfter(ByteString.copyFrom(behind)).build();
  }

  private boolean isOwn(Row name) {
    return !SplitKeys.isForeign(view, name.key());
  }

  private void add(ReadReply.Builder reply, Row name) {
    Inode inode =
        new NamespaceRows(view, fileSystem).inode(new InodeId(RowKeys.inodeOfTrashed(name.key())));
    if (inode == null) {
      throw new IllegalStateException("in the trash by name alone");
    }
    reply.addInodes(inode);
  }
}
