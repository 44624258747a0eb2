package io.curvefs.admin.check;

import io.curvefs.admin.inspect.BucketBatchLister;
import io.curvefs.admin.inspect.ListedObjects;
import io.curvefs.admin.inspect.UncachedMetadataReader;
import io.curvefs.cli.parallel.WorkerPool;
import io.curvefs.client.inspect.TaskProgressListener;
import io.curvefs.objectstore.BackupHistory;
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
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.slice.ObjectDeletionPolicy;
import io.curvefs.slice.ObjectDeletionPolicy.Verdict;
import io.curvefs.slice.ObjectFacts;
import io.curvefs.slice.ObjectFacts.Fact;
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
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.function.IntFunction;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/**
 * Finds objects that are not referenced and never will be, and optionally deletes them. It gathers
 * facts in the order that {@link ObjectDeletionPolicy#decide} requires, so it is safe while mounts
 * and metaservers are running. Not thread-safe; single use.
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

  /** What the listing and the scans have found out about an object. */
  private enum Finding {
    OLD,
    YOUNG,
    IN_GARBAGE,
    IN_FILE,
    IN_CLONE,
    /** Old, and no clone references it. */
    NOT_CLONED,
    /** Also still old in the second listing. */
    STILL_OLD,
    UPLOADED_AGAIN,
    /** Missing from the second listing, so the collector has deleted it. */
    GONE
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
    ObjectFacts ofBucket = ObjectFacts.of(ObjectFacts.Source.LISTING);
    if (options.delete) {
      String cluster = reads.reader().latestRouting().getClusterUuid();
      new BucketOwnership(store, fileSystem.getUuid(), cluster).requireNotRevoked();
      requireNoLaterHistory();
      ofBucket = ofBucket.with(Fact.BUCKET_REVOKED, false);
    }
    Scheduler scheduler = reads.reader().scheduler();
    String prefix = ObjectKeys.prefix(fileSystem.getUuid());
    // The store's clock determines the age of objects, and this host's may be ahead of it.
    Instant old =
        (options.delete
                ? Collections.min(
                    List.of(now, BucketProbe.storeTime(store, prefix, scheduler.random())))
                : now)
            .minus(options.age);
    try (WorkerPool threads = WorkerPool.forBucket(scheduler, THREADS)) {
      BucketBatchLister runs =
          new BucketBatchLister(store, fileSystem.getUuid(), threads, objectsMax, progress);
      while (runs.hasNext()) {
        sweep(
            runs.next(Finding.class, item -> isOlder(item, old) ? Finding.OLD : Finding.YOUNG),
            ofBucket,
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

  /** The objects of a later history look like leaked ones. */
  private void requireNoLaterHistory() throws IOException {
    Optional<String> later =
        BackupHistory.findLater(store, () -> reads.reader().latestRouting().getFileSystem());
    if (later.isPresent()) {
      throw new IOException(BackupHistory.explain(fileSystem, later.get()));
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

  private void sweep(ListedObjects<Finding> run, ObjectFacts ofBucket, Instant old)
      throws IOException {
    Set<Integer> live = liveSessions();
    Map<Integer, JournalClaimMarker> claims = claims();
    requireSameFileSystem();
    markReferenced(run);
    claims.putAll(claims());
    IntFunction<Verdict> verdicts =
        at ->
            ObjectDeletionPolicy.decide(
                withFinding(ofBucket, run.mark(at))
                    .with(Fact.SESSION_LIVE, live.contains(sessionOf(run, at)))
                    .with(Fact.JOURNAL_CLAIM, claims.containsKey(sessionOf(run, at))));
    markCloned(run, candidates(run, verdicts));
    requireSameFileSystem();
    if (options.delete) {
      delete(run, verdicts, old);
    } else {
      for (int at : candidates(run, verdicts)) {
        listener.accept(ObjectKeys.block(run.block(at)));
      }
    }
    for (int at = 0; at < run.size(); at++) {
      ObjectDisposition disposition = dispositionOf(verdicts.apply(at));
      ObjectCount object = new ObjectCount(1, run.bytes(at));
      counts.merge(disposition, object, ObjectCount::plus);
      if (disposition == ObjectDisposition.JOURNAL) {
        claimed.merge(
            Objects.requireNonNull(claims.get(sessionOf(run, at))), object, ObjectCount::plus);
      }
    }
  }

  private static int sessionOf(ListedObjects<Finding> run, int at) {
    return (int) (run.slice(at) >>> Integer.SIZE);
  }

  /** Returns the positions of the objects that no known fact keeps. */
  private static int[] candidates(ListedObjects<Finding> run, IntFunction<Verdict> verdicts) {
    return IntStream.range(0, run.size()).filter(at -> !verdicts.apply(at).isFinalKeep()).toArray();
  }

  /** Adds the facts that a finding implies once the scans have ended. */
  private static ObjectFacts withFinding(ObjectFacts facts, Finding finding) {
    ObjectFacts old =
        facts.with(Fact.FILE_REFERENCE, false).with(Fact.QUEUED, false).with(Fact.YOUNG, false);
    ObjectFacts notCloned = old.with(Fact.CLONE_REFERENCE, false);
    return switch (finding) {
      case IN_FILE -> facts.with(Fact.FILE_REFERENCE, true);
      case IN_GARBAGE, GONE -> facts.with(Fact.QUEUED, true);
      case YOUNG -> old.with(Fact.YOUNG, true);
      case OLD -> old;
      case IN_CLONE -> old.with(Fact.CLONE_REFERENCE, true);
      case NOT_CLONED -> notCloned;
      case UPLOADED_AGAIN -> notCloned.with(Fact.UPLOADED_AGAIN, true);
      case STILL_OLD -> notCloned.with(Fact.UPLOADED_AGAIN, false);
    };
  }

  /** A dry run gathers fewer facts, and counts an object as leaked if none of them keeps it. */
  private static ObjectDisposition dispositionOf(Verdict verdict) {
    if (!verdict.isFinalKeep()) {
      return ObjectDisposition.LEAKED;
    }
    return switch (Objects.requireNonNull(verdict.reason())) {
      case FILE_REFERENCE, CLONE_REFERENCE -> ObjectDisposition.USED;
      case QUEUED -> ObjectDisposition.QUEUED;
      case SESSION_LIVE -> ObjectDisposition.SESSION;
      case JOURNAL_CLAIM -> ObjectDisposition.JOURNAL;
      case YOUNG, UPLOADED_AGAIN -> ObjectDisposition.YOUNG;
      case BUCKET_REVOKED,
          WRITE_PENDING,
          COMMIT_SENT,
          HOLD_OPEN,
          COMPACTION_UNSETTLED,
          UPLOAD_IN_FLIGHT,
          SHARED,
          HOLD_PLACED_SINCE,
          LEADER_CHANGED,
          BACKUP_REFERENCE ->
          throw new IllegalStateException("a sweep never finds " + verdict.reason());
    };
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
  private void markReferenced(ListedObjects<Finding> run) throws IOException {
    markGarbage(run);
    reads.scan(
        ScanChunks.newBuilder(),
        progress,
        page -> {
          for (ScannedChunk each : page.getScannedList()) {
            Finding finding =
                each.getHolder() == ScannedChunk.Holder.DELETED
                    ? Finding.IN_GARBAGE
                    : Finding.IN_FILE;
            mark(run, ReferencedObjectSet.of(each.getChunk().getExtentsList()), finding);
          }
        });
    markGarbage(run);
  }

  private void markGarbage(ListedObjects<Finding> run) throws IOException {
    reads.scan(
        ScanChunks.newBuilder().setGarbage(true),
        page -> {
          ReferencedObjectSet garbage = new ReferencedObjectSet();
          page.getSlicesList().forEach(garbage::add);
          mark(run, garbage, Finding.IN_GARBAGE);
        });
  }

  private static void mark(
      ListedObjects<Finding> run, ReferencedObjectSet objects, Finding finding) {
    objects.forEach(
        (slice, block, length) -> {
          int at = run.find(slice, block, length);
          if (at >= 0 && run.mark(at) != Finding.IN_FILE) {
            run.mark(at, finding);
          }
        });
  }

  /**
   * Rechecks shared objects: a clone may have moved a reference from an unscanned file to an
   * already scanned one.
   */
  private void markCloned(ListedObjects<Finding> run, int[] leaked) throws IOException {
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
        int blocks = used.getOrDefault(run.slice(at), 0);
        boolean isCloned = (blocks & (1 << run.block(at).blockIndex())) != 0;
        run.mark(at, isCloned ? Finding.IN_CLONE : Finding.NOT_CLONED);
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
  private void delete(ListedObjects<Finding> run, IntFunction<Verdict> verdicts, Instant old)
      throws IOException {
    int[] leaked = candidates(run, verdicts);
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
        if (item == null) {
          run.mark(leaked[next], Finding.GONE);
        } else {
          run.mark(leaked[next], isOlder(item, old) ? Finding.STILL_OLD : Finding.UPLOADED_AGAIN);
        }
        if (verdicts.apply(leaked[next]).allowsDeletion()) {
          toDelete.add(key);
        }
      }
      store.delete(toDelete);
      deleted += toDelete.size();
      toDelete.forEach(listener);
      progress.show("deleting objects", next, leaked.length);
    }
  }
}
