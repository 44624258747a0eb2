package io.curvefs.client.meta;

import io.curvefs.proto.FileChunks;

/**
 * An inode that stays open until {@link NamespaceClient#close}, with the metadata needed for the
 * first reads.
 *
 * @param chunks the first chunks
 * @param requestedAt a monotonic time no later than the request for the chunks
 */
public record OpenedInode(Attributes attributes, FileChunks chunks, long requestedAt) {}
