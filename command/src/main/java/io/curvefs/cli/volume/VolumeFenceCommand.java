package io.curvefs.cli.volume;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.volume.HeldSpaceReport;
import io.curvefs.admin.volume.VolumeProvisioner;
import io.curvefs.cli.support.FileSystemArgumentCommand;
import io.curvefs.client.file.volume.HeldSpaceClient;
import io.curvefs.client.file.volume.HostHold;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.text.ByteSize;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.FenceProgress;
import io.curvefs.proto.ListFsRequest;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Releases the space that is held for the unanswered writes of hosts. */
@Command(
    name = "fence",
    description = {
      "Declare that no earlier write of a host can reach the volumes any more, and release the"
          + " space that is held for it.",
      "This command stops no writes itself. First power the host off, or end whatever queues"
          + " its writes, such as curve-nbd and nebd-server, or a gateway. Otherwise a late write"
          + " can corrupt other files.",
      "Waits until the sessions of the host's lost mounts have expired and the space is"
          + " released. Exits with status 1 if that takes too long."
    })
final class VolumeFenceCommand extends FileSystemArgumentCommand {
  private static final Duration POLL_INTERVAL = Duration.ofMillis(500);
  private static final Duration NOTICE_DELAY = Duration.ofSeconds(5);

  @Parameters(
      index = "1..*",
      arity = "1..*",
      paramLabel = "HOST",
      description = "A host, as 'curvefs volume usage' names it.")
  private List<String> hosts;

  @Option(
      names = "--wait-max",
      paramLabel = "SECONDS",
      description = "Maximum time to wait until the fence is in force. Default: 180")
  private int waitSecondsMax = 180;

  @Override
  public Integer call() throws IOException {
    long begun = System.nanoTime();
    try (AdminClient client = connect()) {
      VolumeProvisioner.require(
          client.route(name, AdminClient.DEFAULT_TIMEOUT).getFileSystem(),
          "objects are never overwritten, so no host needs fencing");
      try (MetaClient meta = connect(name, "curvefs volume fence")) {
        HeldSpaceClient held = new HeldSpaceClient(meta);
        List<String> failures = new ArrayList<>();
        for (String host : hosts) {
          fence(host, client, held, begun).ifPresent(failures::add);
        }
        new HeldSpaceReport(held.list()).print();
        if (!failures.isEmpty()) {
          throw new IOException(String.join("; ", failures));
        }
      }
    }
    return 0;
  }

  /** Returns the error if the fence is not in force in time. */
  private Optional<String> fence(String host, AdminClient client, HeldSpaceClient held, long begun)
      throws IOException {
    List<HostHold> released = new ArrayList<>();
    boolean hasAnnounced = false;
    while (true) {
      // Asked first, so that the release includes every session that no longer lags.
      Optional<String> lag = lag(held.fenceProgress(host), runningSince(client, begun));
      List<HostHold> more = held.fence(host);
      released.addAll(more);
      if (lag.isEmpty() && more.isEmpty()) {
        System.out.println(summary(host, released));
        return Optional.empty();
      }
      Duration waited = Duration.ofNanos(System.nanoTime() - begun);
      if (waited.toSeconds() >= waitSecondsMax) {
        return Optional.of(
            "the fence of host %s is not in force after %d s, because %s: run this command again"
                .formatted(host, waitSecondsMax, lag.orElse("its space is still being released")));
      }
      if (!hasAnnounced && lag.isPresent() && waited.compareTo(NOTICE_DELAY) > 0) {
        hasAnnounced = true;
        System.err.printf("curvefs: waiting for host %s, because %s%n", host, lag.get());
      }
      client.scheduler().pause(POLL_INTERVAL);
    }
  }

  /** Returns the sessions with a heartbeat since a time. Their mounts end their own intents. */
  private Set<Integer> runningSince(AdminClient client, long begun) throws IOException {
    long millis = Duration.ofNanos(System.nanoTime() - begun).toMillis();
    return client
        .callCoordinator(
            CoordinateRequest.newBuilder().setListClients(ListFsRequest.newBuilder().setName(name)))
        .getClientsList()
        .stream()
        .filter(mount -> mount.getRoutingEpoch() != 0 && mount.getHeartbeatAgeMillis() < millis)
        .map(mount -> mount.getSession().getId())
        .collect(Collectors.toSet());
  }

  private static Optional<String> lag(Map<Integer, FenceProgress> groups, Set<Integer> running) {
    Optional<String> session =
        groups.values().stream()
            .flatMap(progress -> progress.getSessionsList().stream())
            .filter(id -> !running.contains(id))
            .findFirst()
            .map(id -> "its session " + Integer.toUnsignedString(id) + " has not expired yet");
    return session.or(
        () ->
            groups.entrySet().stream()
                .filter(group -> group.getValue().getUnreleased() > 0)
                .findFirst()
                .map(group -> "Raft group " + group.getKey() + " has not released the blocks yet"));
  }

  private static String summary(String host, List<HostHold> released) {
    return released.isEmpty()
        ? "no space is held for host " + host
        : "host %s is fenced: %s of held space is released"
            .formatted(
                released.get(0).host(),
                ByteSize.text(released.stream().mapToLong(HostHold::heldBytes).sum()));
  }
}
