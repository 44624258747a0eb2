package io.curvefs.metaserver.coordinator.table;

import static io.curvefs.metaserver.coordinator.table.CoordinatorStateMachine.done;
import static io.curvefs.metaserver.coordinator.table.CoordinatorStateMachine.nextEpoch;
import static io.curvefs.metaserver.coordinator.table.CoordinatorStateMachine.outcome;

import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.BindCacheCluster;
import io.curvefs.proto.CacheCluster;
import io.curvefs.proto.CoordinatorOutcome;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.PutCacheCluster;
import io.curvefs.proto.RemoveCacheCluster;
import java.util.List;

/**
 * Applies changes to memcached clusters, and to the file systems that use them, in the state
 * machine of group 0. Every change that mounts must learn of increments the routing epoch. All
 * changes are idempotent.
 *
 * <p>The cluster has one epoch because changes are rare, whereas an epoch per file system would
 * travel with every heartbeat. A removal carries the version that its caller listed, so a retry
 * neither fails nor removes a cluster that was registered in the meantime.
 */
final class CacheClusterChanges {
  private CacheClusterChanges() {}

  static CoordinatorOutcome put(PutCacheCluster put, CoordinatorTables tables, WriteSet rows) {
    CacheCluster wanted = put.getCluster();
    CacheCluster existing = tables.cacheCluster(wanted.getName());
    if (existing != null) {
      if (existing.getServersList().equals(wanted.getServersList())) {
        return done(0);
      }
      if (!put.getReplace()) {
        return outcome(CoordinatorOutcome.Kind.NAME_TAKEN);
      }
    }
    if (put.getBasedOn() != 0 && (existing == null || existing.getVersion() != put.getBasedOn())) {
      return outcome(CoordinatorOutcome.Kind.WRONG_STATE);
    }
    CacheCluster latest = wanted.toBuilder().setVersion(nextEpoch(tables, rows)).build();
    rows.put(RowKeys.cacheCluster(wanted.getName()), latest.toByteArray());
    return done(0);
  }

  static CoordinatorOutcome remove(
      RemoveCacheCluster remove, CoordinatorTables tables, WriteSet rows) {
    CacheCluster existing = tables.cacheCluster(remove.getName());
    if (existing == null) {
      return done(0);
    }
    if (existing.getVersion() != remove.getVersion()) {
      return outcome(CoordinatorOutcome.Kind.WRONG_STATE);
    }
    List<String> users = tables.usersOf(remove.getName());
    if (!users.isEmpty()) {
      return outcome(CoordinatorOutcome.Kind.IN_USE, String.join(", ", users));
    }
    rows.delete(RowKeys.cacheCluster(remove.getName()));
    return done(0);
  }

  static CoordinatorOutcome bind(BindCacheCluster bind, CoordinatorTables tables, WriteSet rows) {
    FileSystem fileSystem = tables.fileSystem(bind.getFileSystem());
    if (fileSystem == null) {
      return outcome(CoordinatorOutcome.Kind.NOT_FOUND);
    }
    if (fileSystem.getState() == FileSystem.State.DELETING) {
      return outcome(CoordinatorOutcome.Kind.WRONG_STATE);
    }
    if (!bind.getCluster().isEmpty() && tables.cacheCluster(bind.getCluster()) == null) {
      return outcome(CoordinatorOutcome.Kind.NO_CACHE_CLUSTER);
    }
    if (!fileSystem.getCacheCluster().equals(bind.getCluster())) {
      CoordinatorStateMachine.put(rows, fileSystem.toBuilder().setCacheCluster(bind.getCluster()));
      nextEpoch(tables, rows);
    }
    return done(fileSystem.getId());
  }
}
