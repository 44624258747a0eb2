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

/** Ends pins that no path leads to any more, and all others. */
@Command(
    name = "unpin",
    description = {
      "End all pins in a mount's disk cache, also of files that were removed or have changed.",
      "What was pinned stays until room is needed, and is evicted first then."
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
    System.out.println(ByteSize.text((double) job.bytesDone()) + " were pinned, and are no more");
    return 0;
  }
}
