package io.curvefs.client.cli;

import picocli.CommandLine.Command;

/** The {@code curvefs} command. */
@Command(
    name = "curvefs",
    description = "A distributed POSIX file system for AI training.",
    synopsisSubcommandLabel = "COMMAND",
    subcommands = {
      QuickstartCommand.class,
      StopCommand.class,
      MetaServerCommand.class,
      S3Command.class,
      FsCommand.class,
      VolumeCommand.class,
      TrashCommand.class,
      QuotaCommand.class,
      CloneCommand.class,
      InfoCommand.class,
      SummaryCommand.class,
      FsckCommand.class,
      GcCommand.class,
      CompactCommand.class,
      DumpCommand.class,
      LoadCommand.class,
      ClusterCommand.class,
      ClientsCommand.class,
      BalanceCommand.class,
      BackupCommand.class,
      RestoreCommand.class,
      CacheClusterCommand.class,
      MountCommand.class,
      UmountCommand.class,
      CsiCommand.class,
      StatsCommand.class,
      ProfileCommand.class,
      WarmupCommand.class,
      BenchCommand.class
    })
public final class Curvefs {
  private static final SubcommandRunner ALL = new SubcommandRunner(Curvefs.class);

  private Curvefs() {}

  public static void main(String[] args) {
    ALL.runAndExit(args);
  }

  /** Runs a command line, as {@link SubcommandRunner#run} does. */
  public static int run(String... args) {
    return ALL.run(args);
  }
}
