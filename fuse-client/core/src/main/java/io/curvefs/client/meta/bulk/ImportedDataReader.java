package io.curvefs.client.meta.bulk;

import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.ImportRecord;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.ImportedObject;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeContents;
import io.curvefs.proto.ReadReply;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.ImportSources;
import io.curvefs.slice.ImportedExtents;
import io.curvefs.slice.ImportedFiles;
import java.util.List;
import java.util.Optional;

/**
 * Finds out from a file's extents what it reads from import sources. Sends no request if the file
 * system has no sources. Thread-safe.
 */
public record ImportedDataReader(MetaClient meta) {
  private static final int CHUNKS_PER_REQUEST = 64;

  /** Whether any byte of a file is read from an import source. */
  public boolean hasImportedData(InodeId file) throws ErrorCodeException {
    int end = hasSources() ? 1 : 0;
    for (int first = 0; first < end; first += CHUNKS_PER_REQUEST) {
      ReadReply page = meta.reads().chunks(file, first, CHUNKS_PER_REQUEST);
      if (ImportedExtents.areVisibleIn(page.getChunksList())) {
        return true;
      }
      end = ChunkLayout.chunkCount(page.getInodes(0).getLength());
    }
    return false;
  }

  /** Returns the record that an import would give a file, if it is exactly one whole object. */
  public Optional<ImportRecord> deriveRecord(InodeContents file) throws ErrorCodeException {
    Inode inode = file.getInode();
    if (inode.getType() != FileType.REGULAR || !hasSources()) {
      return Optional.empty();
    }
    ImportedObject whole = null;
    int count = ChunkLayout.chunkCount(inode.getLength());
    for (int first = 0; first < count; first += CHUNKS_PER_REQUEST) {
      List<IndexedChunk> page =
          file.getChunksOmitted()
              ? meta.reads()
                  .chunks(new InodeId(inode.getId()), first, CHUNKS_PER_REQUEST)
                  .getChunksList()
              : file.getChunksList();
      if (page.size() != Math.min(CHUNKS_PER_REQUEST, count - first)) {
        return Optional.empty(); // a chunk is a hole
      }
      for (IndexedChunk chunk : page) {
        ImportedObject object = ImportedFiles.objectOf(chunk).orElse(null);
        if (object == null
            || object.getSize() != inode.getLength()
            || (whole != null && !whole.equals(object))) {
          return Optional.empty();
        }
        whole = object;
      }
    }
    if (whole == null) {
      return Optional.empty();
    }
    Optional<ImportSource> source = ImportSources.find(meta.fileSystem(), whole.getSource());
    return source.isEmpty()
        ? Optional.empty()
        : Optional.of(ImportedFiles.record(source.get(), whole));
  }

  public boolean hasSources() {
    return meta.fileSystem().getSourcesCount() > 0;
  }
}
