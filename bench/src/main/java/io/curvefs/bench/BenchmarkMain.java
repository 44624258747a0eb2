package io.curvefs.bench;

import io.curvefs.cli.support.SubcommandRunner;
import picocli.CommandLine.Command;

/**
 * Entry point that {@code bench/epochs} and {@code bench/volume} start through {@code bin/curvefs}.
 */
@Command(
    name = "curvefs",
    mixinStandardHelpOptions = true,
    subcommands = {EpochsBenchmarkCommand.class, VolumeCrashTestCommand.class})
public final class BenchmarkMain {
  private BenchmarkMain() {}

  public static void main(String[] args) {
    new SubcommandRunner(BenchmarkMain.class).runAndExit(args);
  }
}
