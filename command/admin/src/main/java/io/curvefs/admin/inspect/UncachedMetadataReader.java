package io.curvefs.admin.inspect;

import io.curvefs.client.inspect.UncachedInodeReader;
import io.curvefs.client.meta.bulk.InlineBlockDrain;
import io.curvefs.client.meta.session.RpcFutures;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.objectstore.DataObjectKey;
import io.curvefs.objectstore.ObjectStoreMetrics;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.objectstore.s3.SourceBuckets;
import io.curvefs.proto.Extent;
import io.curvefs.proto.GetInlineBlock;
import io.curvefs.proto.GetShared;
import io.curvefs.proto.InlineBlock;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Slice;
import io.curvefs.slice.InlineBlocks;
import io.curvefs.slice.ReferencedObjectSet;
import java.io.IOException;
import java.util.List;
import java.util.Optional;

/** Adds the queries that only commands with a token make: sources, sharing and inline blocks. */
public final class UncachedMetadataReader extends UncachedInodeReader {
  private static final int SLICES_PER_REQUEST = 5000;

  private final FileSystemMetadataClient reader;

  public UncachedMetadataReader(FileSystemMetadataClient reader) {
    super(reader);
    this.reader = reader;
  }

  @Override
  public FileSystemMetadataClient reader() {
    return reader;
  }

  /** Opens the file system's import sources. The caller must close them. */
  public SourceBuckets openSources() {
    return new SourceBuckets(
        this::fileSystem, S3ConnectionLimits.DEFAULTS, new ObjectStoreMetrics());
  }

  /**
   * Whether another file references an object of a file's extents, be it in a snapshot, in the
   * trash or removed but open. Only for chunks that are marked as shared. A concurrent clone may be
   * missed, so nothing may be deleted on this basis.
   */
  public boolean isSharedWithOthers(InodeId file, List<Extent> extents) throws IOException {
    List<Slice> slices = ReferencedObjectSet.of(extents).toSlices();
    for (int at = 0; at < slices.size(); at += SLICES_PER_REQUEST) {
      GetShared.Builder get =
          GetShared.newBuilder()
              .setExceptInode(file.value())
              .addAllSlices(slices.subList(at, Math.min(slices.size(), at + SLICES_PER_REQUEST)));
      if (readAll(ReadRequest.newBuilder().setGetShared(get)).values().stream()
          .anyMatch(reply -> reply.getSlicesCount() > 0)) {
        return true;
      }
    }
    return false;
  }

  /** Returns a file's block if it is still inline. Otherwise it is uploaded or unreferenced. */
  public Optional<InlineBlock> inlineBlock(InodeId file, DataObjectKey object) throws IOException {
    if (object.blockIndex() > 0 || object.blockLength() > InlineBlocks.COMMIT_BYTES_MAX) {
      return Optional.empty();
    }
    GetInlineBlock.Builder get =
        GetInlineBlock.newBuilder().setInode(file.value()).setSlice(object.sliceId());
    ReadReply reply =
        routingSource()
            .retryAfterSplit(
                () -> send(groupOf(file), ReadRequest.newBuilder().setGetInlineBlock(get)));
    return reply.hasInlineBlock() ? Optional.of(reply.getInlineBlock()) : Optional.empty();
  }

  /** Waits until the current inline blocks of the file system are uploaded. */
  public void awaitUploads() throws IOException {
    if (reader.latestRouting().getFileSystem().hasSmallWrites()) {
      for (int group : groups()) {
        awaitUploads(group, List.of());
      }
    }
  }

  /** Waits until the current inline blocks of a file are uploaded. */
  public void awaitUploads(InodeId file) throws IOException {
    awaitUploads(groupOf(file), List.of(file.value()));
  }

  private void awaitUploads(int group, List<Long> inodes) throws IOException {
    new InlineBlockDrain(
            routingSource(),
            (each, request) -> send(each.value(), request),
            new RaftGroupId(group),
            inodes)
        .await();
  }

  /** Sends a request to the group of a partition, and waits for its success. */
  public void readPartition(int partition, ReadRequest.Builder request) throws IOException {
    routingSource()
        .retryAfterSplit(() -> send(fileSystem().getPartitionGroups(partition), request));
  }

  private ReadReply send(int group, ReadRequest.Builder request) throws ErrorCodeException {
    return RpcFutures.await(reader.scheduler(), reader.read(group, request));
  }
}
