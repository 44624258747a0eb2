package io.curvefs.admin.check;

import io.curvefs.admin.check.ImportedObjectVerifier.Reference;
import io.curvefs.admin.check.ImportedObjectVerifier.SourceFindings;
import io.curvefs.admin.check.ImportedObjectVerifier.StaleObject;
import io.curvefs.admin.inspect.UncachedMetadataReader;
import io.curvefs.client.inspect.SourceObjectRange;
import io.curvefs.client.inspect.TaskProgressListener;
import io.curvefs.client.inspect.UncachedInodeReader;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.s3.SourceBuckets;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ImportedObject;
import io.curvefs.proto.ScanChunks;
import io.curvefs.proto.ScannedChunk;
import java.io.IOException;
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
    implements ImportedObjectVerifier.ImportedFileSet<SourceObjectCheck.FirstChunk> {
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
      Map<Integer, String> unreadableSources) {
    static final SourceCheckResult NO_IMPORTS = new SourceCheckResult(0, 0, 0, List.of(), Map.of());
  }

  /** The first chunk of a file that references an object. */
  record FirstChunk(InodeId id, int index) {}

  /** The file that a scan has reached in a partition, and the objects seen in it so far. */
  private record ScannedFile(long inode, Set<ImportedObject> objects) {}

  private final UncachedMetadataReader reads;
  private final SourceBuckets sources;
  private final boolean readsAll;
  private final TaskProgressListener progress;
  private long objects;
  private long bytes;

  /**
   * @param readsAll whether to send a GET for every object, instead of relying on listings
   */
  SourceObjectCheck(
      UncachedMetadataReader reads,
      SourceBuckets sources,
      boolean readsAll,
      TaskProgressListener progress) {
    this.reads = reads;
    this.sources = sources;
    this.readsAll = readsAll;
    this.progress = progress;
  }

  SourceCheckResult run() throws IOException {
    return run(ImportedObjectVerifier.objectsPerPass());
  }

  SourceCheckResult run(int objectsPerPass) throws IOException {
    SourceFindings<FirstChunk> found =
        new ImportedObjectVerifier<>(this, sources, progress).run(readsAll, objectsPerPass);
    return new SourceCheckResult(
        objects, bytes, found.stale(), found.staleObjects(), found.unreadableSources());
  }

  @Override
  public FileSystem fileSystem() {
    return reads.fileSystem();
  }

  @Override
  public long count() throws IOException {
    return reads.count();
  }

  /** Also recomputes the totals. */
  @Override
  public void scan(String task, UncachedInodeReader.ResultVisitor<Reference<FirstChunk>> visitor)
      throws IOException {
    Map<Integer, ScannedFile> byPartition = new HashMap<>();
    objects = 0;
    bytes = 0;
    reads.scan(
        ScanChunks.newBuilder(),
        (ignoredTask, done, total) -> progress.show(task, done, total),
        page -> {
          for (ScannedChunk chunk : page.getScannedList()) {
            if (chunk.getHolder() == ScannedChunk.Holder.NAMED) {
              visit(chunk, byPartition, visitor);
            }
          }
        });
  }

  private void visit(
      ScannedChunk chunk,
      Map<Integer, ScannedFile> byPartition,
      UncachedInodeReader.ResultVisitor<Reference<FirstChunk>> visitor)
      throws IOException {
    InodeId id = new InodeId(chunk.getInode());
    ScannedFile file = byPartition.get(id.partition());
    if (file == null || file.inode != id.value()) {
      file = new ScannedFile(id.value(), new HashSet<>());
      byPartition.put(id.partition(), file);
    }
    for (SourceObjectRange range : SourceObjectRange.of(chunk.getIndex(), chunk.getChunk())) {
      bytes += range.length();
      if (file.objects.add(range.object())) {
        objects++;
        visitor.visit(new Reference<>(new FirstChunk(id, chunk.getIndex()), range.object()));
      }
    }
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
