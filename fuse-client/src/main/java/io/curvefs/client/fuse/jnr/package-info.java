/**
 * The FUSE front end, built on jnr-fuse and the inode-based (low-level) API of libfuse 2. No other
 * package depends on libfuse.
 */
@NullMarked
package io.curvefs.client.fuse.jnr;

import org.jspecify.annotations.NullMarked;
