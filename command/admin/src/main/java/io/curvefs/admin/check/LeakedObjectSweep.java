package io.curvefs.admin.check;

import io.curvefs.admin.check.ObjectRecord.Kind;
import io.curvefs.admin.inspect.BucketBlockLister;
import io.curvefs.admin.inspect.UncachedMetadataReader;
import io.curvefs.admin.sort.ExternalSort;
import io.curvefs.admin.sort.SortSpace;
import io.curvefs.client.inspect.TaskProgressListener;
import io.curvefs.client.inspect.UncachedInodeReader.ResultVisitor;
import io.curvefs.id.SliceId;
import io.curvefs.objectstore.BackupHistory;
import io.curvefs.objectstore.BucketOwnership;
import io.curvefs.objectstore.BucketProbe;
import io.curvefs.objectstore.DataObjectKey;
import io.curvefs.objectstore.JournalClaimMarker;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectListPage;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FenceSlices;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.QueueLeakedObjects;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Routing;
import io.curvefs.proto.ScanChunks;
import io.curvefs.proto.ScannedChunk;
import io.curvefs.proto.Session;
import io.curvefs.proto.Slice;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.HoldStates;
import io.curvefs.slice.LeakedObjects;
import io.curvefs.slice.ObjectCount;
import io.curvefs.slice.ReferencedObjectSet;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.function.LongPredicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Finds objects that are not referenced, and optionally gives them up to the metaservers. It
 * deletes no data object itself. Not thread-safe; single use.
 *
 * <p>Invariant: an object is given up only if a scan that began after all groups had fenced it has
 * found it in no chunk. From then on only shared chunks can have it, which the collector checks, as
 * it checks the holds. The first scan, the sessions, the claims and the age only choose what to
 * fence, so that the fence rejects no commit that is still expected.
 *
 * <p>An object without a reference looks leaked, so a sort must never lose a record: it fails
 * instead.
 */
public final class LeakedObjectSweep {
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

  /** Receives the key of each leaked object, after it was given up if deletion is enabled. */
  private final Consumer<String> listener;

  private final TaskProgressListener progress;
  private final Map<ObjectDisposition, ObjectCount> counts = new EnumMap<>(ObjectDisposition.class);
  private final Map<JournalClaimMarker, ObjectCount> claimed = new LinkedHashMap<>();
  private final Map<Integer, JournalClaimMarker> claims = new HashMap<>();
  private final Set<Integer> liveSessions = new HashSet<>();

  /** The writers of the fenced slices. The second scan sorts no references of others. */
  private final Set<Long> fencedWriters = new HashSet<>();

  private long restoredMillis;
  private int queueRequests;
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

  /** Returns the number of objects given up so far. Also valid after a failure. */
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
      requireCompleteMetadata();
    }
    Scheduler scheduler = reads.reader().scheduler();
    String prefix = ObjectKeys.prefix(fileSystem.getUuid());
    // The store's clock determines the age of objects, and this host's may be ahead of it.
    Instant old =
        (options.delete
                ? Collections.min(List.of(now, BucketProbe.storeTime(store, prefix, scheduler)))
                : now)
            .minus(options.age);
    try (ExternalSort<ObjectRecord> fenced = ObjectRecord.newSort(space)) {
      findLeaked(old, space, options.delete ? some -> fence(some, fenced) : this::report);
      if (!fenced.isEmpty()) {
        addChunks(fenced, slice -> fencedWriters.contains(new SliceId(slice).writer()));
        join(fenced, "giving up objects", this::giveUp);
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

  /** The objects of another cluster, of a later history and of lost rows look like leaked ones. */
  private void requireCompleteMetadata() throws IOException {
    Routing routing = reads.reader().latestRouting();
    restoredMillis = routing.getFileSystem().getRestoredMillis();
    new BucketOwnership(store, fileSystem.getUuid(), routing.getClusterUuid()).requireNotRevoked();
    Optional<String> later =
        BackupHistory.findLater(store, () -> reads.reader().latestRouting().getFileSystem());
    if (later.isPresent()) {
      throw new IOException(BackupHistory.explain(fileSystem, later.get()));
    }
    if (HoldStates.salvage(routing.getFileSystem().getHolds()).isPresent()) {
      throw new IOException(HoldStates.explainSalvage(fileSystem.getName()));
    }
    if (!LeakedObjects.canBeGivenUp(routing.getFormatVersion())) {
      throw new IOException(LeakedObjects.NEEDS_FORMAT);
    }
  }

  /**
   * Passes on the objects that seem leaked. The listing comes after the scans, so that it lacks the
   * objects that the collector has deleted meanwhile.
   */
  private void findLeaked(Instant old, SortSpace space, ResultVisitor<List<ObjectRecord>> leaked)
      throws IOException {
    try (ExternalSort<ObjectRecord> all = ObjectRecord.newSort(space)) {
      liveSessions.addAll(liveSessions());
      // The output of a compaction moves from the garbage to a chunk, and a held object back.
      addGarbage(all);
      addChunks(all, slice -> true);
      addGarbage(all);
      addListing(all, old);
      liveSessions.addAll(liveSessions());
      readClaims();
      requireSameFileSystem(); // the file of each listed object is in one of these groups
      join(all, "comparing objects", leaked);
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

  /** Counts the listed objects that are kept, and passes on the others in batches. */
  private void join(
      ExternalSort<ObjectRecord> records, String task, ResultVisitor<List<ObjectRecord>> leaked)
      throws IOException {
    Join join = new Join(leaked);
    records.drain(task, progress, join::add);
    join.finish();
  }

  /**
   * Judges each listed object once all records of its block have arrived. The collector identifies
   * an object by its slice and block, so a reference keeps that block in any length.
   */
  private final class Join {
    private final ResultVisitor<List<ObjectRecord>> next;
    private final List<ObjectRecord> leaked = new ArrayList<>();
    private final List<ObjectRecord> listed = new ArrayList<>();
    private @Nullable ObjectRecord previous;
    private boolean isInFile;
    private boolean isInGarbage;

    Join(ResultVisitor<List<ObjectRecord>> next) {
      this.next = next;
    }

    void add(ObjectRecord record) throws IOException {
      if (previous != null
          && (previous.slice() != record.slice() || previous.block() != record.block())) {
        judge();
      }
      previous = record;
      if (!record.isReference()) {
        listed.add(record);
      } else if (record.kind() == Kind.IN_GARBAGE) {
        isInGarbage = true;
      } else {
        isInFile = true;
      }
    }

    private void judge() throws IOException {
      for (ObjectRecord object : listed) {
        ObjectDisposition disposition = dispositionOf(object);
        if (disposition != ObjectDisposition.LEAKED) {
          tally(object, disposition);
        } else {
          leaked.add(object);
        }
        if (leaked.size() == LeakedObjects.FENCED_SLICES_MAX) {
          next.visit(leaked);
          leaked.clear();
        }
      }
      listed.clear();
      isInFile = false;
      isInGarbage = false;
    }

    private ObjectDisposition dispositionOf(ObjectRecord object) {
      if (isInFile) {
        return ObjectDisposition.USED;
      }
      if (isInGarbage) {
        return ObjectDisposition.QUEUED;
      }
      if (liveSessions.contains(sessionOf(object))) {
        return ObjectDisposition.SESSION;
      }
      if (claims.containsKey(sessionOf(object))) {
        return ObjectDisposition.JOURNAL;
      }
      return object.kind() == Kind.LISTED_YOUNG
          ? ObjectDisposition.YOUNG
          : ObjectDisposition.LEAKED;
    }

    void finish() throws IOException {
      judge();
      if (!leaked.isEmpty()) {
        next.visit(leaked);
      }
    }
  }

  private void tally(ObjectRecord listed, ObjectDisposition disposition) {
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

  private void addChunks(ExternalSort<ObjectRecord> into, LongPredicate slices) throws IOException {
    reads.scan(
        ScanChunks.newBuilder(),
        progress,
        page -> {
          for (ScannedChunk each : page.getScannedList()) {
            Kind kind =
                each.getHolder() == ScannedChunk.Holder.DELETED ? Kind.IN_GARBAGE : Kind.IN_CHUNK;
            ReferencedObjectSet objects = new ReferencedObjectSet();
            for (Extent extent : each.getChunk().getExtentsList()) {
              if (extent.getSlice() != 0 && slices.test(extent.getSlice())) {
                objects.add(extent);
              }
            }
            ObjectRecord.addReferences(into, objects, kind, 0, 0);
          }
        });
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

  private void report(List<ObjectRecord> leaked) {
    for (ObjectRecord object : leaked) {
      tally(object, ObjectDisposition.LEAKED);
      listener.accept(ObjectKeys.block(object.key(fileSystem.getUuid())));
    }
  }

  /** Makes all groups reject commits of the objects. The children of a split inherit that. */
  private void fence(List<ObjectRecord> objects, ExternalSort<ObjectRecord> fenced)
      throws IOException {
    List<Long> slices = objects.stream().map(ObjectRecord::slice).distinct().toList();
    reads.readAll(
        ReadRequest.newBuilder().setFenceSlices(FenceSlices.newBuilder().addAllSlices(slices)));
    slices.forEach(slice -> fencedWriters.add(new SliceId(slice).writer()));
    for (ObjectRecord object : objects) {
      fenced.add(object);
    }
  }

  /**
   * Hands objects to the collectors, in turn to those of the partitions that the sweep began with.
   */
  private void giveUp(List<ObjectRecord> leaked) throws IOException {
    requireSameFileSystem();
    if (reads.fileSystem().getRestoredMillis() != restoredMillis) {
      throw new IOException("the file system was restored while gc ran: run it again");
    }
    int from = 0;
    for (int to = 1; to <= leaked.size(); to++) {
      if (to == leaked.size()
          || to - from == LeakedObjects.QUEUED_SLICES_MAX
          || !fitInOneRow(leaked.get(to - 1), leaked.get(to))) {
        queue(leaked.subList(from, to));
        from = to;
      }
    }
  }

  /** A garbage row has one length for each slice, so only its last block can be short. */
  private static boolean fitInOneRow(ObjectRecord first, ObjectRecord next) {
    return first.slice() != next.slice() || first.length() == ChunkLayout.BLOCK_BYTES;
  }

  private void queue(List<ObjectRecord> leaked) throws IOException {
    ReferencedObjectSet objects = new ReferencedObjectSet();
    for (ObjectRecord object : leaked) {
      objects.add(
          Slice.newBuilder()
              .setId(object.slice())
              .setLength(object.block() * ChunkLayout.BLOCK_BYTES + object.length())
              .setBlocks(1 << object.block())
              .build());
    }
    reads.readPartition(
        queueRequests++ % fileSystem.getPartitionGroupsCount(),
        ReadRequest.newBuilder()
            .setQueueLeakedObjects(
                QueueLeakedObjects.newBuilder().addAllSlices(objects.toSlices())));
    deleted += leaked.size();
    report(leaked);
  }
}
