package io.curvefs.metaserver.hold;

import io.curvefs.metaserver.store.HoldKeys;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.BackupReferences;
import io.curvefs.proto.CompleteHold;
import io.curvefs.proto.CoordinatorOutcome;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.GroupIndex;
import io.curvefs.proto.HoldChange;
import io.curvefs.proto.ObjectHold;
import io.curvefs.proto.ObjectHolds;
import io.curvefs.proto.PlaceHold;
import io.curvefs.runtime.time.WallClock;
import java.util.List;
import java.util.Objects;
import java.util.function.Predicate;

/** Changes the holds of one file system in the coordinator's rows. Deterministic. */
public final class HoldTable {
  private static final long SALVAGE_NONCE = 1;

  private final WriteSet rows;
  private final int fileSystem;
  private final ObjectHolds.Builder state;

  private HoldTable(WriteSet rows, FileSystem fileSystem) {
    this.rows = rows;
    this.fileSystem = fileSystem.getId();
    this.state = fileSystem.getHolds().toBuilder();
  }

  /** Applies a change. The outcome is WRONG_STATE if the hold to complete has expired. */
  public static CoordinatorOutcome.Kind apply(HoldChange change, WallClock time, WriteSet rows) {
    byte[] key = RowKeys.fileSystem(change.getFileSystem());
    FileSystem fileSystem = rows.get(key, FileSystem.parser());
    if (fileSystem == null) {
      return CoordinatorOutcome.Kind.NOT_FOUND;
    }
    HoldTable table = new HoldTable(rows, fileSystem);
    switch (change.getKindCase()) {
      case PLACE -> table.place(change.getPlace(), time);
      case COMPLETE -> {
        if (!table.complete(change.getComplete())) {
          return CoordinatorOutcome.Kind.WRONG_STATE;
        }
      }
      case PUBLISHED -> table.markPublished(change.getPublished(), time, change.getRecordsManual());
      case CANCEL ->
          table.removeIf(hold -> !hold.getComplete() && hold.getId() == change.getCancel());
      case RELEASE_UP_TO ->
          table.removeIf(hold -> hold.getComplete() && hold.getId() <= change.getReleaseUpTo());
      case LIMIT_SECONDS -> table.state.setLimitSeconds(change.getLimitSeconds());
      case KIND_NOT_SET -> throw new IllegalStateException("a change of a newer version");
    }
    rows.put(key, fileSystem.toBuilder().setHolds(table.state));
    return CoordinatorOutcome.Kind.DONE;
  }

  /** Replaces the open holds in a restored backup with a complete hold for that backup. */
  static void restore(
      FileSystem fileSystem, BackupReferences references, WallClock taken, WriteSet rows) {
    HoldTable table = new HoldTable(rows, fileSystem);
    table.removeIf(hold -> !hold.getComplete() && hold.getKind() != ObjectHold.Kind.SALVAGE);
    table.place(PlaceHold.newBuilder().setKind(ObjectHold.Kind.MANUAL_BACKUP).build(), taken);
    table.complete(
        CompleteHold.newBuilder()
            .setId(table.state.getGeneration())
            .setReferences(references)
            .build());
    table.markPublished(table.state.getGeneration(), taken, true);
    rows.put(RowKeys.fileSystem(fileSystem.getId()), fileSystem.toBuilder().setHolds(table.state));
  }

  /** Places the hold of a file system that has lost rows, unless it has one. */
  public static void placeForSalvage(FileSystem fileSystem, WallClock time, WriteSet rows) {
    PlaceHold.Builder place =
        PlaceHold.newBuilder().setKind(ObjectHold.Kind.SALVAGE).setNonce(SALVAGE_NONCE);
    var unused =
        apply(
            HoldChange.newBuilder().setFileSystem(fileSystem.getId()).setPlace(place).build(),
            time,
            rows);
  }

  private void place(PlaceHold place, WallClock time) {
    if (state.getHoldsList().stream()
        .anyMatch(hold -> !hold.getComplete() && hold.getNonce() == place.getNonce())) {
      return;
    }
    long id = state.getGeneration() + 1;
    state
        .setGeneration(id)
        .setHadSnapshot(state.getHadSnapshot() || place.getKind() == ObjectHold.Kind.SNAPSHOT)
        .addHolds(
            ObjectHold.newBuilder()
                .setId(id)
                .setKindValue(place.getKindValue())
                .setNonce(place.getNonce())
                .setPlacedMillis(time.millis()));
  }

  private boolean complete(CompleteHold complete) {
    int at = indexOf(complete.getId());
    if (at < 0) {
      return false;
    }
    state.setHolds(at, state.getHolds(at).toBuilder().setComplete(true));
    rows.put(
        HoldKeys.backupReferences(fileSystem, complete.getId()),
        complete.getReferences().toByteArray());
    return true;
  }

  /** The backup counts even if a short limit has already ended its hold. */
  private void markPublished(long id, WallClock time, boolean recordsManual) {
    int at = indexOf(id);
    long begun = at < 0 ? time.millis() : state.getHolds(at).getPlacedMillis();
    state.setLastBackupMillis(Math.max(state.getLastBackupMillis(), begun));
    if (at >= 0) {
      ObjectHold published = state.getHolds(at);
      if (recordsManual && published.getKind() == ObjectHold.Kind.MANUAL_BACKUP) {
        state.setLastManualBackupMillis(Math.max(state.getLastManualBackupMillis(), begun));
      }
      removeIf(hold -> replaces(published, hold));
    }
  }

  private int indexOf(long id) {
    return state.getHoldsList().stream().map(ObjectHold::getId).toList().indexOf(id);
  }

  /** A manual backup does not replace an automatic one, which recovery from the bucket needs. */
  private boolean replaces(ObjectHold newer, ObjectHold older) {
    return newer.getComplete()
        && older.getComplete()
        && (newer.getKind() == older.getKind()
            || newer.getKind() == ObjectHold.Kind.AUTOMATIC_BACKUP)
        && hasLaterView(newer, older);
  }

  /** Concurrent backups need not take their views in the order of their holds. */
  private boolean hasLaterView(ObjectHold hold, ObjectHold other) {
    List<GroupIndex> others = applied(other);
    for (GroupIndex mine : applied(hold)) {
      for (GroupIndex theirs : others) {
        if (mine.getGroup() == theirs.getGroup() && mine.getIndex() != theirs.getIndex()) {
          return mine.getIndex() > theirs.getIndex();
        }
      }
    }
    return hold.getId() > other.getId();
  }

  private List<GroupIndex> applied(ObjectHold hold) {
    byte[] key = HoldKeys.backupReferences(fileSystem, hold.getId());
    return Objects.requireNonNull(rows.get(key, BackupReferences.parser())).getAppliedList();
  }

  private void removeIf(Predicate<ObjectHold> isRemoved) {
    for (ObjectHold hold : state.getHoldsList().stream().filter(isRemoved).toList()) {
      state.removeHolds(state.getHoldsList().indexOf(hold));
      rows.delete(HoldKeys.backupReferences(fileSystem, hold.getId()));
    }
  }
}
