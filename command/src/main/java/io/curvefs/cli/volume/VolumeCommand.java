package io.curvefs.cli.volume;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.admin.volume.PoolSetUsage;
import io.curvefs.admin.volume.VolumeProvisioner;
import io.curvefs.cli.support.FileSystemArgumentCommand;
import io.curvefs.cli.support.FileSystemStatusReport;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.Volume;
import io.curvefs.proto.VolumeStorage;
import java.io.IOException;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Parent of the commands that manage a file system's volumes. */
@Command(
    name = "volume",
    description = "Manage a file system's block volumes.",
    synopsisSubcommandLabel = "COMMAND",
    subcommands = {
      VolumeCommand.ListVolumes.class,
      VolumeCommand.AddVolumes.class,
      VolumeCommand.ExpandVolumes.class,
      VolumeCommand.SetVolumeUri.class,
      VolumeUsageCommand.class,
      VolumeFenceCommand.class,
      VolumeDefragCommand.class
    })
public final class VolumeCommand {
  /**
   * Help text for the URIs that {@code BlockDeviceFactory} can open, escaped as a format string.
   */
  static final String URI_HELP =
      "Volume URIs that every host can open: file:///path, block:///dev/name,"
          + " nbd://host[:port]/export, nbd+unix:///export?socket=/path,"
          + " iscsi://[user%%password@]host[:port]/target/lun. Prefer $"
          + IscsiPassword.VARIABLE
          + " for the password: other users can see the command line. Append '?nodiscard' to"
          + " disable discard (TRIM)";

  private VolumeCommand() {}

  @Command(name = "list", description = "List the volumes of a file system.")
  static final class ListVolumes extends FileSystemArgumentCommand {
    @Option(names = "--json", description = "Print JSON.")
    private boolean json;

    @Override
    public Integer call() throws IOException {
      FileSystem fileSystem =
          FileSystemStatusReport.fetch(this, name, AdminClient.DEFAULT_TIMEOUT)
              .get(0)
              .getFileSystem();
      VolumeStorage storage =
          VolumeProvisioner.require(fileSystem, VolumeProvisioner.BUCKET_HINT).getVolumeStorage();
      if (json) {
        JsonOutput.print(storage.getVolumesList().stream().map(ListVolumes::describe).toList());
        return 0;
      }
      System.out.printf("%6s  %-16s %12s  %s%n", "NUMBER", "POOL SET", "SIZE", "URI");
      for (Volume volume : storage.getVolumesList()) {
        System.out.printf(
            "%6d  %-16s %12s  %s%n",
            volume.getNumber(),
            volume.getPoolSet(),
            PoolSetUsage.text(volume.getBlocks()),
            volume.getUri());
      }
      return 0;
    }

    private static JsonObject describe(Volume volume) {
      return new JsonObject()
          .with("number", volume.getNumber())
          .with("uri", volume.getUri())
          .with("uuid", volume.getUuid())
          .with("pool_set", volume.getPoolSet())
          .with("bytes", PoolSetUsage.bytes(volume.getBlocks()));
    }
  }

  @Command(
      name = "add",
      description = {
        "Format volumes and add them to a file system. Mounts use them at once."
            + " Every host should reach them: a mount that cannot puts new data on the other"
            + " volumes of the pool set, and gets EIO for the data that is stored there.",
        "A volume cannot be removed again, except by deleting the file system."
      })
  static final class AddVolumes extends FileSystemArgumentCommand {
    @Parameters(index = "1", paramLabel = "URI[,URI...]", split = ",", description = URI_HELP)
    private List<String> uris;

    @Option(
        names = "--poolset",
        paramLabel = "NAME",
        description =
            "Pool set (storage class) of these volumes. Default: the file system's pool set")
    private @Nullable String poolSet;

    @Option(
        names = "--force",
        description = "Format devices even if they appear to contain data; that data is lost.")
    private boolean force;

    @Override
    public Integer call() throws IOException {
      try (AdminClient client = connect()) {
        System.out.println(
            VolumeProvisioner.add(client, name, IscsiPassword.addTo(uris), poolSet, force));
      }
      return 0;
    }
  }

  @Command(
      name = "expand",
      description = {
        "Grow volumes to the size of their enlarged devices. Enlarge the device first"
            + " and make sure that every host sees the new size (for 'block:' over iSCSI:"
            + " 'iscsiadm -m session --rescan').",
        "Mounts use the new space at once; data written past the end that a host"
            + " sees is lost, with EIO."
      })
  static final class ExpandVolumes extends FileSystemArgumentCommand {
    @Parameters(
        index = "1",
        arity = "0..1",
        paramLabel = "NUMBER|URI",
        description = "Volume to expand. Default: all volumes of the file system")
    private @Nullable String which;

    @Override
    public Integer call() throws IOException {
      try (AdminClient client = connect()) {
        return VolumeProvisioner.expand(client, name, which) ? 0 : 1;
      }
    }
  }

  @Command(
      name = "set",
      description = {
        "Change a volume's URI after its server's address or password has changed.",
        "No data is copied; the volume must already be at the new URI."
      })
  static final class SetVolumeUri extends FileSystemArgumentCommand {
    @Parameters(
        index = "1",
        paramLabel = "NUMBER",
        description = "Volume number; see 'curvefs volume list'.")
    private String which;

    @Option(
        names = "--uri",
        required = true,
        paramLabel = "URI",
        description = "The new URI. An iSCSI password can be in $" + IscsiPassword.VARIABLE + ".")
    private String uri;

    @Override
    public Integer call() throws IOException {
      try (AdminClient client = connect()) {
        System.out.println(VolumeProvisioner.move(client, name, which, IscsiPassword.addTo(uri)));
      }
      return 0;
    }
  }
}
