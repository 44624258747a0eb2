package io.curvefs.client.tree.importing;

import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Extent;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.ImportedObject;
import io.curvefs.proto.Inode;
import io.curvefs.slice.ImportSources;
import io.curvefs.slice.ImportedFiles;
import io.curvefs.slice.ImportedFiles.Status;
import java.util.List;
import java.util.stream.Stream;

/**
 * Compares files with the objects of a source, which may have moved since they were imported.
 * Thread-safe.
 */
final class ImportComparison {
  private final MetaClient meta;
  private final ImportSource source;
  private final List<ImportSource> beforeMoves;

  ImportComparison(MetaClient meta, ImportSource source) throws ErrorCodeException {
    this.meta = meta;
    this.source = source;
    this.beforeMoves = ImportSources.beforeMoves(meta.latestFileSystem(), source);
  }

  /** Whether a file was imported from this key, at any location of the source. */
  boolean isImportOf(Inode file, String fullKey) {
    return Stream.concat(Stream.of(source), beforeMoves.stream())
        .anyMatch(one -> ImportedFiles.isImportOf(file, one.getStore().getBucket(), fullKey));
  }

  /** Returns how a file relates to the listed object whose key maps to its path. */
  Status compare(Inode file, ImportedObject listed) throws ErrorCodeException {
    Status status = ImportedFiles.compare(file, ImportedFiles.record(source, listed));
    if (status == Status.UNCHANGED
        || beforeMoves.isEmpty()
        || !isImportOf(file, ImportSources.fullKey(source, listed))) {
      return status;
    }
    if (file.getExtras().getImported().getModified()) {
      return Status.CHANGED_LOCALLY;
    }
    return isSameContent(file, listed) ? Status.UNCHANGED : Status.CHANGED_AT_SOURCE;
  }

  /** A copy of a bucket has other version ids, so only the size and the ETag must be the same. */
  private boolean isSameContent(Inode file, ImportedObject listed) throws ErrorCodeException {
    return file.getLength() == listed.getSize()
        && (listed.getSize() == 0
            || wasImportedAs(file, listed, listed.getVersionId())
            || wasImportedAs(file, listed, "")
            || wasImportedAs(file, listed, storedVersionId(file)));
  }

  private boolean wasImportedAs(Inode file, ImportedObject listed, String versionId) {
    ImportedObject object = listed.toBuilder().setVersionId(versionId).build();
    return beforeMoves.stream()
        .map(former -> ImportedFiles.record(former, object))
        .anyMatch(record -> ImportedFiles.compare(file, record) == Status.UNCHANGED);
  }

  /** Returns the version id in the file's extents; empty if there is none. */
  private String storedVersionId(Inode file) throws ErrorCodeException {
    try {
      return meta.reads().chunks(new InodeId(file.getId()), 0, 1).getChunksList().stream()
          .flatMap(chunk -> chunk.getChunk().getExtentsList().stream())
          .filter(Extent::hasImported)
          .map(extent -> extent.getImported().getVersionId())
          .findFirst()
          .orElse("");
    } catch (ErrorCodeException e) {
      if (e.errorCode() == ErrorCode.ENOENT || e.errorCode() == ErrorCode.ESTALE) {
        return ""; // the file was removed, so its replacement is rejected and tried again
      }
      throw e;
    }
  }
}
