package io.curvefs.admin.fs;

import io.curvefs.cli.parallel.WorkerPool;
import io.curvefs.cli.terminal.ProgressLine;
import io.curvefs.objectstore.BucketProbe;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectListPage.ListedObject;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.objectstore.s3.S3ObjectStore;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;

/**
 * Completes a copy of a bucket after a file system has switched to it. Mounts and metaservers write
 * to the old bucket until the switch, so a copy that was made before can lack blocks.
 */
public final class BucketCatchUp {
  private static final S3ConnectionLimits PROBE =
      S3ConnectionLimits.DEFAULTS.withTotalTimeout(Duration.ofSeconds(4));

  private static final int DIRECTORIES = 256;

  /** Each thread has the keys of one directory in memory. */
  private static final int THREADS = 8;

  private BucketCatchUp() {}

  /** Copies the missing blocks, unless both locations are addresses of one bucket. */
  public static void run(
      String name, String uuid, ObjectStoreConfig before, ObjectStoreConfig after)
      throws IOException {
    if (before.getBucket().equals(after.getBucket())
        && before.getEndpoint().equals(after.getEndpoint())) {
      return;
    }
    // If either location selects the SDK, the built-in client may be unable to read the old one.
    S3Location from =
        S3Location.of(before).withClientOf(after.getOptions().getSdkClient() ? after : before);
    S3Location to = S3Location.of(after);
    String advice =
        "copy the missing objects under %s from %s/%s, and run 'curvefs fsck %s'"
            .formatted(ObjectKeys.data(uuid), from.display(), from.bucket(), name);
    try (ObjectStore old = S3ObjectStore.open(from, S3ConnectionLimits.DEFAULTS);
        ObjectStore current = S3ObjectStore.open(to, S3ConnectionLimits.DEFAULTS)) {
      try {
        if (isSameBucket(uuid, from, to)) {
          return;
        }
      } catch (ObjectStoreException e) { // the old store may have been replaced because it failed
        System.err.printf(
            "curvefs: warning: cannot compare the old and the new location (%s); if it is a copy,"
                + " %s%n",
            e.getMessage(), advice);
        return;
      }
      System.out.println("completing the copy; if this is interrupted, " + advice);
      System.out.println("blocks copied: " + copyMissing(ObjectKeys.data(uuid), old, current));
    } catch (IOException e) {
      throw new IOException("cannot complete the copy (" + e.getMessage() + "); " + advice, e);
    }
  }

  private static boolean isSameBucket(String uuid, S3Location from, S3Location to)
      throws ObjectStoreException {
    try (ObjectStore old = S3ObjectStore.open(from, PROBE);
        ObjectStore current = S3ObjectStore.open(to, PROBE)) {
      return BucketProbe.showsWrites(current, old, ObjectKeys.prefix(uuid));
    }
  }

  /** Compares the directories over which blocks are spread, and returns the number of copies. */
  private static long copyMissing(String prefix, ObjectStore old, ObjectStore current)
      throws IOException {
    try (WorkerPool threads = WorkerPool.forBucket(Scheduler.SYSTEM, THREADS);
        ProgressLine progress = new ProgressLine()) {
      List<CompletableFuture<Long>> directories = new ArrayList<>();
      for (int i = 0; i < DIRECTORIES; i++) {
        String directory = prefix + "%02x/".formatted(i);
        directories.add(threads.submit(() -> copyDirectory(directory, old, current)));
      }
      long copied = 0;
      for (int i = 0; i < DIRECTORIES; i++) {
        progress.showTask("comparing the buckets", i, DIRECTORIES);
        copied += threads.await(directories.get(i));
      }
      return copied;
    }
  }

  private static long copyDirectory(String directory, ObjectStore old, ObjectStore current)
      throws ObjectStoreException {
    Set<String> present =
        current.listAll(directory).stream().map(ListedObject::key).collect(Collectors.toSet());
    long copied = 0;
    for (ListedObject object : old.listAll(directory)) {
      if (!present.contains(object.key())
          && ObjectKeys.parseBlock(object.key()).isPresent()
          && copy(object, old, current)) {
        copied++;
      }
    }
    return copied;
  }

  /** Returns false if the object was garbage, and has been deleted since it was listed. */
  private static boolean copy(ListedObject object, ObjectStore old, ObjectStore current)
      throws ObjectStoreException {
    int length = Math.toIntExact(object.bytes());
    List<ByteBuffer> content = List.of(ByteBuffer.allocate(length));
    try {
      old.get(object.key(), length, 0, length, content);
    } catch (ObjectStoreException e) {
      if (e.kind() == ObjectStoreException.Kind.NOT_FOUND) {
        return false;
      }
      throw e;
    }
    current.putAndWait(object.key(), content);
    return true;
  }
}
