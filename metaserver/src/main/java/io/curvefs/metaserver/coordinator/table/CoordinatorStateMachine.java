package io.curvefs.metaserver.coordinator.table;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.metaserver.hold.HoldTable;
import io.curvefs.metaserver.store.HoldKeys;
import io.curvefs.metaserver.store.LogEntryApplier;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.AdvanceWriteBack;
import io.curvefs.proto.Cluster;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.CoordinatorOutcome;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileSystem.State;
import io.curvefs.proto.FormCluster;
import io.curvefs.proto.GroupInfo;
import io.curvefs.proto.HoldChange;
import io.curvefs.proto.IssuedToken;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.OpenSession;
import io.curvefs.proto.PutToken;
import io.curvefs.proto.ServerInfo;
import io.curvefs.proto.Session;
import io.curvefs.proto.SetBalancing;
import io.curvefs.proto.SetObjectStore;
import io.curvefs.proto.SetTrash;
import io.curvefs.proto.Timestamp;
import io.curvefs.runtime.auth.ClusterKey;
import io.curvefs.runtime.time.WallClock;
import io.curvefs.slice.FormatVersion;
import io.curvefs.slice.HoldStates;
import io.curvefs.slice.PendingWrites;
import java.util.Arrays;
import java.util.Objects;

/** The state machine of group 0. Deterministic, stateless. */
public final class CoordinatorStateMachine implements LogEntryApplier<CoordinatorOutcome> {
  /** A raise to a lower format version, as in an old log, starts no routing epoch. */
  private static final int ANNOUNCED_FORMAT_MIN = 10;

  /** From this format version on, reads update access times. */
  private static final int TRACKED_READS_FORMAT_MIN = 13;

  @Override
  public CoordinatorOutcome apply(LogEntry entry, long index, WriteSet rows) {
    if (!entry.hasCoordinator()) {
      throw new IllegalStateException("not an entry of the coordinator: " + entry.getBodyCase());
    }
    CoordinatorChange change = entry.getCoordinator();
    CoordinatorTables tables = new CoordinatorTables(rows);
    if (GroupSplitApplier.conflictsWith(change, tables)) {
      return outcome(CoordinatorOutcome.Kind.SPLITTING);
    }
    CoordinatorOutcome outcome = applyChange(entry, index, tables, rows);
    if (change.getFormatVersion() != 0
        && outcome.getKind() == CoordinatorOutcome.Kind.DONE
        && change.getFormatVersion() > tables.cluster().getFormatVersion()) {
      put(rows, tables.cluster().toBuilder().setFormatVersion(change.getFormatVersion()));
      if (change.getFormatVersion() >= TRACKED_READS_FORMAT_MIN) {
        for (FileSystem fileSystem : tables.fileSystems()) {
          if (!fileSystem.hasReadsTrackedSince()) {
            put(rows, fileSystem.toBuilder().setReadsTrackedSince(entry.getTime().getSeconds()));
          }
        }
      }
      if (change.getFormatVersion() >= ANNOUNCED_FORMAT_MIN) {
        nextEpoch(tables, rows); // running mounts must learn of it
      }
    }
    return outcome;
  }

  private static CoordinatorOutcome applyChange(
      LogEntry entry, long index, CoordinatorTables tables, WriteSet rows) {
    CoordinatorChange change = entry.getCoordinator();
    return switch (change.getKindCase()) {
      case FORM_CLUSTER -> form(change.getFormCluster(), tables, rows);
      case REGISTER_SERVER -> register(change.getRegisterServer().getServer(), tables, rows);
      case CREATE_FILE_SYSTEM ->
          create(change.getCreateFileSystem().getFileSystem(), entry.getTime(), tables, rows);
      case ACTIVATE_FILE_SYSTEM ->
          transition(
              change.getActivateFileSystem().getId(), State.CREATING, State.ACTIVE, tables, rows);
      case BEGIN_DELETE_FILE_SYSTEM -> {
        int id = change.getBeginDeleteFileSystem().getId();
        yield tables.sessionsOf(id).isEmpty()
            ? transition(id, State.ACTIVE, State.DELETING, tables, rows)
            : outcome(CoordinatorOutcome.Kind.MOUNTED);
      }
      case PURGE_FILE_SYSTEM -> removeFileSystem(change.getPurgeFileSystem().getId(), tables, rows);
      case OPEN_SESSION -> open(change.getOpenSession(), entry::getTime, tables, rows);
      case CLOSE_SESSION -> close(change.getCloseSession().getId(), rows);
      case PURGE_SESSION -> {
        rows.delete(RowKeys.endedSession(change.getPurgeSession().getId()));
        yield done(0);
      }
      case PUT_CACHE_CLUSTER -> CacheClusterChanges.put(change.getPutCacheCluster(), tables, rows);
      case REMOVE_CACHE_CLUSTER ->
          CacheClusterChanges.remove(change.getRemoveCacheCluster(), tables, rows);
      case BIND_CACHE_CLUSTER ->
          CacheClusterChanges.bind(change.getBindCacheCluster(), tables, rows);
      case ASSIGN_BLOCK_GROUPS ->
          VolumeEntryApplier.assign(change.getAssignBlockGroups(), index, tables, rows);
      case RELEASE_BLOCK_GROUPS -> VolumeEntryApplier.release(change.getReleaseBlockGroups(), rows);
      case PUT_VOLUMES -> VolumeEntryApplier.put(change.getPutVolumes(), tables, rows);
      case CHANGE_HOLDS -> changeHolds(change.getChangeHolds(), entry, tables, rows);
      case SET_TRASH -> setTrash(change.getSetTrash(), tables, rows);
      case SET_WRITEBACK_RETENTION ->
          setWritebackRetention(change.getSetWritebackRetention(), tables, rows);
      case ENABLE_OWNER_QUOTAS -> enableOwnerQuotas(change.getEnableOwnerQuotas(), tables, rows);
      case RAISE_FORMAT_VERSION -> outcome(CoordinatorOutcome.Kind.DONE);
      case ADVANCE_WRITE_BACK -> advanceWriteBack(change.getAdvanceWriteBack(), tables, rows);
      case SET_SMALL_WRITES -> SmallWritesChanges.set(change.getSetSmallWrites(), tables, rows);
      case ADVANCE_SMALL_WRITES ->
          SmallWritesChanges.advance(change.getAdvanceSmallWrites(), tables, rows);
      case SET_SESSION_SUPPORT ->
          SmallWritesChanges.setSupport(change.getSetSessionSupport(), tables, rows);
      case UPDATE_BUCKET_BACKUPS ->
          BucketBackupChanges.apply(change.getUpdateBucketBackups(), tables, rows);
      case SET_OBJECT_STORE -> setObjectStore(change.getSetObjectStore(), tables, rows);
      case SET_READ_ONLY_KEYS -> ReadOnlyKeyChanges.set(change.getSetReadOnlyKeys(), tables, rows);
      case JOIN_SERVER -> ServerTableApplier.join(change.getJoinServer(), tables, rows);
      case REMOVE_SERVER -> ServerTableApplier.remove(change.getRemoveServer(), tables, rows);
      case SET_DRAINING -> ServerTableApplier.setDraining(change.getSetDraining(), tables, rows);
      case SET_BALANCING ->
          setBalancing(change.getSetBalancing(), entry.getTime(), tables.cluster(), rows);
      case BEGIN_MOVE ->
          ReplicaMoveApplier.begin(change.getBeginMove(), entry.getTime(), tables, rows);
      case END_MOVE -> ReplicaMoveApplier.end(change.getEndMove(), entry.getTime(), tables, rows);
      case SET_LIMITS -> {
        put(rows, tables.cluster().toBuilder().mergeLimits(change.getSetLimits()));
        yield done(0);
      }
      case FORM_GROUPS -> ClusterExpansionApplier.form(change.getFormGroups(), tables, rows);
      case ADD_PARTITIONS -> ClusterExpansionApplier.add(change.getAddPartitions(), tables, rows);
      case OPEN_PARTITIONS ->
          ClusterExpansionApplier.open(change.getOpenPartitions(), tables, rows);
      case BEGIN_SPLIT ->
          GroupSplitApplier.begin(change.getBeginSplit(), entry.getTime(), tables, rows);
      case COMMIT_SPLIT -> GroupSplitApplier.commit(change.getCommitSplit(), tables, rows);
      case PUT_TOKEN -> putToken(change.getPutToken(), tables, rows);
      case PUT_KEY -> putKey(new ClusterKey(change.getPutKey()), tables, rows);
      case PUT_SOURCE ->
          ImportSourceChanges.put(change.getPutSource(), entry.getTime(), tables, rows);
      case REMOVE_SOURCE -> ImportSourceChanges.remove(change.getRemoveSource(), tables, rows);
      case MOVE_SOURCES -> ImportSourceChanges.move(change.getMoveSources(), tables, rows);
      case PUT_SITE -> SiteChanges.put(change.getPutSite(), tables, rows);
      case REMOVE_SITE -> SiteChanges.remove(change.getRemoveSite(), tables, rows);
      case KIND_NOT_SET ->
          throw new IllegalStateException("the log contains a change written by a newer version");
    };
  }

  static CoordinatorOutcome done(int id) {
    return CoordinatorOutcome.newBuilder().setId(id).build();
  }

  static CoordinatorOutcome outcome(CoordinatorOutcome.Kind kind) {
    return CoordinatorOutcome.newBuilder().setKind(kind).build();
  }

  static CoordinatorOutcome outcome(CoordinatorOutcome.Kind kind, String detail) {
    return CoordinatorOutcome.newBuilder().setKind(kind).setDetail(detail).build();
  }

  private static CoordinatorOutcome form(
      FormCluster form, CoordinatorTables tables, WriteSet rows) {
    if (tables.isFormed()) {
      return outcome(CoordinatorOutcome.Kind.WRONG_STATE);
    }
    put(
        rows,
        Cluster.newBuilder()
            .setUuid(form.getUuid())
            .setNextFileSystem(1)
            .setNextSession(1)
            .setRoutingEpoch(1));
    for (GroupInfo group : form.getGroupsList()) {
      rows.put(RowKeys.group(group.getId()), group.toByteArray());
    }
    return done(0);
  }

  private static CoordinatorOutcome register(
      ServerInfo server, CoordinatorTables tables, WriteSet rows) {
    if (tables.cluster().getRemovedServersList().contains(server.getId())) {
      // the server was removed after it sent this heartbeat
      return outcome(CoordinatorOutcome.Kind.NOT_FOUND);
    }
    byte[] key = RowKeys.server(server.getId());
    byte[] value = server.toByteArray();
    if (!Arrays.equals(value, rows.get(key))) {
      rows.put(key, value);
      nextEpoch(tables, rows);
    }
    return done(server.getId());
  }

  private static CoordinatorOutcome create(
      FileSystem wanted, Timestamp time, CoordinatorTables tables, WriteSet rows) {
    if (tables.fileSystem(wanted.getName()) != null) {
      return outcome(CoordinatorOutcome.Kind.NAME_TAKEN);
    }
    if (!wanted.getCacheCluster().isEmpty()
        && tables.cacheCluster(wanted.getCacheCluster()) == null) {
      return outcome(CoordinatorOutcome.Kind.NO_CACHE_CLUSTER);
    }
    if (wanted.hasVolumeStorage()) {
      String problem = VolumeRules.problem(wanted.getVolumeStorage(), tables.fileSystems());
      if (problem != null) {
        return VolumeEntryApplier.badVolumes(problem);
      }
    }
    Cluster cluster = tables.cluster();
    int id = cluster.getNextFileSystem();
    FileSystem.Builder created =
        wanted.toBuilder().setId(id).setState(State.CREATING).setCreated(time);
    if (cluster.getFormatVersion() >= TRACKED_READS_FORMAT_MIN && !wanted.hasReadsTrackedSince()) {
      created.setReadsTrackedSince(0);
    }
    put(rows, created);
    put(rows, cluster.toBuilder().setNextFileSystem(id + 1));
    nextEpoch(tables, rows);
    return done(id);
  }

  private static CoordinatorOutcome transition(
      int id, State from, State to, CoordinatorTables tables, WriteSet rows) {
    FileSystem fileSystem = tables.fileSystem(id);
    if (fileSystem == null) {
      return outcome(CoordinatorOutcome.Kind.NOT_FOUND);
    }
    if (fileSystem.getState() != from && fileSystem.getState() != to) {
      return outcome(CoordinatorOutcome.Kind.WRONG_STATE);
    }
    put(rows, fileSystem.toBuilder().setState(to));
    nextEpoch(tables, rows);
    return done(id);
  }

  /**
   * Sets the trash retention period. The routing epoch is unchanged: mounts do not need the value,
   * and metaservers receive it in heartbeat responses.
   */
  private static CoordinatorOutcome setTrash(
      SetTrash set, CoordinatorTables tables, WriteSet rows) {
    FileSystem fileSystem = tables.fileSystem(set.getFileSystem());
    if (fileSystem == null) {
      return outcome(CoordinatorOutcome.Kind.NOT_FOUND);
    }
    put(rows, fileSystem.toBuilder().setTrashSeconds(set.getSeconds()));
    return done(fileSystem.getId());
  }

  private static CoordinatorOutcome advanceWriteBack(
      AdvanceWriteBack advance, CoordinatorTables tables, WriteSet rows) {
    FileSystem fileSystem = tables.fileSystem(advance.getFileSystem());
    if (fileSystem == null) {
      return outcome(CoordinatorOutcome.Kind.NOT_FOUND);
    }
    if (fileSystem.getWriteBackValue() < advance.getStateValue()) {
      put(rows, fileSystem.toBuilder().setWriteBack(advance.getState()));
      nextEpoch(tables, rows);
    }
    return done(fileSystem.getId());
  }

  private static CoordinatorOutcome enableOwnerQuotas(
      int id, CoordinatorTables tables, WriteSet rows) {
    FileSystem fileSystem = tables.fileSystem(id);
    if (fileSystem == null) {
      return outcome(CoordinatorOutcome.Kind.NOT_FOUND);
    }
    if (!fileSystem.getOwnerQuotas()) {
      put(rows, fileSystem.toBuilder().setOwnerQuotas(true));
      nextEpoch(tables, rows); // running mounts must learn of it
    }
    return done(id);
  }

  private static CoordinatorOutcome setWritebackRetention(
      SetTrash set, CoordinatorTables tables, WriteSet rows) {
    FileSystem fileSystem = tables.fileSystem(set.getFileSystem());
    if (fileSystem == null) {
      return outcome(CoordinatorOutcome.Kind.NOT_FOUND);
    }
    put(rows, fileSystem.toBuilder().setWritebackRetentionSeconds(set.getSeconds()));
    return done(fileSystem.getId());
  }

  private static CoordinatorOutcome setObjectStore(
      SetObjectStore set, CoordinatorTables tables, WriteSet rows) {
    FileSystem fileSystem = tables.fileSystem(set.getFileSystem());
    if (fileSystem == null) {
      return outcome(CoordinatorOutcome.Kind.NOT_FOUND);
    }
    put(
        rows,
        ObjectStoreChanges.after(fileSystem, set.getObjectStore(), set.getMovedSourcesList()));
    nextEpoch(tables, rows); // mounts need the new configuration
    return done(fileSystem.getId());
  }

  private static CoordinatorOutcome setBalancing(
      SetBalancing set, Timestamp time, Cluster cluster, WriteSet rows) {
    if (set.getPaused() != cluster.hasBalancingPaused()) {
      Cluster.Builder next = cluster.toBuilder().clearBalancingPaused();
      put(rows, (set.getPaused() ? next.setBalancingPaused(time) : next));
    }
    return done(0);
  }

  private static CoordinatorOutcome removeFileSystem(
      int id, CoordinatorTables tables, WriteSet rows) {
    if (!VolumeEntryApplier.removeBatch(id, rows)) {
      return outcome(CoordinatorOutcome.Kind.MORE);
    }
    rows.delete(RowKeys.fileSystem(id));
    rows.forEachRow(HoldKeys.backupReferences(id), row -> rows.delete(row.key()));
    nextEpoch(tables, rows);
    return done(0);
  }

  private static CoordinatorOutcome open(
      OpenSession open, WallClock clock, CoordinatorTables tables, WriteSet rows) {
    Session session = open.getSession();
    FileSystem fileSystem = tables.fileSystem(session.getFileSystem());
    if (fileSystem == null) {
      return outcome(CoordinatorOutcome.Kind.NOT_FOUND);
    }
    if (fileSystem.getState() != State.ACTIVE) {
      return outcome(CoordinatorOutcome.Kind.WRONG_STATE);
    }
    if (!GroupSplitApplier.admits(session, tables)) {
      return outcome(CoordinatorOutcome.Kind.CLIENT_TOO_OLD);
    }
    if (!SmallWritesChanges.admits(fileSystem, session.getInlineBlocks())) {
      return outcome(CoordinatorOutcome.Kind.NOT_DRAINED);
    }
    if (fileSystem.getRestoredMillis() == PendingWrites.NOT_MOUNTED_YET) {
      put(rows, fileSystem.toBuilder().setRestoredMillis(clock.millis()));
    }
    Cluster cluster = tables.cluster();
    int id = Math.max(cluster.getNextSession(), open.getIdMin());
    rows.put(RowKeys.liveSession(id), session.toBuilder().setId(id));
    put(rows, cluster.toBuilder().setNextSession(id + 1));
    return done(id);
  }

  private static CoordinatorOutcome close(int id, WriteSet rows) {
    byte[] session = rows.get(RowKeys.liveSession(id));
    if (session == null) {
      return outcome(CoordinatorOutcome.Kind.NOT_FOUND);
    }
    rows.delete(RowKeys.liveSession(id));
    rows.put(RowKeys.endedSession(id), session);
    return done(id);
  }

  private static CoordinatorOutcome putToken(
      PutToken put, CoordinatorTables tables, WriteSet rows) {
    long id = put.getToken().getGrant().getId();
    IssuedToken known = Objects.requireNonNullElse(tables.token(id), put.getToken());
    rows.put(
        RowKeys.token(id),
        known.toBuilder().setRevoked(known.getRevoked() || put.getToken().getRevoked()));
    if (tables.clusterKey() == null) {
      rows.put(RowKeys.clusterKey(), put.getKey().toByteArray());
    }
    return done(0);
  }

  /** Mounts of volumes must learn when a backup begins and ends, for their write intents. */
  private static CoordinatorOutcome changeHolds(
      HoldChange change, LogEntry entry, CoordinatorTables tables, WriteSet rows) {
    long before = backupOfVolumes(change.getFileSystem(), rows);
    CoordinatorOutcome.Kind kind = HoldTable.apply(change, entry::getTime, rows);
    if (backupOfVolumes(change.getFileSystem(), rows) != before
        && tables.cluster().getFormatVersion() > FormatVersion.PREVIOUS) {
      nextEpoch(tables, rows);
    }
    return outcome(kind);
  }

  private static long backupOfVolumes(int id, WriteSet rows) {
    FileSystem fileSystem = rows.get(RowKeys.fileSystem(id), FileSystem.parser());
    return fileSystem != null && fileSystem.hasVolumeStorage()
        ? HoldStates.backupInProgress(fileSystem.getHolds())
        : 0;
  }

  /** Records a newer key, or the end of the grace period. A repeated entry undoes neither. */
  private static CoordinatorOutcome putKey(
      ClusterKey key, CoordinatorTables tables, WriteSet rows) {
    ClusterKey known = tables.clusterKey();
    if (known == null
        || key.generation() > known.generation()
        || (known.material().hasPrevious() && key.material().equals(known.withoutPrevious()))) {
      rows.put(RowKeys.clusterKey(), key.material().toByteArray());
      nextEpoch(tables, rows); // Routing.cache_key may have changed
    }
    return done(0);
  }

  /**
   * Increments the routing epoch, which makes every mount refresh its routing, and returns the new
   * epoch.
   */
  @CanIgnoreReturnValue
  static long nextEpoch(CoordinatorTables tables, WriteSet rows) {
    Cluster cluster = tables.cluster();
    long epoch = cluster.getRoutingEpoch() + 1;
    put(rows, cluster.toBuilder().setRoutingEpoch(epoch));
    return epoch;
  }

  static void put(WriteSet rows, Cluster.Builder cluster) {
    rows.put(RowKeys.cluster(), cluster);
  }

  static void put(WriteSet rows, FileSystem.Builder fileSystem) {
    rows.put(RowKeys.fileSystem(fileSystem.getId()), fileSystem);
  }
}
