package io.curvefs.cli.cache;

import io.curvefs.client.control.MountControlClient;
import io.curvefs.client.control.WarmupControlClient;
import io.curvefs.client.control.warmup.WarmupJobKind;
import io.curvefs.client.control.warmup.WarmupJobRequest;
import io.curvefs.client.control.warmup.WarmupJobStatus;
import io.curvefs.client.control.warmup.WarmupTierSelection;
import io.curvefs.client.text.ByteSize;
import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

/** Removes all pins, including those of files that no longer have a path. */
@Command(
    name = "unpin",
    description = {
      "Remove all pins from a mount's disk cache, including those of deleted or"
          + " changed files.",
      "Unpinned data stays cached until space is needed, and is then evicted first."
    })
final class WarmupUnpinCommand implements Callable<Integer> {
  @Parameters(index = "0", paramLabel = "DIR", description = "Any path in the mount.")
  private Path directory;

  @Override
  public Integer call() throws IOException, InterruptedException {
    WarmupControlClient mount =
        new WarmupControlClient(MountControlClient.containing(directory.toAbsolutePath()));
    WarmupJobRequest unpin =
        WarmupJobRequest.of(WarmupJobKind.UNPIN, directory.toString(), WarmupTierSelection.DISK);
    int id;
    try (WarmupControlClient.JobSubmission submission = mount.request(unpin)) {
      id = submission.begin();
    }
    WarmupJobStatus job = WarmupProgressDisplay.awaitDone(mount, id).job();
    System.out.println(ByteSize.text(job.bytesDone()) + " unpinned");
    return 0;
  }
}
