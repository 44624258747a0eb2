package io.curvefs.cli.check;

import io.curvefs.cli.inspect.BucketBatchLister;
import io.curvefs.cli.inspect.ListedObjects;
import io.curvefs.cli.inspect.ObjectStoreCallPool;
import io.curvefs.cli.inspect.UncachedMetadataReader;
import io.curvefs.client.inspect.TaskProgressListener;
import io.curvefs.objectstore.BucketOwnership;
import io.curvefs.objectstore.BucketProbe;
import io.curvefs.objectstore.JournalClaimMarker;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectListPage;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.GetShared;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.ScanChunks;
import io.curvefs.proto.ScannedChunk;
import io.curvefs.proto.Session;
import io.curvefs.proto.Slice;
import io.curvefs.slice.ReferencedObjectSet;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.stream.Collectors;

/**
 * Finds objects that are not referenced and never will be, and optionally deletes them. The order
 * of its steps makes this safe while mounts and metaservers are running; see
 * docs/internals/objects.md. Not thread-safe; single use.
 */
public final class LeakedObjectSweep {
  private static final int THREADS = 8;
  private static final int SLICES_PER_REQUEST = 5000;

  /** The maximum number of attempts to query all groups without a concurrent clone. */
  static final int SHARING_ATTEMPTS_MAX = 50;

  /** Why an object is kept, or that it is leaked. */
  public enum ObjectDisposition {
    /** Referenced by a file that is linked, in the trash, or open. */
    USED,
    /**
     * The metaservers hold it for a backup or are about to delete it, or a compaction is about to
     * use it.
     */
    QUEUED,
    /** Its session is alive and may still commit it. */
    SESSION,
    /** A write-back journal may still commit it. */
    JOURNAL,
    YOUNG,
    LEAKED
  }

  /**
   * The options of a sweep.
   *
   * @param age the minimum age of a leaked object
   * @param lostJournals journals whose claims are ignored, and deleted along with their objects
   */
  public record SweepOptions(Duration age, boolean delete, Set<String> lostJournals) {}

  private final UncachedMetadataReader reads;
  private final ObjectStore store;
  private final FileSystem fileSystem;
  private final SweepOptions options;

  /** Receives the key of each leaked object, after its deletion if deletion is enabled. */
  private final Consumer<String> listener;

  private final TaskProgressListener progress;
  private final Map<ObjectDisposition, ObjectCount> counts = new EnumMap<>(ObjectDisposition.class);
  private final Map<JournalClaimMarker, ObjectCount> claimed = new LinkedHashMap<>();
  private long foreign;
  private long deleted;

  public LeakedObjectSweep(
      UncachedMetadataReader reads,
      ObjectStore store,
      SweepOptions options,
      Consumer<String> listener,
      TaskProgressListener progress) {
    this.reads = reads;
    this.store = store;
    this.fileSystem = reads.fileSystem();
    this.options = options;
    this.listener = listener;
    this.progress = progress;
  }

  public ObjectCount count(ObjectDisposition fate) {
    return counts.getOrDefault(fate, ObjectCount.NONE);
  }

  /** Returns the objects retained for write-back journals, by claim. */
  public Map<JournalClaimMarker, ObjectCount> claimed() {
    return Collections.unmodifiableMap(claimed);
  }

  /** Returns the number of objects under the file system's prefix that do not have CurveFS keys. */
  public long foreign() {
    return foreign;
  }

  /** Returns the number of objects deleted so far. Also valid after a failure. */
  public long deleted() {
    return deleted;
  }

  /**
   * Runs the sweep.
   *
   * @param now the current time on this host
   */
  public void run(Instant now) throws IOException {
    run(now, BucketBatchLister.objectsMax(Runtime.getRuntime().maxMemory()));
  }

  void run(Instant now, int objectsMax) throws IOException {
    requireSameFileSystem();
    requireClaims();
    if (options.delete) {
      String cluster = reads.reader().latestRouting().getClusterUuid();
      new BucketOwnership(store, fileSystem.getUuid(), cluster).requireNotRevoked();
    }
    String prefix = ObjectKeys.prefix(fileSystem.getUuid());
    // The store's clock determines the age of objects, and this host's may be ahead of it.
    Instant old =
        (options.delete ? Collections.min(List.of(now, BucketProbe.storeTime(store, prefix))) : now)
            .minus(options.age);
    try (ObjectStoreCallPool threads = new ObjectStoreCallPool(THREADS)) {
      BucketBatchLister runs =
          new BucketBatchLister(store, fileSystem.getUuid(), threads, objectsMax, progress);
      while (runs.hasNext()) {
        sweep(
            runs.next(
                ObjectDisposition.class,
                item -> isOlder(item, old) ? ObjectDisposition.LEAKED : ObjectDisposition.YOUNG),
            old);
      }
      foreign = runs.foreign();
    }
    if (options.delete && !options.lostJournals.isEmpty()) {
      Set<Integer> live = liveSessions();
      store.delete(
          JournalClaimMarker.all(store, fileSystem.getUuid()).stream()
              .filter(
                  claim ->
                      options.lostJournals.contains(claim.journal())
                          && !live.contains(claim.session()))
              .map(JournalClaimMarker::key)
              .toList());
    }
  }

  /** A store that reports no modification times lists the epoch, which never counts as old. */
  private static boolean isOlder(ObjectListPage.ListedObject item, Instant old) {
    return item.modified().isAfter(Instant.EPOCH) && item.modified().isBefore(old);
  }

  private void requireClaims() throws IOException {
    Set<String> unknown = new TreeSet<>(options.lostJournals);
    if (!unknown.isEmpty()) {
      JournalClaimMarker.all(store, fileSystem.getUuid())
          .forEach(claim -> unknown.remove(claim.journal()));
    }
    if (!unknown.isEmpty()) {
      throw new IOException(
          ("no journal %s is recorded in the bucket: 'curvefs gc %s' lists the journals"
                  + " that keep objects")
              .formatted(String.join(", ", unknown), fileSystem.getName()));
    }
  }

  /** Also refreshes the routing, which picks up groups added to the file system. */
  private void requireSameFileSystem() throws IOException {
    FileSystem latest = reads.reader().latestRouting().getFileSystem();
    if (latest.getState() != FileSystem.State.ACTIVE
        || !latest.getObjectStore().equals(fileSystem.getObjectStore())) {
      throw new IOException(
          ("file system '%s' is being created or deleted, or its bucket has just changed:"
                  + " try again when 'curvefs fs list' shows it as active")
              .formatted(fileSystem.getName()));
    }
  }

  private void sweep(ListedObjects<ObjectDisposition> run, Instant old) throws IOException {
    // Before scanning the metadata: a session that has ended by now will commit nothing more.
    Set<Integer> live = liveSessions();
    Map<Integer, JournalClaimMarker> claims = claims();
    requireSameFileSystem();
    markReferenced(run);
    claims.putAll(claims());
    for (int at = 0; at < run.size(); at++) {
      if (run.mark(at) == ObjectDisposition.LEAKED || run.mark(at) == ObjectDisposition.YOUNG) {
        int session = (int) (run.slice(at) >>> Integer.SIZE);
        JournalClaimMarker claim = claims.get(session);
        if (live.contains(session)) {
          run.mark(at, ObjectDisposition.SESSION);
        } else if (claim != null) {
          run.mark(at, ObjectDisposition.JOURNAL);
          claimed.merge(claim, new ObjectCount(1, run.bytes(at)), ObjectCount::plus);
        }
      }
    }
    markCloned(run);
    requireSameFileSystem();
    if (options.delete) {
      delete(run, old);
    } else {
      for (int at : run.marked(ObjectDisposition.LEAKED)) {
        listener.accept(ObjectKeys.block(run.block(at)));
      }
    }
    for (int at = 0; at < run.size(); at++) {
      counts.merge(run.mark(at), new ObjectCount(1, run.bytes(at)), ObjectCount::plus);
    }
  }

  private Set<Integer> liveSessions() throws IOException {
    return reads.reader().sessions().stream().map(Session::getId).collect(Collectors.toSet());
  }

  private Map<Integer, JournalClaimMarker> claims() throws IOException {
    Map<Integer, JournalClaimMarker> bySession = new HashMap<>();
    for (JournalClaimMarker claim : JournalClaimMarker.all(store, fileSystem.getUuid())) {
      if (!options.lostJournals.contains(claim.journal())) {
        bySession.put(claim.session(), claim);
      }
    }
    return bySession;
  }

  /**
   * Scans the garbage before the chunks, because a compaction's output moves from there into a
   * chunk, and after them, because a backup may need objects that moved the other way.
   */
  private void markReferenced(ListedObjects<ObjectDisposition> run) throws IOException {
    markGarbage(run);
    reads.scan(
        ScanChunks.newBuilder(),
        progress,
        page -> {
          for (ScannedChunk each : page.getScannedList()) {
            ObjectDisposition fate =
                each.getHolder() == ScannedChunk.Holder.NOBODY
                    ? ObjectDisposition.QUEUED
                    : ObjectDisposition.USED;
            mark(run, ReferencedObjectSet.of(each.getChunk().getExtentsList()), fate);
          }
        });
    markGarbage(run);
  }

  private void markGarbage(ListedObjects<ObjectDisposition> run) throws IOException {
    reads.scan(
        ScanChunks.newBuilder().setGarbage(true),
        page -> {
          ReferencedObjectSet garbage = new ReferencedObjectSet();
          page.getSlicesList().forEach(garbage::add);
          mark(run, garbage, ObjectDisposition.QUEUED);
        });
  }

  private static void mark(
      ListedObjects<ObjectDisposition> run, ReferencedObjectSet objects, ObjectDisposition fate) {
    objects.forEach(
        (slice, block, length) -> {
          int at = run.find(slice, block, length);
          if (at >= 0 && run.mark(at) != ObjectDisposition.USED) {
            run.mark(at, fate);
          }
        });
  }

  /**
   * Rechecks shared objects: a clone may have moved a reference from an unscanned file to an
   * already scanned one.
   */
  private void markCloned(ListedObjects<ObjectDisposition> run) throws IOException {
    int[] leaked = run.marked(ObjectDisposition.LEAKED);
    for (int first = 0; first < leaked.length; first += SLICES_PER_REQUEST) {
      int[] some =
          Arrays.copyOfRange(leaked, first, Math.min(leaked.length, first + SLICES_PER_REQUEST));
      ReferencedObjectSet doubtful = new ReferencedObjectSet();
      for (int at : some) {
        doubtful.add(
            Slice.newBuilder()
                .setId(run.slice(at))
                .setBlocks(1 << run.block(at).blockIndex())
                .build());
      }
      Map<Long, Integer> used = shared(doubtful.toSlices());
      for (int at : some) {
        if ((used.getOrDefault(run.slice(at), 0) & (1 << run.block(at).blockIndex())) != 0) {
          run.mark(at, ObjectDisposition.USED);
        }
      }
      progress.show("checking for clones", first + some.length, leaked.length);
    }
  }

  /**
   * Returns the blocks of each slice that shared chunks reference, read while no clone was made.
   */
  private Map<Long, Integer> shared(List<Slice> slices) throws IOException {
    for (int attempt = 0; attempt < SHARING_ATTEMPTS_MAX; attempt++) {
      Map<Integer, ReadReply> first =
          reads.readAll(
              ReadRequest.newBuilder().setGetShared(GetShared.newBuilder().addAllSlices(slices)));
      requireSameFileSystem();
      Map<Integer, ReadReply> second =
          reads.readAll(ReadRequest.newBuilder().setGetShared(GetShared.getDefaultInstance()));
      if (lastSharings(first).equals(lastSharings(second))) {
        Map<Long, Integer> used = new HashMap<>();
        for (ReadReply answer : first.values()) {
          answer
              .getSlicesList()
              .forEach(slice -> used.merge(slice.getId(), slice.getBlocks(), (a, b) -> a | b));
        }
        return used;
      }
    }
    throw new IOException(
        "files are being cloned continuously, so shared objects cannot be determined:"
            + " try again when cloning has finished");
  }

  private static Map<Integer, Long> lastSharings(Map<Integer, ReadReply> answers) {
    Map<Integer, Long> last = new HashMap<>();
    answers.forEach((group, answer) -> last.put(group, answer.getLastSharing()));
    return last;
  }

  /**
   * Lists each object again just before deleting it, because a journal recovered after a crash
   * uploads its blocks again under the same keys and then commits them.
   */
  private void delete(ListedObjects<ObjectDisposition> run, Instant old) throws IOException {
    int[] leaked = run.marked(ObjectDisposition.LEAKED);
    int next = 0;
    while (next < leaked.length) {
      String first = ObjectKeys.block(run.block(leaked[next]));
      String directory = first.substring(0, first.lastIndexOf('/') + 1);
      ObjectListPage page =
          store.list(directory, first.substring(0, first.lastIndexOf('_')), BucketBatchLister.PAGE);
      Map<String, ObjectListPage.ListedObject> found = new HashMap<>();
      page.objects().forEach(item -> found.put(item.key(), item));
      String last = page.next();
      List<String> toDelete = new ArrayList<>();
      for (int begun = next; next < leaked.length; next++) {
        String key = ObjectKeys.block(run.block(leaked[next]));
        if (next > begun
            && (!key.startsWith(directory) || (last != null && key.compareTo(last) > 0))) {
          break;
        }
        ObjectListPage.ListedObject item = found.get(key);
        if (item != null && isOlder(item, old)) {
          toDelete.add(key);
        } else {
          run.mark(leaked[next], item == null ? ObjectDisposition.QUEUED : ObjectDisposition.YOUNG);
        }
      }
      store.delete(toDelete);
      deleted += toDelete.size();
      toDelete.forEach(listener);
      progress.show("deleting objects", next, leaked.length);
    }
  }
}
