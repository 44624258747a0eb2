package io.curvefs.metaserver.operation;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileType;
import io.curvefs.proto.ImportedObject;
import io.curvefs.proto.Inode;
import io.curvefs.proto.NewEntry;
import io.curvefs.slice.ImportedFiles;
import java.util.List;

/** Validates the parts of requests that refer to objects in import sources. */
final class ImportedDataChecks {
  /** S3's limit for keys and version ids, applied to ETags too. */
  private static final int TEXT_BYTES_MAX = 1024;

  private ImportedDataChecks() {}

  static void check(NewEntry entry, boolean onVolumes) throws ErrorCodeException {
    Inode inode = entry.getInode();
    if (!entry.hasImported() && !inode.getExtras().hasImported()) {
      return;
    }
    if (onVolumes) {
      throw new ErrorCodeException(
          ErrorCode.EOPNOTSUPP, "a file system on volumes cannot have imported files");
    }
    require(inode.getType() == FileType.REGULAR, "only regular files can be imported");
    if (!entry.hasImported()) {
      return;
    }
    ImportedObject object = entry.getImported().getObject();
    check(object);
    if (object.getSize() > ImportedFiles.SIZE_MAX) {
      throw new ErrorCodeException(ErrorCode.EFBIG);
    }
    require(
        entry.getChunksCount() == 0
            && object.getOffset() == 0
            && object.getSize() == inode.getLength(),
        "imported content must be the whole object and the whole file");
    long first = entry.getImported().getFirstSlice();
    require(
        first > 0 && first + ImportedFiles.sliceCount(object.getSize()) > 0,
        "imported content needs slice ids");
  }

  /** Bounds the chunk rows that a batch writes, which its size does not reveal. */
  static void requireChunkCount(List<NewEntry> entries) throws ErrorCodeException {
    long chunks = 0;
    for (NewEntry entry : entries) {
      chunks += ImportedFiles.sliceCount(entry.getImported().getObject().getSize());
    }
    require(
        chunks <= ImportedFiles.sliceCount(ImportedFiles.SIZE_MAX),
        "the batch imports too much data");
  }

  static void check(Extent extent) throws ErrorCodeException {
    ImportedObject object = extent.getImported();
    check(object);
    require(
        extent.getSlice() != 0
            && object.getOffset() >= 0
            && extent.getSliceLength() <= object.getSize() - object.getOffset(),
        "an imported extent needs a slice within its object");
  }

  private static void check(ImportedObject object) throws ErrorCodeException {
    require(
        object.getSource() > 0 && object.getSize() > 0 && !object.getEtag().isEmpty(),
        "an imported object needs a source, a size and an ETag");
    require(
        object.getKeyBytes().size() <= TEXT_BYTES_MAX
            && object.getEtagBytes().size() <= TEXT_BYTES_MAX
            && object.getVersionIdBytes().size() <= TEXT_BYTES_MAX,
        "the key, ETag or version id of an imported object is too long");
  }

  private static void require(boolean condition, String problem) throws ErrorCodeException {
    if (!condition) {
      throw new ErrorCodeException(ErrorCode.BAD_REQUEST, problem);
    }
  }
}
