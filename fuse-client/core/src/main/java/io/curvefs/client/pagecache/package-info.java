/**
 * Tracks the pages and lengths that the kernel has cached of regular files, and keeps them valid
 * when files change. Start reading at {@link io.curvefs.client.pagecache.PageCache}. This package
 * is independent of the VFS and of FUSE.
 *
 * <p>The <i>kernel's length</i> of a file is the size that the kernel has cached, which can differ
 * from the actual length. The <i>padding</i> is the zeros with which the kernel fills the last page
 * after that length. A <i>reply</i> answers a request of the kernel, whereas the mount sends a
 * <i>notification</i> on its own initiative. A <i>drop</i> is a notification that removes a file's
 * pages. A <i>direct</i> handle is one whose reads and writes bypass the page cache.
 */
@NullMarked
package io.curvefs.client.pagecache;

import org.jspecify.annotations.NullMarked;
