package io.curvefs.metaserver.group;

import io.curvefs.id.InodeId;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.Partition;
import io.curvefs.proto.PartitionId;
import io.curvefs.proto.PartitionStats;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Target;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.LongAdder;

/**
 * Counts the frequent kinds of requests for each partition of a group, so that the balancer knows
 * where to split it. A request for several inodes counts for its first. Thread-safe.
 */
public final class PartitionRequestCounters {
  private static final int PARTITIONS_MAX = 100_000;

  private record Key(int fileSystem, int partition) {}

  /** Has only the partitions of the last report, so that no request can make it grow. */
  private volatile Map<Key, LongAdder> counters = Map.of();

  public void count(ReadRequest read) {
    count(
        read.getTarget(),
        switch (read.getKindCase()) {
          case LOOKUP -> read.getLookup().getParent();
          case GET_INODES -> first(read.getGetInodes().getIdsList());
          case GET_FILES -> first(read.getGetFiles().getIdsList());
          case GET_CONTENTS -> first(read.getGetContents().getIdsList());
          case LIST_DIRECTORY -> read.getListDirectory().getInode();
          case OPEN -> read.getOpen().getInode();
          case GET_CHUNKS -> read.getGetChunks().getInode();
          case GET_XATTR -> read.getGetXattr().getInode();
          case LIST_XATTRS -> read.getListXattrs().getInode();
          case GET_LOCKS -> read.getGetLocks().getInode();
          case GET_INLINE_BLOCK -> read.getGetInlineBlock().getInode();
          default -> 0;
        });
  }

  public void count(MutateRequest mutate) {
    count(
        mutate.getTarget(),
        switch (mutate.getKindCase()) {
          case CREATE -> mutate.getCreate().getParent();
          case CREATE_BATCH -> mutate.getCreateBatch().getParent();
          case UNLINK -> mutate.getUnlink().getParent();
          case REMOVE_DIR -> mutate.getRemoveDir().getParent();
          case LINK -> mutate.getLink().getParent();
          case RENAME -> mutate.getRename().getParent();
          case RENAME_TO_NEW -> mutate.getRenameToNew().getParent();
          case SET_ATTRIBUTES -> mutate.getSetAttributes().getInode();
          case COMMIT -> mutate.getCommit().getInode();
          case COMMIT_BLOCKS -> mutate.getCommitBlocks().getInode();
          case SET_XATTR -> mutate.getSetXattr().getInode();
          case SET_LOCK -> mutate.getSetLock().getInode();
          case MARK_PENDING -> mutate.getMarkPending().getInode();
          default -> 0;
        });
  }

  private static long first(List<Long> inodes) {
    return inodes.isEmpty() ? 0 : inodes.get(0);
  }

  private void count(Target target, long inode) {
    if (inode > 0) {
      LongAdder counter =
          counters.get(new Key(target.getFileSystem(), new InodeId(inode).partition()));
      if (counter != null) {
        counter.increment();
      }
    }
  }

  /** Returns the figures of all partitions in the group's rows, and counts these from now on. */
  public synchronized List<PartitionStats> report(RowView rows) {
    Map<Key, LongAdder> present = new HashMap<>();
    List<PartitionStats> report = new ArrayList<>();
    byte[] prefix = RowKeys.partitions();
    for (Row row : rows.scan(prefix, null, PARTITIONS_MAX)) {
      ByteBuffer rest = ByteBuffer.wrap(row.key()).position(prefix.length);
      Key key = new Key(rest.getInt(), rest.getInt());
      LongAdder counter = counters.getOrDefault(key, new LongAdder());
      present.put(key, counter);
      report.add(
          PartitionStats.newBuilder()
              .setId(
                  PartitionId.newBuilder()
                      .setFileSystem(key.fileSystem())
                      .setPartition(key.partition()))
              .setInodes(row.parse(Partition.parser()).getInodes())
              .setRequests(counter.sum())
              .build());
    }
    counters = present;
    return report;
  }
}
