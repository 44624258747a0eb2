/**
 * Bytes of open files. Writes go by {@link FileWriter} to a {@link BlockPlace}: the bucket ({@link
 * FileCommits}), or what stands in front of it (package {@code writeback}). Reads go by {@link
 * FileReader}. Knows inodes and extents, no names.
 */
@NullMarked
package io.curvefs.client.data;

import org.jspecify.annotations.NullMarked;
