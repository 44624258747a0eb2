/**
 * The interfaces of the block cache: the one offered to readers ({@link
 * io.curvefs.cache.BlockCache}) and the one required from the object store ({@link
 * io.curvefs.cache.CacheMissBlockLoader}). Independent of tier implementations, files, inodes and
 * S3.
 */
@NullMarked
package io.curvefs.cache;

import org.jspecify.annotations.NullMarked;
