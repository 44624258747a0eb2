/**
 * {@code -o writeback}: the journal in front of the bucket. {@link StagedCommits} puts the frozen
 * blocks of a file there and commits them late, {@link StagedUploads} brings them to the bucket.
 * Works on a file's {@code WriteState} under its lock; the default write path does not know it.
 */
@NullMarked
package io.curvefs.client.writeback;

import org.jspecify.annotations.NullMarked;
