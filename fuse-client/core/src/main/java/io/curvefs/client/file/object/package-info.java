/**
 * The data path for files stored as objects. It works with inodes and extents, not with names.
 *
 * <p>Writes go through {@link ObjectFileWriter} to a {@link BlockSink}, which is either the bucket
 * ({@link BlockUploader}) or a stage in front of it (package {@code writeback}). Reads go through
 * {@link ObjectFileReader}.
 *
 * <p>Written data passes through three stages. It is <i>dirty</i> while it is in a buffer that
 * later writes can change. The buffer is then <i>sealed</i> into an immutable block of up to 4 MiB,
 * which is <i>pending</i> until it is <i>committed</i>. A commit is the request that adds the
 * block's extents to the file's metadata, and so makes the data visible to other mounts.
 *
 * <p>A block is <i>write-through</i> if it is in no write-back journal, so that only its commit
 * makes it durable. It is <i>journaled</i> if a local journal stores it until its commit. It is
 * <i>inline</i> if its data is sent in the commit instead of being uploaded by the mount.
 *
 * <p>A <i>pending mark</i>, or mark, is an entry in the inode that makes other mounts wait for
 * journaled blocks. A <i>watermark</i>, also in the inode, is the sequence number up to which one
 * journal's blocks of the file are committed or obsolete. Data is <i>acknowledged</i> once it is
 * committed or covered by a mark, as it is when close or fsync returns. Unacknowledged data is
 * <i>late</i> once the programs that wrote it are dead; see {@link
 * io.curvefs.client.file.FileWriters}.
 */
@NullMarked
package io.curvefs.client.file.object;

import org.jspecify.annotations.NullMarked;
