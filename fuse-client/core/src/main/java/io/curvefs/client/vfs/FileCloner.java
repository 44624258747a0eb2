package io.curvefs.client.vfs;

import io.curvefs.client.file.FileIo;
import io.curvefs.client.file.RangeCloner;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.quota.QuotaEnforcer;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Extent;
import io.curvefs.proto.ReadReply;
import io.curvefs.slice.FileSpans;
import java.io.IOException;
import java.util.function.Predicate;

/**
 * Implements copy_file_range(2) on object storage as a clone: the copy references the source's
 * objects and no data is copied. See {@link RangeCloner}.
 *
 * <p>The owner of an import source can delete its objects at any time, so copy_file_range(2) shares
 * no imported data: the kernel then copies the range. Only {@code curvefs clone} shares it.
 * Thread-safe.
 */
public final class FileCloner {
  private final NamespaceClient namespace;
  private final MetaClient meta;
  private final OpenFiles files;
  private final QuotaEnforcer quotas;

  FileCloner(NamespaceClient namespace, MetaClient meta, OpenFiles files, QuotaEnforcer quotas) {
    this.namespace = namespace;
    this.meta = meta;
    this.files = files;
    this.quotas = quotas;
  }

  /**
   * Clones the source's data from an offset onward into a file that ends at or before that offset.
   *
   * @return the number of bytes cloned; 0 at the end of the source
   * @throws ErrorCodeException EOPNOTSUPP if the data must be copied by reading and writing instead
   */
  public long copy(
      long originalHandle, long offset, long copyHandle, long copyOffset, long bytesMax)
      throws IOException {
    FileHandle source = files.use(originalHandle);
    FileIo original = source.data;
    FileHandle open = files.use(copyHandle);
    FileIo copy = open.data;
    if (!copy.isInBucket() || offset != copyOffset || original.isDirty() || copy.isDirty()) {
      throw new ErrorCodeException(ErrorCode.EOPNOTSUPP);
    }
    open.throwIfDataDropped();
    files.pending().awaitRequired(original.inode());
    files.pending().awaitRequired(copy.inode());
    // After a cached open, the kernel may have cut the range at the length of an older version.
    Predicate<ReadReply> mayShare =
        chunks ->
            !source.cached.isOutdatedBy(Attributes.of(chunks.getInodes(0)))
                && (open.sharesImportedData()
                    || !hasImportedData(chunks, offset, offset + bytesMax));
    return copy(original.inode(), copy, offset, bytesMax, mayShare);
  }

  private static boolean hasImportedData(ReadReply chunks, long begin, long end) {
    return begin < end
        && RangeCloner.commit(chunks, begin, end).getChunksList().stream()
            .flatMap(chunk -> chunk.getExtentsList().stream())
            .anyMatch(Extent::hasImported);
  }

  /** See {@link RangeCloner#copy}. */
  long copy(
      InodeId original, FileIo copy, long offset, long bytesMax, Predicate<ReadReply> mayShare)
      throws IOException {
    RangeCloner.Destination destination =
        new RangeCloner.Destination() {
          @Override
          public InodeId inode() {
            return copy.inode();
          }

          @Override
          public void chargeGrowth(long end) throws ErrorCodeException {
            quotas.chargeGrowth(copy, end);
          }

          @Override
          public void changed(Attributes after) {
            files.pageCache.changedLocally(
                copy.inode(), after.previousDataVersion(), after.dataVersion());
            copy.changed();
            copy.served().onReplaced(FileSpans.of(offset, after.length()), after.dataVersion());
          }
        };
    return new RangeCloner(namespace, meta).copy(original, destination, offset, bytesMax, mayShare);
  }
}
