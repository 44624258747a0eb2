package io.curvefs.client.vfs;

import io.curvefs.client.file.FileIo;
import io.curvefs.client.file.StrandedWrites;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.usage.FileSystemUsage;
import io.curvefs.client.quota.QuotaEnforcer;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileSpan;
import io.curvefs.proto.Preallocate;
import io.curvefs.proto.SetAttributes;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.FileSpans;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.OptionalLong;

/**
 * Implements fallocate(2) and the hole search of lseek(2). On object storage, preallocated space is
 * only accounted for; on volumes it is allocated by writing zeros into holes. Thread-safe.
 */
public final class SparseFileOperations {

  private static final ByteBuffer ZEROS = ByteBuffer.allocate(128 << 10).asReadOnlyBuffer();

  private final NamespaceClient namespace;
  private final MetaClient meta;
  private final OpenFiles files;
  private final PendingDataGate pending;
  private final QuotaEnforcer quotas;
  private final VfsOptions options;

  SparseFileOperations(
      NamespaceClient namespace,
      MetaClient meta,
      OpenFiles files,
      QuotaEnforcer quotas,
      VfsOptions options) {
    this.namespace = namespace;
    this.meta = meta;
    this.files = files;
    this.pending = files.pending();
    this.quotas = quotas;
    this.options = options;
  }

  /**
   * Implements posix_fallocate(3), and fallocate(2) with mode 0 or FALLOC_FL_KEEP_SIZE.
   *
   * @throws ErrorCodeException EOPNOTSUPP on volumes, if the blocks would be past the end of the
   *     file
   */
  public void allocate(long handle, long offset, long length, boolean keepLength)
      throws IOException {
    FileHandle open = toAllocate(handle, offset, length, keepLength);
    allocate(open, offset, offset + length, keepLength);
  }

  /** fallocate(2) with FALLOC_FL_ZERO_RANGE. */
  public void zero(long handle, long offset, long length, boolean keepLength) throws IOException {
    FileHandle open = toAllocate(handle, offset, length, keepLength);
    punchHole(open.data, offset, length);
    allocate(open, offset, offset + length, keepLength);
  }

  /** fallocate(2) with FALLOC_FL_PUNCH_HOLE and FALLOC_FL_KEEP_SIZE. */
  public void punchHole(long handle, long offset, long length) throws IOException {
    FileIo file = toChange(handle, offset, length).data;
    punchHole(file, offset, length);
    if (namespace.lastKnown(file.inode()).extras().getPreallocatedCount() > 0) {
      updatePreallocation(file, offset, offset + length, Preallocate.Kind.DEALLOCATE);
    }
  }

  private void punchHole(FileIo file, long offset, long length) throws IOException {
    file.punchHole(offset, length)
        .ifPresent(
            after ->
                files.pageCache.changedLocally(
                    after.id(), after.previousDataVersion(), after.dataVersion()));
  }

  private FileHandle toChange(long handle, long offset, long length) throws ErrorCodeException {
    FileHandle open = files.use(handle);
    options.requireWritable();
    open.throwIfDataDropped();
    if (offset < 0 || length <= 0) {
      throw new ErrorCodeException(ErrorCode.EINVAL);
    }
    if (offset > ChunkLayout.FILE_BYTES_MAX - length) {
      throw new ErrorCodeException(ErrorCode.EFBIG);
    }
    pending.awaitCurrent(open.data.inode());
    return open;
  }

  private FileHandle toAllocate(long handle, long offset, long length, boolean keepLength)
      throws ErrorCodeException {
    FileHandle open = toChange(handle, offset, length);
    if (keepLength && !open.data.isInBucket() && offset + length > lengthOf(open.data)) {
      throw new ErrorCodeException(ErrorCode.EOPNOTSUPP);
    }
    quotas.chargeGrowth(open.data, offset + length);
    // The first comparison saves ordinary calls a request.
    if (length > FileSystemUsage.NOMINAL_BYTES
        && length > namespace.usage(open.data.inode()).totalBytes()) {
      throw new ErrorCodeException(ErrorCode.ENOSPC);
    }
    return open;
  }

  private long lengthOf(FileIo file) throws ErrorCodeException {
    return file.withUncommitted(() -> namespace.attributes(file.inode())).length();
  }

  private void allocate(FileHandle open, long begin, long end, boolean keepLength)
      throws IOException {
    if (!open.data.isInBucket()) {
      open.runExclusively(() -> fill(open, begin, end));
    } else {
      updatePreallocation(
          open.data,
          begin,
          end,
          keepLength ? Preallocate.Kind.KEEP_LENGTH : Preallocate.Kind.EXTEND);
    }
  }

  private void updatePreallocation(FileIo file, long begin, long end, Preallocate.Kind kind)
      throws IOException {
    file.drain();
    boolean lengthens =
        kind == Preallocate.Kind.EXTEND && end > namespace.lastKnown(file.inode()).length();
    Attributes after =
        namespace
            .content()
            .preallocate(
                Preallocate.newBuilder()
                    .setInode(file.inode().value())
                    .setSpan(FileSpan.newBuilder().setBegin(begin).setEnd(end))
                    .setKind(kind));
    if (lengthens && after.length() == end) {
      files.pageCache.changedLocally(
          file.inode(), after.previousDataVersion(), after.dataVersion());
      file.changed();
    }
  }

  /** Writes zeros into the holes of a range. If space runs out, it tries to restore the length. */
  private void fill(FileHandle open, long begin, long end) throws IOException {
    FileIo file = open.data;
    open.flush();

    HoleScanner holes = new HoleScanner(meta, file.inode(), begin);
    long lengthBefore = holes.length();
    long versionBefore = holes.dataVersion();
    FileSystemUsage usage = namespace.usage(file.inode());
    if (end - Math.max(begin, lengthBefore) > usage.bytesMax()) {
      throw new ErrorCodeException(ErrorCode.ENOSPC);
    }
    try {
      for (long at = holes.nextHole(begin, end); at < end; at = holes.nextHole(at, end)) {
        for (long data = holes.nextData(at, end); at < data; ) {
          int count = (int) Math.min(ZEROS.capacity(), data - at);
          long from = at;
          open.write(
              at + count, () -> file.fillHole(from, ZEROS.slice(0, count), open.failuresAtOpen));
          at += count;
        }
      }
      open.flush();
    } catch (ErrorCodeException e) {
      if (e.errorCode() == ErrorCode.ENOSPC && end > lengthBefore) {
        restoreLength(file, lengthBefore, versionBefore);
      }
      throw e;
    }
  }

  /** Truncates a file, unless another mount may have written past that length since a version. */
  private void restoreLength(FileIo file, long length, long version) throws IOException {
    InodeId inode = file.inode();
    SetAttributes.Builder back =
        SetAttributes.newBuilder().setInode(inode.value()).setLength(length);
    StrandedWrites tail =
        new StrandedWrites(
            meta.pendingWrites().session(), version, List.of(FileSpans.of(length, Long.MAX_VALUE)));
    file.setAttributes(
        back,
        () -> {
          OptionalLong now = tail.versionIfUntouched(meta, inode);
          if (now.isEmpty()) {
            throw new ErrorCodeException(ErrorCode.ENOSPC);
          }
          return namespace.setAttributes(back.setBasedOn(now.getAsLong()));
        });
  }

  /**
   * Implements lseek(2) with SEEK_HOLE or SEEK_DATA. Commits this mount's dirty data first, and
   * that of mappings before it reports a hole.
   *
   * @throws ErrorCodeException ENXIO at or past the end of the file, or if SEEK_DATA finds no more
   *     data
   */
  public long seek(InodeId inode, long offset, boolean toHole) throws IOException {
    if (offset < 0 || offset >= ChunkLayout.FILE_BYTES_MAX) {
      throw new ErrorCodeException(ErrorCode.ENXIO);
    }
    pending.awaitRequired(inode);
    return seek(inode, offset, toHole, files.pageCache.mayBeMapped(inode));
  }

  private long seek(InodeId inode, long offset, boolean toHole, boolean mayHaveDirtyPages)
      throws IOException {
    files.drain(inode);
    HoleScanner holes = new HoleScanner(meta, inode, offset);
    long length = holes.length();
    long found = toHole ? holes.nextHole(offset, length) : holes.nextData(offset, length);
    if (mayHaveDirtyPages && (toHole ? found < length : found > offset)) {
      files.pageCache.writeBackPages(inode);
      return seek(inode, offset, toHole, false);
    }
    if (offset >= length || (!toHole && found == length)) {
      throw new ErrorCodeException(ErrorCode.ENXIO);
    }
    return found;
  }
}
