package io.curvefs.bench;

import io.curvefs.client.cli.Json;
import io.curvefs.client.installation.Installation;
import io.curvefs.client.trial.TrialOptions;
import io.curvefs.client.trial.TrialReport;
import io.curvefs.client.trial.VolumeTrial;
import java.io.IOException;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** What {@code bench/volume} runs once it has installed and built. */
@Command(
    name = "volume-trial",
    hidden = true,
    description = {
      "Try a file system on a volume, in an installation of its own: three metaservers, two mounts, a",
      "sparse file. Round by round it is filled to the last block; then files are changed at random and",
      "moved by 'curvefs volume defrag', and half of all is deleted. Metaservers, mounts and defragmentations",
      "die meanwhile, most of them at a named step on the way of blocks. After each death every block must",
      "have one owner or none, and all files that are changed are compared with a model; those that fill the",
      "volume are when it is full. Exits with 1 when a block is lost or given twice, a byte is wrong, a",
      "full volume has free blocks, deleted ones stay on the disk beneath, or 'curvefs fsck' finds anything",
      "else. Takes some minutes. Ends and removes all it started."
    },
    mixinStandardHelpOptions = true)
final class VolumeTrialCommand implements Callable<Integer> {
  @Option(
      names = "--fill-rounds",
      paramLabel = "N",
      defaultValue = "2",
      description = "How often the volume is filled. Default: ${DEFAULT-VALUE}")
  private int fillRounds;

  @Option(
      names = "--kills",
      paramLabel = "N",
      defaultValue = "16",
      description = "Deaths of metaservers and mounts, at least. Default: ${DEFAULT-VALUE}")
  private int kills;

  @Option(
      names = "--seconds",
      paramLabel = "S",
      defaultValue = "60",
      description =
          "Of random changes, in all rounds, or as long as the kills take. Default: ${DEFAULT-VALUE}")
  private int seconds;

  @Option(
      names = "--minutes",
      paramLabel = "M",
      defaultValue = "1000000",
      description =
          "Begin no further round after that time; the report says how many there were. Default: no"
              + " limit")
  private int minutes;

  @Option(
      names = "--volume-mib",
      paramLabel = "N",
      defaultValue = "1024",
      description = "Of the volume. Default: ${DEFAULT-VALUE}")
  private int volumeMib;

  @Option(
      names = "--sparse-gib",
      paramLabel = "N",
      defaultValue = "100",
      description =
          "Length of the file that is truncated, of which 2 MiB of each GiB are written. Default:"
              + " ${DEFAULT-VALUE}")
  private int sparseGib;

  @Option(
      names = "--seed",
      paramLabel = "N",
      description = "Of everything that is random. Default: another one each time")
  private @Nullable Long seed;

  @Mixin private MeasuringPlace place;

  @Option(names = "--json", description = "Print JSON.")
  private boolean json;

  @Override
  public Integer call() throws IOException {
    TrialReport report;
    TrialOptions options = options();
    try (Installation installation = place.open("volume-trial", VolumeTrial.COMMAND_MAX)) {
      report = new VolumeTrial(options, installation).run();
    }
    if (json) {
      Json.print(report.values());
    } else {
      System.out.print(report.text());
    }
    return report.anythingWrong() ? 1 : 0;
  }

  private TrialOptions options() {
    return new TrialOptions(
        volumeMib,
        fillRounds,
        kills,
        seconds,
        minutes,
        sparseGib,
        seed != null ? seed : System.currentTimeMillis());
  }
}
