package io.curvefs.metaserver.coordinator.filesystem;

import io.curvefs.objectstore.KeyProbe;
import io.curvefs.proto.BucketKeys;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ObjectStoreConfig;
import java.io.IOException;

/** The coordinator's operations on a file system's bucket. Blocking. Thread-safe. Idempotent. */
public interface CoordinatorBucketClient {
  /**
   * Verifies that objects can be written, read and deleted, and writes the marker by which mounts
   * recognize the file system.
   *
   * @return the file system's object store configuration, including auto-detected settings
   * @throws IOException with a message that names the problem and the fix
   */
  ObjectStoreConfig claim(FileSystem fileSystem) throws IOException;

  /** Fails if a lifecycle rule is known to expire or archive the file system's current objects. */
  void requireNoHarmfulRule(FileSystem fileSystem) throws IOException;

  /** Deletes the marker that {@link #claim} has written for a file system that is not created. */
  void unclaim(FileSystem fileSystem) throws IOException;

  /**
   * Verifies that another location has the file system's objects, and that objects there can be
   * written, read and deleted.
   *
   * @param next another way to reach the same bucket, or a copy of it
   * @return the configuration, as for {@link #claim}
   * @throws IOException as for {@link #claim}
   */
  ObjectStoreConfig verifyNewLocation(FileSystem fileSystem, ObjectStoreConfig next)
      throws IOException;

  /**
   * Verifies that other keys can list and read the file system's objects. Writes nothing.
   *
   * @throws IOException as for {@link #claim}
   */
  void verifyReadable(FileSystem fileSystem, BucketKeys keys) throws IOException;

  /** Returns what tests the keys that tokens receive. */
  KeyProbe keyProbe();

  /**
   * Deletes a bounded number of the file system's objects.
   *
   * @return whether none remain, or they belong to another cluster or a later history
   */
  boolean deleteBatch(FileSystem fileSystem) throws IOException;
}
