package io.curvefs.client.pagecache;

/** The reads and writes of a direct handle bypass the page cache. */
public record OpenReply(boolean keepPages, boolean isDirect) {}
