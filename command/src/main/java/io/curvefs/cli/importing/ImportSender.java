package io.curvefs.cli.importing;

import io.curvefs.client.control.TreeJobHandle;
import io.curvefs.client.tree.importing.ImportListing;
import java.io.IOException;

/** Streams the command's own listing to an import job. */
final class ImportSender {
  private ImportSender() {}

  /** Sends on a daemon thread, which does not keep the command alive if the job fails. */
  static void start(ImportListing listing, TreeJobHandle job) {
    Thread thread = new Thread(() -> send(listing, job), "import-sender");
    thread.setDaemon(true);
    thread.start();
  }

  private static void send(ImportListing listing, TreeJobHandle job) {
    try {
      for (byte[] page = listing.poll(); page == null || page.length > 0; page = listing.poll()) {
        if (page != null) {
          job.send(page, 0, page.length);
        }
      }
      if (!listing.isListed()) {
        job.endInput();
      }
    } catch (IOException | RuntimeException | Error e) {
      listing.abort(e);
      job.cancel(); // usually it has already ended, and its status says why
    }
  }
}
