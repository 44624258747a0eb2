package io.curvefs.cli.cluster;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.DurationFormat;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.admin.support.SettingsWait;
import io.curvefs.cli.support.MetaServerRequestCommand;
import io.curvefs.cli.support.OnOff;
import io.curvefs.cli.terminal.TextTable;
import io.curvefs.client.text.ByteSize;
import io.curvefs.proto.BalanceLimits;
import io.curvefs.proto.CoordinateRequest;
import java.io.IOException;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Shows or changes the settings of automatic balancing. */
@Command(
    name = "config",
    description = {
      "Show or change the settings for moving replicas and splitting groups.",
      "Without options, prints the current settings. Changes take effect immediately;"
          + " other settings keep their values."
    })
final class BalanceConfigCommand extends MetaServerRequestCommand {
  private static final String NO_LIMIT = "none";

  @Option(
      names = "--lost-after",
      paramLabel = "TIME",
      description =
          "How long a server may be unresponsive before its replicas are rebuilt on other"
              + " servers, such as 30m; at least 1m. Default: 10m")
  private @Nullable String lostAfter;

  @Option(
      names = "--replicas",
      paramLabel = "N",
      description =
          "Replicas per Raft group, if there are enough servers: 1, 3 or 5. Three tolerate"
              + " the loss of one server, five the loss of two. Default: 3")
  private @Nullable Integer replicas;

  @Option(
      names = "--disk-max",
      paramLabel = "PERCENT",
      description =
          "Maximum usage of the disk that holds a server's --data-dir. A fuller server"
              + " receives no replicas, and some are moved off it. Default: 85")
  private @Nullable String diskMax;

  @Option(
      names = "--move-rate",
      paramLabel = "BYTES|" + NO_LIMIT,
      description =
          "Bandwidth limit per server for sending and receiving replicas, in bytes per"
              + " second, such as 50M; at least 1M. Default: 100M")
  private @Nullable String moveRate;

  @Option(
      names = "--auto-split",
      paramLabel = "on|off",
      description =
          "Split Raft groups without a command when that evens out the load. Default: off")
  private @Nullable OnOff autoSplit;

  @Option(names = "--json", description = "Print JSON.")
  private boolean json;

  @Override
  public Integer call() throws IOException {
    BalanceLimits wanted = requestedLimits();
    BalanceLimits limits;
    try (AdminClient client = connect()) {
      CoordinateRequest.Builder request =
          CoordinateRequest.newBuilder().setBalanceLimits(BalanceLimits.getDefaultInstance());
      limits = client.callCoordinator(request).getBalanceLimits();
      if (!wanted.equals(BalanceLimits.getDefaultInstance())) {
        limits =
            client
                .callCoordinator(request.setBalanceLimits(wanted), AdminClient.DEFAULT_TIMEOUT)
                .getBalanceLimits();
        new SettingsWait(client).forServers("");
      }
    }
    if (json) {
      JsonOutput.print(toJson(limits));
    } else {
      System.out.print(table(limits));
    }
    if (wanted.getReplicas() == 1) {
      System.err.println(
          "curvefs: a group with one replica is lost if its server's disk fails: keep backups");
    }
    return 0;
  }

  private BalanceLimits requestedLimits() {
    BalanceLimits.Builder wanted = BalanceLimits.newBuilder();
    if (lostAfter != null) {
      wanted.setLostAfterSeconds(DurationFormat.seconds("--lost-after", lostAfter));
    }
    if (replicas != null) {
      wanted.setReplicas(replicas);
    }
    if (diskMax != null) {
      wanted.setDiskPercentMax(percent("--disk-max", diskMax));
    }
    if (moveRate != null) {
      wanted.setMoveBytesPerSecond(
          moveRate.equals(NO_LIMIT) ? 0 : ByteSize.parse("--move-rate", moveRate));
    }
    if (autoSplit != null) {
      wanted.setAutoSplit(autoSplit == OnOff.ON);
    }
    return wanted.build();
  }

  private static int percent(String option, String text) {
    try {
      return Integer.parseInt(text.endsWith("%") ? text.substring(0, text.length() - 1) : text);
    } catch (NumberFormatException e) {
      throw new IllegalArgumentException(
          "option " + option + "=" + text + " is not a percentage such as 85", e);
    }
  }

  private static TextTable table(BalanceLimits limits) {
    long rate = limits.getMoveBytesPerSecond();
    return new TextTable("LIMIT", "VALUE", "MEANING")
        .row(
            "lost-after",
            DurationFormat.text(limits.getLostAfterSeconds()),
            "a server that is unresponsive this long is replaced")
        .row("replicas", limits.getReplicas(), "replicas per Raft group")
        .row("disk-max", limits.getDiskPercentMax() + "%", "maximum disk usage of a server")
        .row(
            "move-rate",
            rate == 0 ? NO_LIMIT : ByteSize.text(rate) + "/s",
            "bandwidth limit per server for copying replicas")
        .row("auto-split", limits.getAutoSplit() ? "on" : "off", "split groups without a command");
  }

  private static JsonObject toJson(BalanceLimits limits) {
    return new JsonObject()
        .with("lost_after_seconds", limits.getLostAfterSeconds())
        .with("replicas", limits.getReplicas())
        .with("disk_percent_max", limits.getDiskPercentMax())
        .with("move_bytes_per_second", limits.getMoveBytesPerSecond())
        .with("auto_split", limits.getAutoSplit());
  }
}
