/**
 * The data path for files stored as objects. Writes go through {@link FileWriter} to a {@link
 * BlockPlace}: the bucket ({@link FileCommits}) or a stage in front of it (package {@code
 * writeback}). Reads go through {@link FileReader}. Works with inodes and extents, not with names.
 */
@NullMarked
package io.curvefs.client.data;

import org.jspecify.annotations.NullMarked;
