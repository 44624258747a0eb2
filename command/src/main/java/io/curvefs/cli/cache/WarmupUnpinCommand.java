package io.curvefs.cli.cache;

import io.curvefs.client.mount.MountHandle;
import io.curvefs.client.mount.WarmupHandle;
import io.curvefs.client.text.ByteSize;
import io.curvefs.client.warmup.WarmupJobKind;
import io.curvefs.client.warmup.WarmupJobRequest;
import io.curvefs.client.warmup.WarmupJobStatus;
import io.curvefs.client.warmup.WarmupTarget;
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
    WarmupHandle mount = new WarmupHandle(MountHandle.containing(directory.toAbsolutePath()));
    WarmupJobRequest unpin =
        WarmupJobRequest.of(WarmupJobKind.UNPIN, directory.toString(), WarmupTarget.DISK);
    WarmupJobStatus job = WarmupProgress.await(mount, mount.request(unpin).begin(), true);
    BlockingWarmupJob.requireDone(job);
    System.out.println(ByteSize.text((double) job.bytesDone()) + " unpinned");
    return 0;
  }
}
