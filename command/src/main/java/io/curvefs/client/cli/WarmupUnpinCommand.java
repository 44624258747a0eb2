package io.curvefs.client.cli;

import io.curvefs.client.mount.MountHandle;
import io.curvefs.client.mount.WarmupHandle;
import io.curvefs.client.text.ByteSize;
import io.curvefs.client.warmup.JobKind;
import io.curvefs.client.warmup.JobRequest;
import io.curvefs.client.warmup.JobStatus;
import io.curvefs.client.warmup.Storage;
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
    JobRequest unpin = JobRequest.of(JobKind.UNPIN, directory.toString(), Storage.DISK);
    JobStatus job = WarmupProgress.await(mount, mount.request(unpin).begin(), true);
    WarmupLook.requireDone(job);
    System.out.println(ByteSize.text((double) job.bytesDone()) + " unpinned");
    return 0;
  }
}
