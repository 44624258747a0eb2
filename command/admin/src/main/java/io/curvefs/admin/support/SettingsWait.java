package io.curvefs.admin.support;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.cli.terminal.ProgressLine;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.ConfirmSettingsRequest;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.UnconfirmedHosts;
import io.curvefs.runtime.flow.ExponentialBackoff;
import io.curvefs.runtime.rpc.Deadline;
import java.io.IOException;
import java.time.Duration;
import java.util.function.Consumer;

/**
 * Waits until the settings that a command has stored are in force, or warns who has not confirmed
 * them. It then tells the client instead of throwing, because the change is stored: the command
 * must finish its remaining steps before it fails.
 */
public record SettingsWait(AdminClient client, Consumer<String> warn) {
  /** How long the hosts that send heartbeats may take. */
  private static final Duration WAIT_MAX = Duration.ofSeconds(30);

  /** How long the other hosts may take. */
  private static final Duration WAIT_MIN = Duration.ofSeconds(1);

  private static final ExponentialBackoff PAUSE_MILLIS = new ExponentialBackoff(5, 200);

  /** Creates a wait that warns on standard error. */
  public SettingsWait(AdminClient client) {
    this(client, warning -> System.err.println("curvefs: warning: " + warning));
  }

  /**
   * Waits for a setting that only the metaservers use.
   *
   * @return whether all have confirmed it
   */
  @CanIgnoreReturnValue
  public boolean forServers(String fileSystem) throws IOException {
    return require(await(fileSystem, false));
  }

  /**
   * Waits for the metaservers and then for the mounts, which thus meet no outdated server.
   *
   * @param fileSystem empty for the mounts of all file systems
   * @return whether all have confirmed the setting
   */
  @CanIgnoreReturnValue
  public boolean forServersAndMounts(String fileSystem) throws IOException {
    boolean servers = forServers(fileSystem);
    return require(await(fileSystem, true)) && servers;
  }

  /** Waits for a setting that only the mounts of a file system use. */
  public void forMounts(String fileSystem) throws IOException {
    require(await(fileSystem, true));
  }

  /**
   * Waits until tokens are refused. The metaservers enforce that, so a mount that does not confirm,
   * as one with such a token cannot, is only named.
   */
  public void forRevocation() throws IOException {
    forServers("");
    await("", true);
  }

  @CanIgnoreReturnValue
  private boolean require(boolean isConfirmed) {
    if (!isConfirmed) {
      client.reportUnconfirmedChange();
    }
    return isConfirmed;
  }

  @CanIgnoreReturnValue
  private boolean await(String fileSystem, boolean mounts) throws IOException {
    try {
      return awaitRound(
          ConfirmSettingsRequest.newBuilder().setFileSystem(fileSystem).setMounts(mounts));
    } catch (ErrorCodeException e) {
      warn.accept(
          "the change is stored, but may take 10 s to reach all hosts, because it cannot be confirmed: "
              + e.getMessage());
      return false;
    }
  }

  private boolean awaitRound(ConfirmSettingsRequest.Builder request) throws IOException {
    Deadline earliest = Deadline.in(client.scheduler(), WAIT_MIN);
    Deadline latest = Deadline.in(client.scheduler(), WAIT_MAX);
    UnconfirmedHosts hosts;
    try (ProgressLine progress = new ProgressLine()) {
      for (int polls = 0; ; polls++) {
        CoordinateReply reply =
            client.callCoordinator(
                CoordinateRequest.newBuilder().setConfirmSettings(request),
                CommandTimeouts.SHORT_TIMEOUT);
        request.setRound(reply.getSettingsRound());
        hosts = reply.getUnconfirmed();
        if (hosts.getCount() == 0) {
          return true;
        }
        if ((hosts.getResponding() ? latest : earliest).hasPassed()) {
          break;
        }
        progress.show("waiting for " + list(hosts, 1));
        client.pause(Duration.ofMillis(PAUSE_MILLIS.delay(polls)));
      }
    }
    warn.accept(
        "the change is stored, but not yet confirmed by "
            + list(hosts, hosts.getDescriptionsCount()));
    return false;
  }

  private static String list(UnconfirmedHosts hosts, int shown) {
    return String.join(", ", hosts.getDescriptionsList().subList(0, shown))
        + (hosts.getCount() > shown ? " and " + (hosts.getCount() - shown) + " more" : "");
  }
}
