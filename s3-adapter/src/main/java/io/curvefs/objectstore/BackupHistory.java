package io.curvefs.objectstore;

import io.curvefs.proto.CompletedBackup;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.Timestamp;
import java.io.IOException;
import java.time.Instant;
import java.util.Collections;
import java.util.List;
import java.util.Optional;

/**
 * Tells the backups in a file system's past from those of a later history, which a cluster finds
 * after it was restored to an older state.
 *
 * <p>Invariant: a backup's name is recorded in the file system's row after its view is taken and
 * before its first object is written, and names increase. A backup whose name sorts after the
 * recorded one was therefore taken from a state that the row's state does not include.
 */
public final class BackupHistory {
  private static final int PAGE_KEYS = 1000;

  private BackupHistory() {}

  /** Reads a file system's row. The result must not be older than that of an earlier call. */
  @FunctionalInterface
  public interface RowSource {
    FileSystem read() throws IOException;
  }

  /**
   * Returns the name up to which backups belong to the past. A file system that was loaded starts
   * with the backups of its former cluster.
   */
  public static String knownUpTo(FileSystem fileSystem) {
    CompletedBackup last = fileSystem.getBucketBackup();
    String recorded = Collections.max(List.of(last.getName(), last.getStarted()));
    return recorded.isEmpty() ? BackupKeys.nameAt(instant(fileSystem.getCreated())) : recorded;
  }

  public static boolean isLater(String backup, FileSystem fileSystem) {
    return backup.compareTo(knownUpTo(fileSystem)) > 0;
  }

  /**
   * Returns the first complete backup of a later history. The row is read again after the listing,
   * because the cluster itself may have written a backup meanwhile.
   */
  public static Optional<String> findLater(ObjectStore store, RowSource rows) throws IOException {
    FileSystem fileSystem = rows.read();
    while (true) {
      Optional<String> found = firstUnknown(store, fileSystem);
      if (found.isEmpty()) {
        return found;
      }
      fileSystem = rows.read();
      if (isLater(found.get(), fileSystem)) {
        return found;
      }
    }
  }

  private static Optional<String> firstUnknown(ObjectStore store, FileSystem fileSystem)
      throws IOException {
    BackupKeys keys = new BackupKeys(fileSystem.getUuid());
    String after = keys.manifest(knownUpTo(fileSystem));
    while (after != null) {
      ObjectListPage page = store.list(keys.prefix(), after, PAGE_KEYS);
      for (ObjectListPage.ListedObject object : page.objects()) {
        Optional<String> name = keys.nameIn(object.key());
        if (name.isPresent() && object.key().equals(keys.manifest(name.get()))) {
          return name;
        }
      }
      after = page.next();
    }
    return Optional.empty();
  }

  /** Returns the latest time to which a state that was rolled back is known to extend. */
  public static Timestamp lastKnownTime(FileSystem fileSystem) {
    CompletedBackup last = fileSystem.getBucketBackup();
    return Collections.max(
        List.of(fileSystem.getCreated(), last.getTime(), last.getResumedFrom()),
        (one, other) -> instant(one).compareTo(instant(other)));
  }

  /** Describes the finding, with the commands for both choices. */
  public static String explain(FileSystem fileSystem, String laterBackup) {
    return """
        the bucket has a later history of '%1$s' (from backup %2$s on), so this cluster deletes \
        nothing there and writes no backup: to get that history, unmount, then run 'curvefs fs \
        delete %1$s --keep-objects' and '%3$s'; to discard it, run \
        'curvefs fs backup %1$s --keep-this-state'\
        """
        .formatted(
            fileSystem.getName(),
            laterBackup,
            recoverCommand(fileSystem.getObjectStore(), fileSystem.getUuid()));
  }

  /** Returns the command that recovers a file system, without the bucket's keys. */
  public static String recoverCommand(ObjectStoreConfig store, String uuid) {
    return "curvefs recover s3://%s %s".formatted(store.getBucket(), uuid)
        + (store.getEndpoint().isEmpty() ? "" : " --endpoint " + store.getEndpoint());
  }

  private static Instant instant(Timestamp time) {
    return Instant.ofEpochSecond(time.getSeconds(), time.getNanos());
  }
}
