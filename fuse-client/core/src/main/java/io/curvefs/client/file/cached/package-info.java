/**
 * Reads files through the block cache, with read-ahead. Does no I/O on a bucket or a volume, and
 * knows no uncommitted data.
 */
@NullMarked
package io.curvefs.client.file.cached;

import org.jspecify.annotations.NullMarked;
