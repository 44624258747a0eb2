package io.curvefs.cli.writeback;

import io.curvefs.proto.ChooseWriteback;
import io.curvefs.proto.TreeRequest;
import java.io.IOException;
import java.util.Objects;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

/** Changes the write-back setting of a directory. */
abstract class WritebackChoiceCommand implements Callable<Integer> {
  private static final String SCOPE =
      "Only the directory's owner or root can change the setting. It holds on all hosts for files"
          + " that are opened from now on, unless a subdirectory has its own. Copies do not get it.";

  private final boolean enabled;

  @Parameters(paramLabel = "DIR", description = "Directory in a mount.")
  private String directory;

  private WritebackChoiceCommand(boolean enabled) {
    this.enabled = enabled;
  }

  @Override
  public Integer call() throws IOException {
    WritebackJob job = new WritebackJob(directory);
    job.run(
        TreeRequest.newBuilder()
            .setChooseWriteback(ChooseWriteback.newBuilder().setEnabled(enabled)),
        file -> {});
    System.out.println(job.describe(Objects.requireNonNull(job.setting())));
    return 0;
  }

  @Command(
      name = "enable",
      description = {
        "Use write-back for a directory and everything below it.",
        "On mounts with -o allow_writeback, close and fsync then return once the data is in the"
            + " host's journal. If that host is lost before the upload, so is the data.",
        SCOPE
      },
      footerHeading = "%nExample:%n",
      footer = "  curvefs writeback enable /mnt/train/run1/checkpoints")
  static final class Enable extends WritebackChoiceCommand {
    Enable() {
      super(true);
    }
  }

  @Command(
      name = "disable",
      description = {
        "Stop using write-back for a directory and everything below it.",
        "Uploads continue: see 'curvefs writeback wait'. Mounts with -o writeback ignore the setting.",
        SCOPE
      })
  static final class Disable extends WritebackChoiceCommand {
    Disable() {
      super(false);
    }
  }
}
