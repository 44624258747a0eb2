package io.curvefs.client.cli;

import io.curvefs.cli.backup.BackupCommand;
import io.curvefs.cli.bench.BenchCommand;
import io.curvefs.cli.cache.CacheClusterCommand;
import io.curvefs.cli.cache.JobCommand;
import io.curvefs.cli.cache.WarmupCommand;
import io.curvefs.cli.check.CompactCommand;
import io.curvefs.cli.check.FsckCommand;
import io.curvefs.cli.check.GcCommand;
import io.curvefs.cli.clone.CloneCommand;
import io.curvefs.cli.cluster.BalanceCommand;
import io.curvefs.cli.cluster.ClientsCommand;
import io.curvefs.cli.cluster.ClusterCommand;
import io.curvefs.cli.cluster.StatusCommand;
import io.curvefs.cli.cluster.TopCommand;
import io.curvefs.cli.copy.CopyCommand;
import io.curvefs.cli.csi.CsiCommand;
import io.curvefs.cli.doctor.DoctorCommand;
import io.curvefs.cli.dump.DumpCommand;
import io.curvefs.cli.dump.LoadDumpCommand;
import io.curvefs.cli.dump.RecoverCommand;
import io.curvefs.cli.dump.RestoreCommand;
import io.curvefs.cli.export.ExportCommand;
import io.curvefs.cli.fs.FsCommand;
import io.curvefs.cli.fs.SiteCommand;
import io.curvefs.cli.importing.ImportCommand;
import io.curvefs.cli.inspect.InfoCommand;
import io.curvefs.cli.inspect.TreeSizeSummaryCommand;
import io.curvefs.cli.mount.MountCommand;
import io.curvefs.cli.mount.UmountCommand;
import io.curvefs.cli.mount.UpgradeCommand;
import io.curvefs.cli.profile.ProfileCommand;
import io.curvefs.cli.quickstart.QuickstartCommand;
import io.curvefs.cli.quickstart.QuickstartStopCommand;
import io.curvefs.cli.quota.QuotaCommand;
import io.curvefs.cli.server.EmbeddedS3ServerCommand;
import io.curvefs.cli.server.MetaServerCommand;
import io.curvefs.cli.snapshot.SnapshotCommand;
import io.curvefs.cli.source.SourceCommand;
import io.curvefs.cli.stats.StatsCommand;
import io.curvefs.cli.support.DeferredLogging;
import io.curvefs.cli.support.SubcommandRunner;
import io.curvefs.cli.trash.TrashCommand;
import io.curvefs.cli.tree.RemoveCommand;
import io.curvefs.cli.volume.VolumeCommand;
import io.curvefs.cli.writeback.WritebackCommand;
import io.curvefs.runtime.io.HomeDirectory;
import picocli.CommandLine.Command;

/** The {@code curvefs} command. */
@Command(
    name = "curvefs",
    description = "A distributed POSIX file system for AI training.",
    synopsisSubcommandLabel = "COMMAND",
    subcommands = {
      QuickstartCommand.class,
      QuickstartStopCommand.class,
      MetaServerCommand.class,
      EmbeddedS3ServerCommand.class,
      FsCommand.class,
      VolumeCommand.class,
      TrashCommand.class,
      WritebackCommand.class,
      QuotaCommand.class,
      SourceCommand.class,
      ImportCommand.class,
      CopyCommand.class,
      CloneCommand.class,
      SnapshotCommand.class,
      RemoveCommand.class,
      InfoCommand.class,
      TreeSizeSummaryCommand.class,
      FsckCommand.class,
      GcCommand.class,
      CompactCommand.class,
      DumpCommand.class,
      LoadDumpCommand.class,
      ExportCommand.class,
      StatusCommand.class,
      ClusterCommand.class,
      ClientsCommand.class,
      TopCommand.class,
      BalanceCommand.class,
      BackupCommand.class,
      RestoreCommand.class,
      RecoverCommand.class,
      CacheClusterCommand.class,
      SiteCommand.class,
      MountCommand.class,
      UmountCommand.class,
      UpgradeCommand.class,
      JobCommand.class,
      CsiCommand.class,
      DoctorCommand.class,
      StatsCommand.class,
      ProfileCommand.class,
      WarmupCommand.class,
      BenchCommand.class
    })
public final class Curvefs {
  private static final SubcommandRunner ALL = new SubcommandRunner(Curvefs.class);

  private Curvefs() {}

  public static void main(String[] args) {
    HomeDirectory.select(System.getenv());
    if (args.length == 0 || !args[0].equals("metaserver")) {
      DeferredLogging.selectByDefault();
    }
    ALL.runAndExit(args);
  }

  /** Runs a command line, as {@link SubcommandRunner#run} does. */
  public static int run(String... args) {
    return ALL.run(args);
  }
}
