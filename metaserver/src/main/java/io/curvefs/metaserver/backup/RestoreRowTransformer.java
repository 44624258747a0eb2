package io.curvefs.metaserver.backup;

import com.google.protobuf.UnsafeByteOperations;
import io.curvefs.metaserver.state.ProtobufFieldReader;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.metaserver.store.SplitKeys;
import io.curvefs.proto.Cluster;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.GroupSplit;
import io.curvefs.proto.Inode;
import io.curvefs.runtime.time.WallClock;
import io.curvefs.slice.PendingWrites;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** Transforms the rows of a backup for a restored cluster. Has no side effects. */
final class RestoreRowTransformer {
  /**
   * Added to the routing epoch. Exceeds any increase since the backup, so that surviving mounts
   * refresh their routing.
   */
  private static final long ROUTING_EPOCHS = 1L << 20;

  private static final byte INODE = RowKeys.inodes(0)[0];
  private static final byte CLUSTER = RowKeys.cluster()[0];
  private static final byte FILE_SYSTEM = RowKeys.fileSystems()[0];
  private static final byte SERVER = RowKeys.servers()[0];
  private static final byte REPLICA_MOVE = RowKeys.replicaMoves()[0];
  private static final byte SEAL = SplitKeys.seal()[0];
  private static final byte SPLIT = SplitKeys.splits()[0];
  private static final byte FILE_LOCKS = RowKeys.fileLocks()[0];
  private static final byte LIVE_SESSION = RowKeys.liveSessions()[0];

  /** The tables that a rebuild transforms. Its file systems continue their history of backups. */
  static final List<byte[]> TABLES =
      Stream.of(CLUSTER, SERVER, REPLICA_MOVE, FILE_LOCKS, LIVE_SESSION)
          .map(table -> new byte[] {table})
          .toList();

  private RestoreRowTransformer() {}

  /**
   * Returns a backup row as it is restored, or null if it is omitted.
   *
   * @param taken the time of the backup
   */
  static @Nullable Row transform(Row row, WallClock taken) {
    byte table = row.key()[0];
    if (table == INODE && hasPendingMarks(row)) {
      Inode restored = PendingWrites.withRestoredMarks(row.parse(Inode.parser()));
      return new Row(row.key(), restored.toByteArray());
    }
    if (table == CLUSTER) {
      Cluster cluster = row.parse(Cluster.parser());
      // Session ids that were ahead of the clock must stay as far ahead. Otherwise they would
      // continue from the backup's next id, and repeat those assigned since.
      int ahead = cluster.getNextSession() - taken.idSeconds();
      return new Row(
          row.key(),
          cluster.toBuilder()
              .setSessionIdOffset(Math.max(cluster.getSessionIdOffset(), ahead))
              .setRoutingEpoch(cluster.getRoutingEpoch() + ROUTING_EPOCHS)
              .clearRemovedServers()
              .clearCoordinators()
              .clearDrainingServers()
              .build()
              .toByteArray());
    }
    if (table == FILE_SYSTEM) {
      FileSystem.Builder fileSystem = row.parse(FileSystem.parser()).toBuilder();
      fileSystem.setHasEarlierHistory(true);
      // Each replica is restored separately, so this host's clock cannot be used.
      fileSystem.setRestoredMillis(PendingWrites.NOT_MOUNTED_YET);
      if (fileSystem.hasObjectStore()) {
        fileSystem.getBucketBackupBuilder().setResumedFrom(taken.now());
      }
      return new Row(row.key(), fileSystem.build().toByteArray());
    }
    if (table == SERVER || table == REPLICA_MOVE) {
      return null; // each server registers its address at startup and has a replica of every group
    }
    if (table == SEAL || (table == SPLIT && !row.parse(GroupSplit.parser()).getDone())) {
      return null; // the backup has the parent of an unfinished split, which simply continues
    }
    if (table == FILE_LOCKS) {
      return null; // a mount must not reclaim the locks that it held at the time of the backup
    }
    // end the session: a surviving mount may hold blocks that are free in the restored state
    if (table == LIVE_SESSION) {
      return new Row(RowKeys.endedSession(RowKeys.numberOf(row.key())), row.value());
    }
    return row;
  }

  private static boolean hasPendingMarks(Row inode) {
    return ProtobufFieldReader.of(
            UnsafeByteOperations.unsafeWrap(inode.value()), Inode.PENDING_FIELD_NUMBER)
        > 0;
  }
}
