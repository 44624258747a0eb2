/**
 * What the kernel has cached of regular files, and the rules that keep it valid. Start at {@link
 * io.curvefs.client.pagecache.PageCache}. Independent of the VFS and FUSE.
 */
@NullMarked
package io.curvefs.client.pagecache;

import org.jspecify.annotations.NullMarked;
