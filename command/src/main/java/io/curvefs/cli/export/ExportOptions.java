package io.curvefs.cli.export;

import io.curvefs.cli.support.JobOptions;

/**
 * The choices of one export.
 *
 * @param delete whether to delete the objects that have no file
 * @param dryRun whether only to list what would be uploaded and deleted
 * @param overwrite whether to upload unchanged files too
 * @param followLinks whether to export what symbolic links point to
 * @param threads the maximum number of files, and of parts, in flight
 */
record ExportOptions(
    boolean delete, boolean dryRun, boolean overwrite, boolean followLinks, int threads) {

  ExportOptions {
    JobOptions.requireThreads(threads);
  }
}
