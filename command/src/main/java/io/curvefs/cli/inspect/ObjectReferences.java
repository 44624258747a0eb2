package io.curvefs.cli.inspect;

import io.curvefs.admin.inspect.FileObjectRange;
import io.curvefs.admin.inspect.UncachedMetadataReader;
import io.curvefs.client.inspect.TaskProgressListener;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.DataObjectKey;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectListPage;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.proto.ScanChunks;
import io.curvefs.proto.ScannedChunk;
import io.curvefs.slice.ReferencedObjectSet;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * The state of one object and the files that reference it.
 *
 * @param stored its entry in the bucket listing; null if it is missing
 * @param files the referencing files, each with its visible ranges, which are empty if later writes
 *     hide the object
 * @param isQueued whether the metaservers are about to delete it, or a compaction is about to use
 *     it
 * @param isInline whether the metaservers hold its data until they have uploaded it
 */
public record ObjectReferences(
    ObjectListPage.@Nullable ListedObject stored,
    Map<Long, List<FileObjectRange>> files,
    boolean isQueued,
    boolean isInline) {
  /** Finds the references by scanning all chunks of the file system. */
  public static ObjectReferences of(
      UncachedMetadataReader reads,
      ObjectStore store,
      DataObjectKey object,
      TaskProgressListener progress)
      throws IOException {

    ReferencedObjectSet garbage = new ReferencedObjectSet();
    reads.scan(
        ScanChunks.newBuilder().setGarbage(true).setSlice(object.sliceId()),
        page -> page.getSlicesList().forEach(garbage::add));
    Map<Long, List<FileObjectRange>> files = new TreeMap<>();
    reads.scan(
        ScanChunks.newBuilder().setSlice(object.sliceId()),
        progress,
        page -> {
          for (ScannedChunk each : page.getScannedList()) {
            ReferencedObjectSet referred = ReferencedObjectSet.of(each.getChunk().getExtentsList());
            if (each.getHolder() == ScannedChunk.Holder.DELETED) {
              garbage.addAll(referred);
            } else if (has(referred, object)) {
              List<FileObjectRange> pieces =
                  files.computeIfAbsent(each.getInode(), file -> new ArrayList<>());
              FileObjectRange.of(object.fsUuid(), each.getIndex(), each.getChunk()).stream()
                  .filter(piece -> piece.object().equals(object))
                  .forEach(pieces::add);
            }
          }
        });
    // An inline block is never shared, and is dropped only after its upload.
    boolean isInline =
        files.size() == 1
            && reads.inlineBlock(new InodeId(files.keySet().iterator().next()), object).isPresent();
    ObjectListPage.ListedObject stored = store.find(ObjectKeys.block(object)).orElse(null);
    return new ObjectReferences(stored, files, files.isEmpty() && has(garbage, object), isInline);
  }

  private static boolean has(ReferencedObjectSet objects, DataObjectKey object) {
    Set<DataObjectKey> all = new HashSet<>();
    objects.forEach(
        (slice, block, length) ->
            all.add(new DataObjectKey(object.fsUuid(), slice, block, length)));
    return all.contains(object);
  }
}
