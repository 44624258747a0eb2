/**
 * The FUSE front end, which binds the inode-based (low-level) API of libfuse 2 through jnr-ffi. It
 * takes only struct layouts from jnr-fuse. No other package depends on libfuse.
 */
@NullMarked
package io.curvefs.client.fuse.jnr;

import org.jspecify.annotations.NullMarked;
