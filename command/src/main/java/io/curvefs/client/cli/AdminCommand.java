package io.curvefs.client.cli;

import io.curvefs.client.meta.MetaClient;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.mount.KnownClusters;
import io.curvefs.error.RefusedException;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.Session;
import io.curvefs.rpc.HostPort;
import io.curvefs.time.WallClock;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.io.IOException;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.Callable;
import picocli.CommandLine.Option;

/** A command that asks the metaservers. */
abstract class AdminCommand implements Callable<Integer> {
  @Option(
      names = "--meta",
      paramLabel = "HOST:PORT,...",
      defaultValue = "${env:CURVEFS_META:-127.0.0.1:6700}",
      description = "Metaservers. Default: $CURVEFS_META, else 127.0.0.1:6700")
  private String addresses;

  List<HostPort> metaservers() {
    return Arrays.stream(addresses.split(",", -1)).map(HostPort::parse).toList();
  }

  AdminClient connect() {
    return new AdminClient(metaservers());
  }

  /** As {@link AdminClient#ask}, over a connection of its own. */
  CoordinateReply askOnce(CoordinateRequest.Builder request, Duration bound) throws IOException {
    try (AdminClient client = connect()) {
      return client.ask(request, bound);
    }
  }

  /**
   * A session of its own, like a mount without FUSE.
   *
   * @param command as it is shown among the mounts
   */
  MetaClient connect(String fileSystem, String command) throws IOException {
    try {
      return MetaClient.connect(
          metaservers(),
          fileSystem,
          Session.newBuilder()
              .setHost(hostName())
              .setMountPoint(command)
              .setPid(ProcessHandle.current().pid())
              .build(),
          MetaOptions.DEFAULTS,
          FsCommand.SHORT,
          WallClock.SYSTEM,
          new SimpleMeterRegistry());
    } catch (RefusedException e) {
      throw KnownClusters.ofThisUser().explain(e, metaservers());
    }
  }

  private static String hostName() {
    try {
      return InetAddress.getLocalHost().getHostName();
    } catch (UnknownHostException e) {
      return "unknown";
    }
  }
}
