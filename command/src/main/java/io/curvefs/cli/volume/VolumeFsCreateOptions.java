package io.curvefs.cli.volume;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.volume.VolumeProvisioner;
import io.curvefs.proto.CreateFsRequest;
import java.io.IOException;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** The options of {@code curvefs fs create} for a file system on volumes. */
public final class VolumeFsCreateOptions {
  @Option(
      names = "--volume",
      required = true,
      split = ",",
      paramLabel = "URI",
      description = VolumeCommand.URI_HELP)
  List<String> uris;

  @Option(
      names = "--poolset",
      paramLabel = "NAME",
      defaultValue = VolumeProvisioner.DEFAULT_POOL_SET,
      description = "Pool set (storage class) of these volumes. Default: ${DEFAULT-VALUE}")
  String poolSet;

  @Option(
      names = "--quarantine",
      paramLabel = "SECONDS",
      description = {
        "How long freed space is quarantined before reuse. I/O fails if a volume is unresponsive"
            + " for a quarter of this period.",
        "Default: 180; 60 if all volumes are plain files."
      })
  @Nullable Integer quarantineSeconds;

  @Option(
      names = "--force",
      description = "Format devices even if they appear to contain data; that data is lost.")
  boolean force;

  public String create(AdminClient client, CreateFsRequest.Builder request) throws IOException {
    return VolumeProvisioner.create(
        client, request, IscsiPassword.addTo(uris), poolSet, quarantineSeconds, force);
  }
}
