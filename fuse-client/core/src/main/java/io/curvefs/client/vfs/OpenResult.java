package io.curvefs.client.vfs;

/**
 * The result of an open.
 *
 * @param keepPages whether the pages that the kernel has cached are still valid
 * @param lengthChanged whether the kernel may have a stale length; see {@link
 *     FileRequests#finishOpen}
 */
public record OpenResult(long handle, boolean keepPages, boolean lengthChanged) {}
