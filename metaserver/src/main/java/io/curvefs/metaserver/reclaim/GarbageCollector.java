package io.curvefs.metaserver.reclaim;

import com.google.protobuf.ByteString;
import io.curvefs.error.RefusedException;
import io.curvefs.id.GroupId;
import io.curvefs.metaserver.group.DataGroup;
import io.curvefs.metaserver.group.Leadership;
import io.curvefs.metaserver.partition.SharedSlices;
import io.curvefs.metaserver.store.Keys;
import io.curvefs.metaserver.store.View;
import io.curvefs.metaserver.store.View.Row;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ForgetGarbage;
import io.curvefs.proto.Garbage;
import io.curvefs.proto.LogEntry;
import io.curvefs.slice.BlockSet;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Deletes unreferenced objects, then records their deletion in the Raft log. A crash in between
 * repeats the deletion, which is harmless because keys are never reused.
 */
final class GarbageCollector {
  private static final int GARBAGE_PER_ROUND = 200;

  /** Number of chunk rows of one deleted file per step. Each covers up to 64 MiB of objects. */
  private static final int CHUNKS_PER_STEP = 64;

  /** Number of rows tried individually before the store is assumed to reject all deletions. */
  private static final int REFUSED_MAX = 10;

  private final ObjectStores stores;
  private final SharedObjects shared;

  private record Line(GroupId group, int fileSystem) {}

  /**
   * The last scanned row, after which the next scan resumes when some objects could not be deleted.
   */
  private final Map<Line, byte[]> passedOver = new HashMap<>();

  GarbageCollector(ObjectStores stores, SharedObjects shared) {
    this.shared = shared;
    this.stores = stores;
  }

  /**
   * The work for one garbage row.
   *
   * @param areShared whether other files may reference some of the objects
   * @param forget the rows to delete once the objects are deleted
   * @param last whether this step finishes the garbage row
   */
  private record Step(
      Row row, BlockSet objects, boolean areShared, ForgetGarbage forget, boolean last) {}

  /**
   * Deletes a batch of garbage of one file system in one group.
   *
   * @return whether more work may remain
   * @throws ObjectStoreException also if the store rejects some deletions; the next call then
   *     resumes after them
   */
  boolean collect(DataGroup group, Leadership leadership, FileSystem fileSystem)
      throws IOException {
    Line line = new Line(group.id(), fileSystem.getId());
    List<Row> garbage =
        group
            .rows()
            .scan(Keys.garbage(fileSystem.getId()), passedOver.remove(line), GARBAGE_PER_ROUND);
    boolean more = garbage.size() == GARBAGE_PER_ROUND;
    List<Step> steps = new ArrayList<>();
    for (Row row : garbage) {
      if (!leadership.isUnsettled(Keys.garbageNumberOf(row.key()))) {
        Step step = step(group, row);
        more |= !step.last;
        steps.add(step);
      }
    }
    if (!spareUsed(fileSystem, steps)) {
      steps.removeIf(Step::areShared);
      more = garbage.size() == GARBAGE_PER_ROUND;
      if (more) {
        passedOver.put(line, garbage.get(garbage.size() - 1).key());
      }
    }
    if (group.leadership() != leadership) {
      // the next leader's compactions may be about to use objects that appear to be garbage
      return false;
    }
    if (steps.isEmpty()) {
      return more;
    }
    Deletion deletion = delete(fileSystem, steps);
    ForgetGarbage.Builder forget = ForgetGarbage.newBuilder();
    deletion.done.forEach(step -> forget.mergeFrom(step.forget));
    if (forget.getKeysCount() + forget.getChunkKeysCount() > 0) {
      Proposals.propose(group, leadership, LogEntry.newBuilder().setForgetGarbage(forget));
    }
    if (deletion.refusal != null) {
      passedOver.put(line, steps.get(deletion.tried - 1).row.key());
      throw new ObjectStoreException(
          deletion.refusal.kind(),
          "cannot delete unreferenced objects in the bucket of file system '"
              + fileSystem.getName()
              + "' (is object lock enabled?): "
              + deletion.refusal.getMessage(),
          deletion.refusal);
    }
    return more;
  }

  /**
   * Removes objects that other files still reference from the steps. The last file to release an
   * object deletes it.
   *
   * @return false if the references cannot be determined right now
   */
  private boolean spareUsed(FileSystem fileSystem, List<Step> steps) {
    BlockSet doubtful = new BlockSet();
    steps.stream().filter(Step::areShared).forEach(step -> doubtful.addAll(step.objects));
    try {
      BlockSet used = shared.used(fileSystem, doubtful);
      steps.forEach(step -> step.objects.removeAll(used));
      return true;
    } catch (RefusedException e) {
      return false;
    }
  }

  /**
   * The result of a deletion.
   *
   * @param done the steps whose objects were deleted
   * @param tried the number of steps attempted
   * @param refusal the reason why some objects were not deleted, or null if all were
   */
  private record Deletion(List<Step> done, int tried, @Nullable ObjectStoreException refusal) {}

  /**
   * Deletes the steps' objects. If the store rejects some, retries row by row so that undeletable
   * objects do not block the others.
   */
  private Deletion delete(FileSystem fileSystem, List<Step> steps) throws IOException {
    ObjectStore store = stores.of(fileSystem);
    ObjectStoreException refusal;
    try {
      store.delete(
          steps.stream()
              .flatMap(step -> keys(fileSystem, step.objects).stream())
              .distinct()
              .toList());
      return new Deletion(steps, steps.size(), null);
    } catch (ObjectStoreException e) {
      refusal = requireRefusal(e);
    }
    List<Step> done = new ArrayList<>();
    int tried = 0;
    while (tried < steps.size() && (tried < REFUSED_MAX || !done.isEmpty())) {
      Step step = steps.get(tried++);
      try {
        store.delete(keys(fileSystem, step.objects));
        done.add(step);
      } catch (ObjectStoreException e) {
        refusal = requireRefusal(e);
      }
    }
    return new Deletion(done, tried, refusal);
  }

  private static ObjectStoreException requireRefusal(ObjectStoreException e)
      throws ObjectStoreException {
    if (!isRefusal(e)) {
      throw e;
    }
    return e;
  }

  /** Returns whether the store rejected the request, as opposed to failing temporarily. */
  static boolean isRefusal(ObjectStoreException e) {
    return e.kind() == ObjectStoreException.Kind.ACCESS_DENIED
        || e.kind() == ObjectStoreException.Kind.REJECTED;
  }

  /** Builds the step for a garbage row. A deleted file is processed a batch of chunks at a time. */
  private static Step step(DataGroup group, Row row) {
    Garbage left = View.parse(row.value(), Garbage.parser());
    int fileSystem = Keys.fileSystemOf(row.key());
    long inode = Keys.inodeOf(row.key());
    BlockSet objects = new BlockSet();
    left.getSlicesList().forEach(objects::add);
    boolean areShared = left.getShared();
    ForgetGarbage.Builder forget = ForgetGarbage.newBuilder();
    List<Row> chunks =
        left.getWholeInode()
            ? group.rows().scan(Keys.chunks(fileSystem, inode), null, CHUNKS_PER_STEP)
            : List.of();
    for (Row chunkRow : chunks) {
      Chunk chunk = View.parse(chunkRow.value(), Chunk.parser());
      chunk.getExtentsList().forEach(objects::add);
      areShared |= chunk.getShared();
      forget.addChunkKeys(ByteString.copyFrom(chunkRow.key()));
      SharedSlices.keysOf(fileSystem, inode, chunk)
          .forEach(key -> forget.addChunkKeys(ByteString.copyFrom(key)));
    }
    boolean last = chunks.size() < CHUNKS_PER_STEP;
    if (last) {
      forget.addKeys(ByteString.copyFrom(row.key()));
    }
    return new Step(row, objects, areShared, forget.build(), last);
  }

  private static List<String> keys(FileSystem fileSystem, BlockSet blocks) {
    List<String> keys = new ArrayList<>();
    blocks.forEach(
        (slice, block, length) ->
            keys.add(ObjectKeys.block(fileSystem.getUuid(), slice, block, length)));
    return keys;
  }
}
