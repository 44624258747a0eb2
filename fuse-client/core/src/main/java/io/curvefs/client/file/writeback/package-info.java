/**
 * {@code -o writeback}: a local journal in front of the bucket. {@link JournaledBlockUploader}
 * appends a file's sealed blocks to it and commits them later; {@link JournalUploadQueue} uploads
 * them to the bucket. Both report to the file's {@code UncommittedFileWrites}. The default write
 * path does not depend on this package.
 */
@NullMarked
package io.curvefs.client.file.writeback;

import org.jspecify.annotations.NullMarked;
