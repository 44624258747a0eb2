package io.curvefs.metaserver.coordinator.table;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.store.UnownedBucketMarker;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.CoordinatorOutcome;
import io.curvefs.proto.CreateFsRequest;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.UpdateBucketBackups;

/** Validates and applies the log entries that concern automatic backups. */
public final class BucketBackupChanges {
  private BucketBackupChanges() {}

  /** Adds the requested interval to the entry that creates a file system. */
  public static void enable(CoordinatorChange.Builder create, CreateFsRequest request) {
    int seconds = request.getBackupIntervalSeconds();
    if (seconds > 0 && !request.hasVolumeStorage()) {
      create.getCreateFileSystemBuilder().getFileSystemBuilder().setBackupIntervalSeconds(seconds);
    }
  }

  public static void requireBucket(FileSystem fileSystem) throws ErrorCodeException {
    if (fileSystem.hasVolumeStorage()) {
      throw new ErrorCodeException(
          ErrorCode.WRONG_STATE,
          "file system '%s' is on volumes and has no bucket to store backups in: use 'curvefs backup FILE'"
              .formatted(fileSystem.getName()));
    }
  }

  /** Whether this cluster may write backups to the file system's bucket. */
  public static boolean isEligible(FileSystem fileSystem) {
    return fileSystem.getState() == FileSystem.State.ACTIVE
        && !fileSystem.hasVolumeStorage()
        && UnownedBucketMarker.of(fileSystem) == null;
  }

  public static void requireEligible(FileSystem fileSystem) throws ErrorCodeException {
    requireBucket(fileSystem);
    if (!isEligible(fileSystem)) {
      UnownedBucketMarker marker = UnownedBucketMarker.of(fileSystem);
      String name = fileSystem.getName();
      throw new ErrorCodeException(
          ErrorCode.WRONG_STATE,
          marker != null
              ? marker.explain(name)
              : "file system '" + name + "' is being created or deleted");
    }
  }

  /** Deterministic. Leaves the routing epoch unchanged, because mounts need neither field. */
  static CoordinatorOutcome apply(
      UpdateBucketBackups update, CoordinatorTables tables, WriteSet rows) {
    FileSystem fileSystem = tables.fileSystem(update.getFileSystem());
    if (fileSystem == null) {
      return CoordinatorStateMachine.outcome(CoordinatorOutcome.Kind.NOT_FOUND);
    }
    FileSystem.Builder changed = fileSystem.toBuilder();
    if (update.hasIntervalSeconds()) {
      changed.setBackupIntervalSeconds(update.getIntervalSeconds());
    }
    if (update.hasCompleted()) {
      changed.setBucketBackup(update.getCompleted());
    }
    CoordinatorStateMachine.put(rows, changed);
    return CoordinatorStateMachine.done(fileSystem.getId());
  }
}
