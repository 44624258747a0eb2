package io.curvefs.admin.inspect;

import io.curvefs.client.inspect.UncachedInodeReader;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.DataObjectKey;
import io.curvefs.objectstore.ObjectStoreMetrics;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.objectstore.s3.SourceBuckets;
import io.curvefs.proto.GetInlineBlock;
import io.curvefs.proto.InlineBlock;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.slice.InlineBlocks;
import java.io.IOException;
import java.util.List;
import java.util.Optional;

/** Adds the queries that only commands with a token make: sources and inline blocks. */
public final class UncachedMetadataReader extends UncachedInodeReader {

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

  /** Sends a request to the group of a partition, and waits for its success. */
  public void readPartition(int partition, ReadRequest.Builder request) throws IOException {
    routingSource()
        .retryAfterSplit(() -> send(fileSystem().getPartitionGroups(partition), request));
  }
}
