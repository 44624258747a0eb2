package io.curvefs.metaserver.backup;

import io.curvefs.metaserver.store.Keys;
import io.curvefs.metaserver.store.View;
import io.curvefs.metaserver.store.View.Row;
import io.curvefs.proto.Cluster;
import org.jspecify.annotations.Nullable;

/** What is different in a cluster that begins again from a backup. Pure. */
final class RestoredRows {
  /** More than there can have been since, so that mounts which live on ask where everything is. */
  private static final long ROUTING_EPOCHS = 1L << 20;

  private static final byte CLUSTER = Keys.cluster()[0];
  private static final byte SERVER = Keys.servers()[0];
  private static final byte REPLICA_MOVE = Keys.replicaMoves()[0];
  private static final byte FILE_LOCKS = Keys.fileLocks()[0];
  private static final byte LIVE_SESSION = Keys.liveSessions()[0];

  private RestoredRows() {}

  /** A row of a backup as it is restored; null: not at all. */
  static @Nullable Row of(Row row) {
    byte table = row.key()[0];
    if (table == CLUSTER) {
      Cluster cluster = View.parse(row.value(), Cluster.parser());
      return new Row(
          row.key(),
          cluster.toBuilder()
              .setRoutingEpoch(cluster.getRoutingEpoch() + ROUTING_EPOCHS)
              .clearRemovedServers()
              .clearCoordinators()
              .clearLeavingServers()
              .build()
              .toByteArray());
    }
    if (table == SERVER || table == REPLICA_MOVE) {
      return null; // each server says where it is when it starts, and has a replica of each group
    }
    if (table == FILE_LOCKS) {
      return null; // a mount must not reclaim the locks that it held at the time of the backup
    }
    if (table == LIVE_SESSION) { // a mount that lives on has blocks which are free here
      return new Row(Keys.endedSession(Keys.numberOf(row.key())), row.value());
    }
    return row;
  }
}
