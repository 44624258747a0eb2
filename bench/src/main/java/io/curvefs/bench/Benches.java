package io.curvefs.bench;

import io.curvefs.client.cli.Subcommands;
import picocli.CommandLine.Command;

/**
 * Entry point that {@code bench/epochs} and {@code bench/volume} start through {@code bin/curvefs}.
 */
@Command(
    name = "curvefs",
    mixinStandardHelpOptions = true,
    subcommands = {EpochsCommand.class, VolumeTrialCommand.class})
public final class Benches {
  private Benches() {}

  public static void main(String[] args) {
    new Subcommands(Benches.class).runAndExit(args);
  }
}
