package io.curvefs.e2e.volume.crash;

import io.curvefs.admin.support.JsonOutput;
import io.curvefs.cli.support.SubcommandRunner;
import java.io.IOException;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/**
 * Runs the crash test in a process of its own, because its model of the files needs a large heap.
 */
@Command(
    name = "bench/volume",
    description = {
      "Crash-test a file system on a volume, on a temporary cluster: three metaservers, two mounts and a",
      "sparse file. Each round fills the volume to the last block, changes files at random, moves them with",
      "'curvefs volume defrag' and deletes half of the data. Meanwhile metaservers, mounts and defragmentations",
      "are killed, mostly at named crash points in the life cycle of a block. After each kill every block must",
      "have at most one owner, and all changed files are compared with a model; the files that fill the volume",
      "are compared when it is full. Exits with 1 if a block is leaked or allocated twice, a byte is wrong, a",
      "full volume has free blocks, deleted blocks stay in the backing file, or 'curvefs fsck' finds any other",
      "problem. Takes a few minutes. Stops and removes everything that it started."
    },
    mixinStandardHelpOptions = true)
public final class CrashTestCommand implements Callable<Integer> {
  @Option(
      names = "--fill-rounds",
      paramLabel = "N",
      defaultValue = "2",
      description = "Number of times the volume is filled. Default: ${DEFAULT-VALUE}")
  private int fillRounds;

  @Option(
      names = "--turnovers",
      paramLabel = "N",
      description =
          "Instead of the rounds, replace the data of a nearly full volume N times, and count its extents.")
  private int turnovers;

  @Option(
      names = "--kills",
      paramLabel = "N",
      defaultValue = "16",
      description = "Minimum number of kills of metaservers and mounts. Default: ${DEFAULT-VALUE}")
  private int kills;

  @Option(
      names = "--seconds",
      paramLabel = "S",
      defaultValue = "60",
      description =
          "Total duration of random changes over all rounds; longer if the kills need it. Default: ${DEFAULT-VALUE}")
  private int seconds;

  @Option(
      names = "--minutes",
      paramLabel = "M",
      defaultValue = "1000000",
      description =
          "Start no further round after this time; the report shows how many ran. Default: no limit")
  private int minutes;

  @Option(
      names = "--volume-mib",
      paramLabel = "N",
      defaultValue = "1024",
      description = "Size of the volume. Default: ${DEFAULT-VALUE}")
  private int volumeMib;

  @Option(
      names = "--sparse-gib",
      paramLabel = "N",
      defaultValue = "100",
      description =
          "Length of the sparse file that is truncated; 2 MiB of each GiB are written. Default: ${DEFAULT-VALUE}")
  private int sparseGib;

  @Option(
      names = "--seed",
      paramLabel = "N",
      description = "Random seed. Default: a new one for each run")
  private @Nullable Long seed;

  @Mixin private WorkDirectoryOptions workDirectory;

  @Option(names = "--json", description = "Print JSON.")
  private boolean json;

  public static void main(String[] args) {
    new SubcommandRunner(CrashTestCommand.class).runAndExit(args);
  }

  @Override
  public Integer call() throws IOException {
    CrashTestReport report;
    CrashTestOptions options = options();
    try (LocalInstallation installation =
        workDirectory.open("volume-trial", CrashTestRun.COMMAND_TIMEOUT)) {
      report = new CrashTestRun(options, installation).run();
    }
    if (json) {
      JsonOutput.print(report.values());
    } else {
      System.out.print(report.text());
    }
    return report.hasErrors() ? 1 : 0;
  }

  private CrashTestOptions options() {
    return new CrashTestOptions(
        volumeMib,
        fillRounds,
        turnovers,
        kills,
        seconds,
        minutes,
        sparseGib,
        seed != null ? seed : System.currentTimeMillis());
  }
}
