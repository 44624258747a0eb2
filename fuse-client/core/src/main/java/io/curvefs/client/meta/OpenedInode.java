package io.curvefs.client.meta;

import io.curvefs.proto.FileChunks;
import java.util.function.Supplier;

/**
 * An inode that stays open until {@code NamespaceClient.close}, with the metadata needed for the
 * first reads.
 *
 * @param firstChunks decodes the first chunks, which an open that the page cache serves never needs
 * @param requestedAt a monotonic time no later than the request for the chunks
 * @param isVerified whether a response or a lease proves that the metadata was current at the open
 */
public record OpenedInode(
    Attributes attributes, Supplier<FileChunks> firstChunks, long requestedAt, boolean isVerified) {
  /** Creates the result of an open that the metaserver has answered. */
  public OpenedInode(Attributes attributes, FileChunks chunks, long requestedAt) {
    this(attributes, () -> chunks, requestedAt, true);
  }

  public FileChunks chunks() {
    return firstChunks.get();
  }
}
