package io.curvefs.metaserver.gc;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SliceId;
import io.curvefs.metaserver.group.InlineUploadQueue;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.hold.BackupSliceFilter;
import io.curvefs.metaserver.session.SessionOpenInodeTracker.FileKey;
import io.curvefs.metaserver.state.SharedSliceIndex;
import io.curvefs.metaserver.store.HoldKeys;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.proto.BackupReferences;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.Garbage;
import io.curvefs.proto.HoldsReply;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.ObjectHold;
import io.curvefs.proto.ObjectHolds;
import io.curvefs.proto.RemoveGarbageRows;
import io.curvefs.proto.RetainObjects;
import io.curvefs.proto.Slice;
import io.curvefs.slice.HoldStates;
import io.curvefs.slice.ObjectDeletionPolicy;
import io.curvefs.slice.ObjectDeletionPolicy.Action;
import io.curvefs.slice.ObjectFacts;
import io.curvefs.slice.ObjectFacts.Fact;
import io.curvefs.slice.ReferencedObjectSet;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Deletes unreferenced objects, then records their deletion in the Raft log. A crash in between
 * repeats the deletion, which is harmless because keys are never reused. Not thread-safe.
 *
 * <p>A round gathers facts in the order that {@link ObjectDeletionPolicy#decide} requires, and
 * deletes only the objects that it allows.
 */
final class GarbageCollector {
  /** Enough for several parallel batch deletes if each row is a small file. */
  private static final int GARBAGE_PER_ROUND = 4000;

  /** A round takes no more rows once it has this many objects, which bounds its memory. */
  private static final int OBJECTS_PER_ROUND = 15_000;

  /** Number of chunk rows of a deleted file that are read at a time. */
  private static final int CHUNKS_PER_SCAN = 64;

  /** Number of rows tried individually before the store is assumed to reject all deletions. */
  private static final int REJECTED_MAX = 10;

  private final ObjectStoreProvider stores;
  private final CloneReferenceCheck shared;
  private final HoldReader holds;

  private final QueueScanner queues;
  private final SnapshotGarbageBound snapshots = new SnapshotGarbageBound();

  GarbageCollector(ObjectStoreProvider stores, CloneReferenceCheck shared, HoldReader holds) {
    this(stores, shared, holds, new QueueScanner(shared.scheduler()));
  }

  GarbageCollector(
      ObjectStoreProvider stores,
      CloneReferenceCheck shared,
      HoldReader holds,
      QueueScanner queues) {
    this.holds = holds;
    this.queues = queues;
    this.shared = shared;
    this.stores = stores;
  }

  /**
   * The work for one garbage row, or one retained slice.
   *
   * @param facts what is known about all of the objects
   * @param rowsToDelete the rows to delete once the objects are deleted
   * @param last whether this step finishes the garbage row
   * @param cost the number of objects, but at least one for each chunk
   */
  private record GarbageBatch(
      Row row,
      ReferencedObjectSet objects,
      ObjectFacts facts,
      RemoveGarbageRows rowsToDelete,
      boolean last,
      int cost) {
    boolean areShared() {
      return facts.isTrue(Fact.SHARED);
    }

    GarbageBatch with(Fact fact, boolean value) {
      return new GarbageBatch(row, objects, facts.with(fact, value), rowsToDelete, last, cost);
    }

    GarbageBatch withObjects(ReferencedObjectSet some) {
      return new GarbageBatch(row, some, facts, rowsToDelete, last, cost);
    }
  }

  /**
   * Deletes a batch of garbage of one file system in one group.
   *
   * @return whether more work may remain
   * @throws ObjectStoreException also if the store rejects some deletions; the next call then
   *     resumes after them
   */
  boolean collect(MetadataRaftGroup group, LeaderState leadership, FileSystem fileSystem)
      throws IOException {
    boolean more = false;
    try {
      more = collectGarbage(group, leadership, fileSystem);
    } finally { // an undeletable object in one queue must not block the other
      more |= collectReleased(group, leadership, fileSystem);
    }
    return more;
  }

  private boolean collectGarbage(
      MetadataRaftGroup group, LeaderState leadership, FileSystem fileSystem) throws IOException {
    QueueScanner.QueuePage page =
        queues.next(
            group.id(), group.rows(), RowKeys.garbage(fileSystem.getId()), GARBAGE_PER_ROUND);
    List<Row> garbage = page.rows();
    if (garbage.isEmpty()) {
      return false;
    }
    HoldsReply held = holds.read(fileSystem);
    ObjectFacts round =
        ObjectFacts.of(ObjectFacts.Source.GARBAGE)
            .with(Fact.HOLD_OPEN, HoldStates.suspendsCollection(held.getHolds()));
    if (isFinalKeep(round)) {
      return false;
    }
    // a snapshot takes objects from its view, which their file may have dropped as unshared
    long sharedUpTo = snapshots.logIndex(group, leadership, fileSystem.getId(), held.getHolds());
    List<GarbageBatch> steps = new ArrayList<>();
    int taken = 0;
    for (int budget = OBJECTS_PER_ROUND; budget > 0 && taken < garbage.size(); taken++) {
      Row row = garbage.get(taken);
      ObjectFacts facts =
          round.with(Fact.COMPACTION_UNSETTLED, !isCollectable(group, leadership, row));
      FileKey file =
          new FileKey(fileSystem.getId(), new InodeId(RowKeys.garbageInodeOf(row.key())));
      if (!isFinalKeep(facts)
          && !leadership.mergeGrace().keeps(file, RowKeys.garbageNumberOf(row.key()))) {
        GarbageBatch step = step(group, row, facts, budget, sharedUpTo);
        budget -= step.cost;
        steps.add(step);
      }
    }
    InlineUploadQueue uploads =
        steps.isEmpty() ? null : leadership.uploads().current(fileSystem.getId());
    boolean hadSnapshot = held.getHolds().getHadSnapshot();
    steps.replaceAll(
        step ->
            step.with(
                Fact.UPLOAD_IN_FLIGHT,
                uploads != null && !cancelUploads(uploads, step, hadSnapshot)));
    steps.removeIf(step -> isFinalKeep(step.facts));
    ReferencedObjectSet cloned = checkClones(fileSystem, steps, held.getHolds());
    ReferencedObjectSet inBackups = findInBackups(group, steps, held);
    boolean leaderChanged = group.leadership() != leadership;

    List<GarbageBatch> decided = new ArrayList<>();
    ReferencedObjectSet retained = new ReferencedObjectSet();
    for (GarbageBatch step : steps) {
      ObjectFacts ofRow = step.facts.with(Fact.LEADER_CHANGED, leaderChanged);
      GarbageVerdicts verdicts =
          new GarbageVerdicts(
              step.objects,
              (slice, block) ->
                  (cloned.contains(slice, block) ? ofRow.with(Fact.CLONE_REFERENCE, true) : ofRow)
                      .with(Fact.BACKUP_REFERENCE, inBackups.contains(slice, block)));
      if (!verdicts.keepsRow()) {
        retained.addAll(verdicts.objects(Action.RETAIN));
        decided.add(step.withObjects(verdicts.objects(Action.DELETE)));
      }
    }
    if (leaderChanged) {
      return false;
    }
    // only the step that exhausted the budget can be unfinished
    int finished = decided.stream().allMatch(GarbageBatch::last) ? taken : taken - 1;
    boolean more = garbage.size() == GARBAGE_PER_ROUND || finished < garbage.size();
    if (more) {
      page.resumeAt(finished);
    }
    if (!decided.isEmpty()) {
      retain(group, leadership, fileSystem, retained, held);
      deleteAndForget(group, leadership, fileSystem, page, decided);
    }
    return more;
  }

  private static boolean isFinalKeep(ObjectFacts facts) {
    return ObjectDeletionPolicy.decide(facts).isFinalKeep();
  }

  /** Returns false if an upload is in flight. A snapshot may have uploaded any block itself. */
  private static boolean cancelUploads(
      InlineUploadQueue uploads, GarbageBatch step, boolean hadSnapshot) {
    ReferencedObjectSet objects = step.objects;
    if (hadSnapshot) {
      objects = new ReferencedObjectSet();
      objects.addAll(step.objects);
    }
    return uploads.cancel(RowKeys.inodeOf(step.row.key()), objects);
  }

  /** Returns the objects of the steps that a complete backup may refer to. */
  private static ReferencedObjectSet findInBackups(
      MetadataRaftGroup group, List<GarbageBatch> steps, HoldsReply held) {
    ReferencedObjectSet found = new ReferencedObjectSet();
    for (BackupReferences references : held.getReferencesList()) {
      BackupSliceFilter backup = new BackupSliceFilter(references);
      for (GarbageBatch step : steps) {
        // a clone may have kept older garbage in use until after the backup
        if (step.areShared()
            || !backup.includesEntry(group.id(), RowKeys.garbageNumberOf(step.row.key()))) {
          step.objects.toSlices().stream()
              .filter(slice -> backup.mayInclude(new SliceId(slice.getId())))
              .forEach(found::add);
        }
      }
    }
    return found;
  }

  /** Records objects in the retained table, under the newest hold. */
  private static void retain(
      MetadataRaftGroup group,
      LeaderState leadership,
      FileSystem fileSystem,
      ReferencedObjectSet retained,
      HoldsReply held)
      throws ErrorCodeException {
    List<Slice> slices = retained.toSlices();
    List<ObjectHold> backups = held.getHolds().getHoldsList();
    BlockingProposer.proposeYielding(
        group,
        leadership,
        slices.size(),
        (from, to) ->
            LogEntry.newBuilder()
                .setRetainObjects(
                    RetainObjects.newBuilder()
                        .setFileSystem(fileSystem.getId())
                        .setHold(backups.get(backups.size() - 1).getId())
                        .addAllSlices(slices.subList(from, to))));
  }

  /** Deletes a batch of the retained objects whose holds are gone. */
  private boolean collectReleased(
      MetadataRaftGroup group, LeaderState leadership, FileSystem fileSystem) throws IOException {
    Predicate<Row> isReleased =
        row -> ObjectDeletionPolicy.decide(retainedFacts(fileSystem, row)).allowsDeletion();
    if (!fileSystem.hasHolds()
        || group.rows().scan(HoldKeys.retainedBytes(fileSystem.getId()), null, 1).stream()
            .noneMatch(isReleased)) {
      return false;
    }
    QueueScanner.QueuePage page =
        queues.next(
            group.id(),
            group.rows(),
            HoldKeys.retainedSlices(fileSystem.getId()),
            GARBAGE_PER_ROUND);
    List<GarbageBatch> steps = new ArrayList<>();
    int budget = OBJECTS_PER_ROUND;
    for (Row row : page.rows()) {
      if (budget <= 0 || !isReleased.test(row)) {
        break;
      }
      ReferencedObjectSet objects = new ReferencedObjectSet();
      objects.add(row.parse(Slice.parser()));
      RemoveGarbageRows forget =
          RemoveGarbageRows.newBuilder().addKeys(ByteString.copyFrom(row.key())).build();
      steps.add(
          new GarbageBatch(
              row, objects, retainedFacts(fileSystem, row), forget, true, objects.size()));
      budget -= objects.size();
    }
    boolean more = budget <= 0 || steps.size() == GARBAGE_PER_ROUND;
    if (more) {
      page.resumeAt(steps.size());
    }
    deleteAndForget(group, leadership, fileSystem, page, steps);
    return more;
  }

  private static ObjectFacts retainedFacts(FileSystem fileSystem, Row row) {
    return ObjectFacts.of(ObjectFacts.Source.RETAINED)
        .with(
            Fact.BACKUP_REFERENCE,
            !HoldStates.isReleased(fileSystem.getHolds(), HoldKeys.holdOf(row.key())));
  }

  private void deleteAndForget(
      MetadataRaftGroup group,
      LeaderState leadership,
      FileSystem fileSystem,
      QueueScanner.QueuePage page,
      List<GarbageBatch> steps)
      throws IOException {
    DeletionResult deletion = delete(fileSystem, steps);
    RemoveGarbageRows.Builder forget = RemoveGarbageRows.newBuilder();
    deletion.done.forEach(step -> forget.mergeFrom(step.rowsToDelete));
    GarbageEntryParts parts = new GarbageEntryParts(forget.build());
    BlockingProposer.proposeYielding(group, leadership, parts.count(), parts);
    if (deletion.refusal != null) {
      page.resumeAt(page.rows().indexOf(steps.get(deletion.tried - 1).row) + 1);
      throw new ObjectStoreException(
          deletion.refusal.kind(),
          "cannot delete unreferenced objects in the bucket of file system '"
              + fileSystem.getName()
              + "' (is object lock enabled?): "
              + deletion.refusal.getMessage(),
          deletion.refusal);
    }
  }

  /**
   * A concurrent compaction lists its output as garbage, and removes that row before it marks the
   * slice as settled. So a row is garbage only if it still exists after it was seen to be settled.
   */
  static boolean isCollectable(MetadataRaftGroup group, LeaderState leadership, Row row) {
    return !leadership.isUnsettled(RowKeys.garbageNumberOf(row.key()))
        && Arrays.equals(group.rows().get(row.key()), row.value());
  }

  /**
   * Asks all groups about the shared steps, and adds the facts that hold for a whole step. They
   * stay unknown if the references cannot be determined right now.
   *
   * @return the objects that other files were found to reference
   */
  private ReferencedObjectSet checkClones(
      FileSystem fileSystem, List<GarbageBatch> steps, ObjectHolds held) {
    ReferencedObjectSet possiblyShared = new ReferencedObjectSet();
    steps.stream()
        .filter(GarbageBatch::areShared)
        .forEach(step -> possiblyShared.addAll(step.objects));
    ReferencedObjectSet used = new ReferencedObjectSet();
    try {
      CloneReferenceCheck.References found = shared.findReferenced(fileSystem, possiblyShared);
      used.addAll(found.used());
      boolean holdPlaced =
          !possiblyShared.isEmpty()
              && holds.read(fileSystem).getHolds().getGeneration() != held.getGeneration();
      steps.replaceAll(
          step ->
              step.areShared() && found.areKnown(step.objects)
                  ? step.with(Fact.CLONE_REFERENCE, false).with(Fact.HOLD_PLACED_SINCE, holdPlaced)
                  : step);
      return used;
    } catch (ErrorCodeException e) {
      return used;
    }
  }

  /**
   * The result of a deletion.
   *
   * @param done the steps whose objects were deleted
   * @param tried the number of steps attempted
   * @param refusal the reason why some objects were not deleted, or null if all were
   */
  private record DeletionResult(
      List<GarbageBatch> done, int tried, @Nullable ObjectStoreException refusal) {}

  /**
   * Deletes the steps' objects. If the store rejects some, retries row by row so that undeletable
   * objects do not block the others.
   */
  private DeletionResult delete(FileSystem fileSystem, List<GarbageBatch> steps)
      throws IOException {
    ObjectStore store = stores.of(fileSystem);
    ObjectStoreException refusal;
    try {
      store.delete(
          steps.stream()
              .flatMap(step -> keys(fileSystem, step.objects).stream())
              .distinct()
              .toList());
      return new DeletionResult(steps, steps.size(), null);
    } catch (ObjectStoreException e) {
      refusal = requireRejection(e);
    }
    List<GarbageBatch> done = new ArrayList<>();
    int tried = 0;
    while (tried < steps.size() && (tried < REJECTED_MAX || !done.isEmpty())) {
      GarbageBatch step = steps.get(tried++);
      try {
        store.delete(keys(fileSystem, step.objects));
        done.add(step);
      } catch (ObjectStoreException e) {
        refusal = requireRejection(e);
      }
    }
    return new DeletionResult(done, tried, refusal);
  }

  private static ObjectStoreException requireRejection(ObjectStoreException e)
      throws ObjectStoreException {
    if (!isRejection(e)) {
      throw e;
    }
    return e;
  }

  /** Returns whether the store rejected the request, as opposed to failing temporarily. */
  static boolean isRejection(ObjectStoreException e) {
    return e.kind() == ObjectStoreException.Kind.ACCESS_DENIED
        || e.kind() == ObjectStoreException.Kind.FULL
        || e.kind() == ObjectStoreException.Kind.OVER_QUOTA
        || e.kind() == ObjectStoreException.Kind.REJECTED;
  }

  /**
   * Builds the step for a garbage row. It takes chunks of a deleted file until the budget is spent.
   */
  private static GarbageBatch step(
      MetadataRaftGroup group, Row row, ObjectFacts facts, int budget, long sharedUpTo) {
    Garbage left = row.parse(Garbage.parser());
    int fileSystem = RowKeys.fileSystemOf(row.key());
    long inode = RowKeys.inodeOf(row.key());
    ReferencedObjectSet objects = new ReferencedObjectSet();
    left.getSlicesList().forEach(objects::add);
    boolean areShared = RowKeys.garbageNumberOf(row.key()) <= sharedUpTo || left.getShared();
    RemoveGarbageRows.Builder forget = RemoveGarbageRows.newBuilder();
    int cost = objects.size();
    boolean last = !left.getWholeInode();
    byte[] after = null;
    while (!last && (after == null || cost < budget)) {
      List<Row> chunks =
          group.rows().scan(RowKeys.chunks(fileSystem, inode), after, CHUNKS_PER_SCAN);
      for (Row chunkRow : chunks) {
        Chunk chunk = chunkRow.parse(Chunk.parser());
        ReferencedObjectSet ofChunk = ReferencedObjectSet.of(chunk.getExtentsList());
        objects.addAll(ofChunk);
        cost += Math.max(1, ofChunk.size());
        areShared |= chunk.getShared();
        forget.addChunkKeys(ByteString.copyFrom(chunkRow.key()));
        SharedSliceIndex.keysOf(fileSystem, inode, chunk)
            .forEach(key -> forget.addChunkKeys(ByteString.copyFrom(key)));
        after = chunkRow.key();
      }
      last = chunks.size() < CHUNKS_PER_SCAN;
    }
    if (last) {
      forget.addKeys(ByteString.copyFrom(row.key()));
    }
    return new GarbageBatch(
        row, objects, facts.with(Fact.SHARED, areShared), forget.build(), last, cost);
  }

  private static List<String> keys(FileSystem fileSystem, ReferencedObjectSet blocks) {
    List<String> keys = new ArrayList<>();
    blocks.forEach(
        (slice, block, length) ->
            keys.add(ObjectKeys.block(fileSystem.getUuid(), slice, block, length)));
    return keys;
  }
}
