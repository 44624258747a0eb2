/**
 * The data path for files stored as objects. Writes go through {@link ObjectFileWriter} to a {@link
 * BlockSink}: the bucket ({@link BlockUploader}) or a stage in front of it (package {@code
 * writeback}). Reads go through {@link ObjectFileReader}. Works with inodes and extents, not with
 * names.
 */
@NullMarked
package io.curvefs.client.file.object;

import org.jspecify.annotations.NullMarked;
