package io.curvefs.admin.check;

import com.google.protobuf.ByteString;
import io.curvefs.admin.check.ImportedObjectVerifier.Reference;
import io.curvefs.admin.check.ImportedObjectVerifier.SourceFindings;
import io.curvefs.admin.check.ImportedObjectVerifier.StaleObject;
import io.curvefs.admin.inspect.UncachedMetadataReader;
import io.curvefs.admin.sort.SortSpace;
import io.curvefs.client.inspect.SourceObjectRange;
import io.curvefs.client.inspect.TaskProgressListener;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.s3.SourceBuckets;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ImportedObject;
import io.curvefs.proto.ScannedChunk;
import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * Verifies that the imported files of a running file system can still be read. Files without a name
 * are not checked, because a refresh leaves outdated versions in the trash. Not thread-safe; single
 * use.
 */
final class SourceObjectCheck
    implements ImportedObjectVerifier.ImportedFileSet<SourceObjectCheck.FirstChunk>, Closeable {
  /**
   * The result of the check.
   *
   * @param objects the imported objects, counted once per file that references them
   * @param bytes the data that files read from them
   * @param staleObjects the first {@link ObjectIntegrityCheck#DAMAGES_MAX} of the {@code stale}
   * @param unreadableSources the reason by source id, for sources that were not checked completely
   */
  record SourceCheckResult(
      long objects,
      long bytes,
      long stale,
      List<StaleObject<FirstChunk>> staleObjects,
      Map<Integer, String> unreadableSources) {}

  /** The first chunk of a file that references an object. */
  record FirstChunk(InodeId id, int index) {}

  /** The file that a scan has reached in a partition, and the objects seen in it so far. */
  private record ScannedFile(long inode, Set<ImportedObject> objects) {}

  private final UncachedMetadataReader reads;
  private final ImportedObjectVerifier<FirstChunk> verifier;
  private final Map<Integer, ScannedFile> byPartition = new HashMap<>();
  private long bytes;

  /**
   * @param readsAll whether to send a GET for every object, instead of relying on listings
   */
  SourceObjectCheck(
      UncachedMetadataReader reads,
      SourceBuckets sources,
      boolean readsAll,
      SortSpace space,
      TaskProgressListener progress) {
    this.reads = reads;
    this.verifier = new ImportedObjectVerifier<>(this, sources, readsAll, space, progress);
  }

  /** Adds a chunk. The chunks of a partition must arrive in the order of a scan. */
  void add(ScannedChunk chunk) throws IOException {
    if (chunk.getHolder() != ScannedChunk.Holder.NAMED) {
      return;
    }
    InodeId id = new InodeId(chunk.getInode());
    ScannedFile file = byPartition.get(id.partition());
    if (file == null || file.inode != id.value()) {
      file = new ScannedFile(id.value(), new HashSet<>());
      byPartition.put(id.partition(), file);
    }
    for (SourceObjectRange range : SourceObjectRange.of(chunk.getIndex(), chunk.getChunk())) {
      bytes += range.length();
      if (file.objects.add(range.object())) {
        verifier.add(new FirstChunk(id, chunk.getIndex()), range.object());
      }
    }
  }

  SourceCheckResult finish() throws IOException {
    reads.reader().latestRouting(); // sources may have been added during the scan
    SourceFindings<FirstChunk> found = verifier.finish();
    return new SourceCheckResult(
        verifier.references(),
        bytes,
        found.stale(),
        found.staleObjects(),
        found.unreadableSources());
  }

  @Override
  public void close() throws IOException {
    verifier.close();
  }

  @Override
  public FileSystem fileSystem() {
    return reads.fileSystem();
  }

  @Override
  public ByteString encode(FirstChunk file) {
    return ByteString.copyFrom(
        ByteBuffer.allocate(Long.BYTES + Integer.BYTES)
            .putLong(file.id.value())
            .putInt(file.index)
            .flip());
  }

  @Override
  public FirstChunk decode(ByteString file) {
    ByteBuffer fields = file.asReadOnlyByteBuffer();
    return new FirstChunk(new InodeId(fields.getLong()), fields.getInt());
  }

  @Override
  public boolean isStillNeeded(Reference<FirstChunk> reference) throws IOException {
    return reads.chunks(reference.file().id(), reference.file().index(), 1).stream()
            .flatMap(chunk -> SourceObjectRange.of(chunk.getIndex(), chunk.getChunk()).stream())
            .anyMatch(range -> range.object().equals(reference.object()))
        && reads.inodes(List.of(reference.file().id().value())).stream()
            .anyMatch(inode -> inode.getNlink() > 0 && !inode.hasTrashed());
  }
}
