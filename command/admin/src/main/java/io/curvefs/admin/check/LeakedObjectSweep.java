package io.curvefs.admin.check;

import io.curvefs.admin.check.ObjectRecord.Kind;
import io.curvefs.admin.inspect.BucketBlockLister;
import io.curvefs.admin.inspect.UncachedMetadataReader;
import io.curvefs.admin.sort.ExternalSort;
import io.curvefs.admin.sort.SortSpace;
import io.curvefs.client.inspect.TaskProgressListener;
import io.curvefs.client.inspect.UncachedInodeReader.ResultVisitor;
import io.curvefs.objectstore.BackupHistory;
import io.curvefs.objectstore.BucketOwnership;
import io.curvefs.objectstore.BucketProbe;
import io.curvefs.objectstore.DataObjectKey;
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
import io.curvefs.slice.HoldStates;
import io.curvefs.slice.ObjectDeletionPolicy;
import io.curvefs.slice.ObjectDeletionPolicy.Verdict;
import io.curvefs.slice.ObjectFacts;
import io.curvefs.slice.ObjectFacts.Fact;
import io.curvefs.slice.ReferencedObjectSet;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Finds objects that are not referenced and never will be, and optionally deletes them. It gathers
 * facts in the order that {@link ObjectDeletionPolicy#decide} requires, so it is safe while mounts
 * and metaservers are running. Not thread-safe; single use.
 *
 * <p>Invariant: an object is deleted only if it was listed before the sessions and the metadata
 * were read, and no fact gathered since keeps it. An object without a reference looks leaked, so
 * the sort must never lose a record: it fails instead, and deletions begin only after the listing
 * has been joined with all references.
 */
public final class LeakedObjectSweep {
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
  private final Map<Integer, JournalClaimMarker> claims = new HashMap<>();
  private Set<Integer> liveSessions = Set.of();
  private ObjectFacts ofBucket = ObjectFacts.of(ObjectFacts.Source.LISTING);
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
  public void run(Instant now, SortSpace space) throws IOException {
    requireSameFileSystem();
    requireClaims();
    if (options.delete) {
      String cluster = reads.reader().latestRouting().getClusterUuid();
      new BucketOwnership(store, fileSystem.getUuid(), cluster).requireNotRevoked();
      requireNoLaterHistory();
      if (HoldStates.salvage(reads.reader().latestRouting().getFileSystem().getHolds())
          .isPresent()) {
        throw new IOException(HoldStates.explainSalvage(fileSystem.getName()));
      }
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
    try (ExternalSort<ObjectRecord> all = ObjectRecord.newSort(space);
        ExternalSort<ObjectRecord> unreferenced = ObjectRecord.newSort(space)) {
      addListing(all, old);
      liveSessions = liveSessions();
      readClaims();
      requireSameFileSystem();
      addReferences(all);
      readClaims();
      join(
          all,
          "comparing objects",
          some -> {
            for (ObjectRecord object : withoutClones(some)) {
              unreferenced.add(object);
            }
          });
      requireSameFileSystem();
      if (!unreferenced.isEmpty()) {
        addGarbage(unreferenced);
        join(
            unreferenced,
            options.delete ? "deleting objects" : "counting leaked objects",
            options.delete
                ? some -> delete(withoutClones(some), old)
                : some -> report(withoutClones(some)));
      }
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

  private void addListing(ExternalSort<ObjectRecord> into, Instant old) throws IOException {
    BucketBlockLister.forEachPage(
        reads.reader().scheduler(),
        store,
        fileSystem.getUuid(),
        progress,
        page -> {
          for (ObjectListPage.ListedObject item : page) {
            Optional<DataObjectKey> block =
                BucketBlockLister.block(fileSystem.getUuid(), item.key());
            if (block.isPresent()) {
              Kind kind = isOlder(item, old) ? Kind.LISTED : Kind.LISTED_YOUNG;
              into.add(ObjectRecord.listed(block.get(), kind, item.bytes()));
            } else {
              foreign++;
            }
          }
        });
  }

  /**
   * Counts the listed objects that a known fact keeps, and passes on the others, as many at a time
   * as fit in a request.
   */
  private void join(
      ExternalSort<ObjectRecord> records, String task, ResultVisitor<List<ObjectRecord>> candidates)
      throws IOException {
    Join join = new Join(candidates);
    records.drain(task, progress, join::add);
    join.finish();
  }

  /** Judges each listed object once all of its records have arrived. */
  private final class Join {
    private final ResultVisitor<List<ObjectRecord>> next;
    private final List<ObjectRecord> candidates = new ArrayList<>();
    private @Nullable ObjectRecord listed;
    private Finding finding = Finding.OLD;

    Join(ResultVisitor<List<ObjectRecord>> next) {
      this.next = next;
    }

    void add(ObjectRecord record) throws IOException {
      if (listed == null || !listed.isSameObject(record)) {
        judge();
        listed = record.isReference() ? null : record;
        finding = Finding.OLD;
      }
      finding =
          switch (record.kind()) {
            case LISTED, LISTED_IN_ARCHIVE -> finding;
            case LISTED_YOUNG -> Finding.YOUNG;
            case IN_GARBAGE -> finding == Finding.IN_FILE ? finding : Finding.IN_GARBAGE;
            case IN_CHUNK, IN_SHARED_CHUNK -> Finding.IN_FILE;
          };
    }

    private void judge() throws IOException {
      if (listed == null) {
        return;
      }
      Verdict verdict = verdict(listed, finding);
      if (verdict.isFinalKeep()) {
        tally(listed, verdict);
        return;
      }
      candidates.add(listed);
      if (candidates.size() == SLICES_PER_REQUEST) {
        next.visit(candidates);
        candidates.clear();
      }
    }

    void finish() throws IOException {
      judge();
      if (!candidates.isEmpty()) {
        next.visit(candidates);
      }
    }
  }

  private Verdict verdict(ObjectRecord object, Finding finding) {
    return ObjectDeletionPolicy.decide(
        withFinding(ofBucket, finding)
            .with(Fact.SESSION_LIVE, liveSessions.contains(sessionOf(object)))
            .with(Fact.JOURNAL_CLAIM, claims.containsKey(sessionOf(object))));
  }

  private void tally(ObjectRecord listed, Verdict verdict) {
    ObjectDisposition disposition = dispositionOf(verdict);
    ObjectCount object = new ObjectCount(1, listed.value());
    counts.merge(disposition, object, ObjectCount::plus);
    if (disposition == ObjectDisposition.JOURNAL) {
      claimed.merge(
          Objects.requireNonNull(claims.get(sessionOf(listed))), object, ObjectCount::plus);
    }
  }

  private static int sessionOf(ObjectRecord object) {
    return (int) (object.slice() >>> Integer.SIZE);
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

  private void readClaims() throws IOException {
    for (JournalClaimMarker claim : JournalClaimMarker.all(store, fileSystem.getUuid())) {
      if (!options.lostJournals.contains(claim.journal())) {
        claims.put(claim.session(), claim);
      }
    }
  }

  /**
   * Scans the garbage before the chunks, because a compaction's output moves from there into a
   * chunk, and after them, because a backup may need objects that moved the other way.
   */
  private void addReferences(ExternalSort<ObjectRecord> into) throws IOException {
    addGarbage(into);
    reads.scan(
        ScanChunks.newBuilder(),
        progress,
        page -> {
          for (ScannedChunk each : page.getScannedList()) {
            Kind kind =
                each.getHolder() == ScannedChunk.Holder.DELETED ? Kind.IN_GARBAGE : Kind.IN_CHUNK;
            ObjectRecord.addReferences(
                into, ReferencedObjectSet.of(each.getChunk().getExtentsList()), kind, 0, 0);
          }
        });
    addGarbage(into);
  }

  private void addGarbage(ExternalSort<ObjectRecord> into) throws IOException {
    long[] rows = {0};
    reads.scan(
        ScanChunks.newBuilder().setGarbage(true),
        page -> {
          ReferencedObjectSet garbage = new ReferencedObjectSet();
          page.getSlicesList().forEach(garbage::add);
          ObjectRecord.addReferences(into, garbage, Kind.IN_GARBAGE, 0, 0);
          rows[0] += page.getRowsScanned();
          progress.show("reading deletion queues", rows[0], 0);
        });
  }

  /**
   * Counts the candidates that a clone references, and returns the others. A clone may have moved a
   * reference from an unscanned file to an already scanned one, and a snapshot from the garbage.
   */
  private List<ObjectRecord> withoutClones(List<ObjectRecord> candidates) throws IOException {
    ReferencedObjectSet doubtful = new ReferencedObjectSet();
    for (ObjectRecord object : candidates) {
      doubtful.add(Slice.newBuilder().setId(object.slice()).setBlocks(1 << object.block()).build());
    }
    Map<Long, Integer> used = shared(doubtful.toSlices());
    List<ObjectRecord> notCloned = new ArrayList<>();
    for (ObjectRecord object : candidates) {
      if ((used.getOrDefault(object.slice(), 0) & (1 << object.block())) != 0) {
        tally(object, verdict(object, Finding.IN_CLONE));
      } else {
        notCloned.add(object);
      }
    }
    return notCloned;
  }

  /**
   * Returns the blocks of each slice that shared chunks reference, read while no clone was made. A
   * split between the two rounds changes the set of groups, and so repeats them too.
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

  private void report(List<ObjectRecord> leaked) {
    byKey(leaked)
        .forEach(
            (key, object) -> {
              tally(object, verdict(object, Finding.NOT_CLONED));
              listener.accept(key);
            });
  }

  /** Keys differ from the records' order within a slice: block 10 precedes block 2. */
  private NavigableMap<String, ObjectRecord> byKey(List<ObjectRecord> objects) {
    NavigableMap<String, ObjectRecord> byKey = new TreeMap<>();
    objects.forEach(one -> byKey.put(ObjectKeys.block(one.key(fileSystem.getUuid())), one));
    return byKey;
  }

  /**
   * Lists each object again just before deleting it, because a journal recovered after a crash
   * uploads its blocks again under the same keys and then commits them.
   */
  private void delete(List<ObjectRecord> leaked, Instant old) throws IOException {
    NavigableMap<String, ObjectRecord> left = byKey(leaked);
    while (!left.isEmpty()) {
      String first = left.firstKey();
      String directory = first.substring(0, first.lastIndexOf('/') + 1);
      ObjectListPage page =
          store.list(directory, first.substring(0, first.lastIndexOf('_')), BucketBlockLister.PAGE);
      Map<String, Finding> found = new HashMap<>();
      for (ObjectListPage.ListedObject item : page.objects()) {
        found.put(item.key(), isOlder(item, old) ? Finding.STILL_OLD : Finding.UPLOADED_AGAIN);
      }
      String last = Objects.requireNonNullElse(page.next(), directory + Character.MAX_VALUE);
      Map<String, ObjectRecord> covered = left.headMap(Collections.max(List.of(first, last)), true);
      List<String> toDelete = new ArrayList<>();
      covered.forEach(
          (key, object) -> {
            Verdict verdict = verdict(object, found.getOrDefault(key, Finding.GONE));
            tally(object, verdict);
            if (verdict.allowsDeletion()) {
              toDelete.add(key);
            }
          });
      covered.clear();
      store.delete(toDelete);
      deleted += toDelete.size();
      toDelete.forEach(listener);
    }
  }
}
