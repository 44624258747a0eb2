package io.curvefs.metaserver.coordinator.table;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.store.UnownedBucketMarker;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.BucketKeys;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.CoordinatorOutcome;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.SetReadOnlyKeys;
import io.curvefs.proto.SetReadOnlyKeysRequest;
import java.io.IOException;

/** Validates and applies changes of the bucket keys that read-only tokens receive. */
public final class ReadOnlyKeyChanges {
  private ReadOnlyKeyChanges() {}

  /** Validates a request, without contacting the bucket, and returns its log entry. */
  public static CoordinatorChange.Builder validated(
      SetReadOnlyKeysRequest request, FileSystem fileSystem) throws ErrorCodeException {
    validate(request.getKeys(), fileSystem);
    SetReadOnlyKeys.Builder set = SetReadOnlyKeys.newBuilder().setFileSystem(fileSystem.getId());
    if (request.hasKeys()) {
      set.setKeys(request.getKeys());
    }
    return CoordinatorChange.newBuilder().setSetReadOnlyKeys(set);
  }

  /** Validates keys for a file system, without contacting the bucket. */
  public static void validate(BucketKeys keys, FileSystem fileSystem) throws ErrorCodeException {
    if (fileSystem.hasVolumeStorage()) {
      throw new ErrorCodeException(
          ErrorCode.BAD_OBJECT_STORE,
          "file system '" + fileSystem.getName() + "' is on volumes and has no bucket");
    }
    UnownedBucketMarker parked = UnownedBucketMarker.of(fileSystem);
    if (parked != null) {
      throw new ErrorCodeException(ErrorCode.WRONG_STATE, parked.explain(fileSystem.getName()));
    }
    if (keys.getAccessKey().isEmpty() != keys.getSecretKey().isEmpty()) {
      throw new ErrorCodeException(
          ErrorCode.BAD_OBJECT_STORE, "read-only keys need both an access key and a secret key");
    }
    requireDistinct(keys, fileSystem.getObjectStore());
  }

  /** See {@code CoordinatorBucketClient.verifyReadable}. */
  public interface KeyCheck {
    void run(FileSystem fileSystem, BucketKeys keys) throws IOException;
  }

  /**
   * Tests keys against the bucket. Skips empty keys: they select the credential chain of each
   * reader's host, which cannot be tested here.
   */
  public static void verify(KeyCheck check, FileSystem fileSystem, BucketKeys keys)
      throws ErrorCodeException {
    if (keys.getAccessKey().isEmpty()) {
      return;
    }
    try {
      check.run(fileSystem, keys);
    } catch (IOException e) {
      throw new ErrorCodeException(
          ErrorCode.BAD_OBJECT_STORE,
          "the read-only keys cannot read the bucket: " + e.getMessage());
    }
  }

  /** Rejects a configuration in which read-only tokens would receive the write keys. */
  public static void requireDistinct(BucketKeys readOnly, ObjectStoreConfig store)
      throws ErrorCodeException {
    if (!store.getAccessKey().isEmpty() && store.getAccessKey().equals(readOnly.getAccessKey())) {
      throw new ErrorCodeException(
          ErrorCode.BAD_OBJECT_STORE,
          "the read-only keys and the write keys must differ: create separate keys that can only"
              + " list and read the bucket");
    }
  }

  /** Returns the file system as a change leaves it. */
  public static FileSystem.Builder after(SetReadOnlyKeys set, FileSystem fileSystem) {
    FileSystem.Builder changed = fileSystem.toBuilder().clearReadOnlyKeys();
    return set.hasKeys() ? changed.setReadOnlyKeys(set.getKeys()) : changed;
  }

  /** Applies a change in the state machine of group 0. Idempotent. */
  static CoordinatorOutcome set(SetReadOnlyKeys set, CoordinatorTables tables, WriteSet rows) {
    FileSystem fileSystem = tables.fileSystem(set.getFileSystem());
    if (fileSystem == null) {
      return CoordinatorStateMachine.outcome(CoordinatorOutcome.Kind.NOT_FOUND);
    }
    CoordinatorStateMachine.put(rows, after(set, fileSystem));
    CoordinatorStateMachine.nextEpoch(tables, rows); // running mounts need the new keys
    return CoordinatorStateMachine.done(fileSystem.getId());
  }
}
