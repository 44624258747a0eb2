/**
 * Prefetches small files when their siblings in a directory are read in listing order. Works only
 * with inode numbers and their order, not with names, blocks or handles.
 */
@NullMarked
package io.curvefs.client.file.prefetch;

import org.jspecify.annotations.NullMarked;
