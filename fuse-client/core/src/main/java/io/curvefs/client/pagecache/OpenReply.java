package io.curvefs.client.pagecache;

/**
 * The cache settings in the reply to an open.
 *
 * @param keepPages whether the kernel may keep the pages that it has cached of the file
 * @param isDirect whether the reads and writes of the handle bypass the page cache
 */
public record OpenReply(boolean keepPages, boolean isDirect) {}
