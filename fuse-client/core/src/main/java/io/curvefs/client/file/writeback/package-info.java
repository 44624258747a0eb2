/**
 * Implements {@code -o writeback}, with which close and fsync return once the data is in a journal
 * on a local disk, instead of waiting for the bucket. The default write path does not depend on
 * this package.
 *
 * <p>{@link JournaledBlockUploader} appends a file's sealed blocks to the journal and commits them
 * later. {@link JournalUploadQueue} uploads them to the bucket. Both report to the file's {@code
 * UncommittedFileWrites}. The description of package {@code file.object} defines pending marks,
 * watermarks and late data.
 */
@NullMarked
package io.curvefs.client.file.writeback;

import org.jspecify.annotations.NullMarked;
