package io.curvefs.admin.cluster;

import io.curvefs.admin.cluster.ReportedClusterStatus.MetaserverStatus;
import io.curvefs.admin.cluster.ReportedClusterStatus.ServerHealthState;
import io.curvefs.admin.support.DurationFormat;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.cli.terminal.TextTable;
import io.curvefs.client.text.ByteSize;
import io.curvefs.proto.ServerBalance;
import io.curvefs.slice.FormatHold;
import java.time.Duration;
import java.util.List;

/**
 * Formats the status of a cluster's metaservers as a table or JSON. Unknown values are left empty
 * or omitted.
 */
public final class ClusterStatusFormatter {
  private ClusterStatusFormatter() {}

  public static TextTable table(List<MetaserverStatus> servers) {
    TextTable table =
        new TextTable(
            "ID", "ADDRESS", "ZONE", "STATE", "GROUPS", "LEADS", "OPS/S", "INODES", "FREE",
            "BEHIND", "VERSION");
    for (MetaserverStatus server : servers) {
      ServerBalance coordinatorInfo = server.coordinatorInfo();
      boolean answers = server.isResponding();
      table.row(
          server.id() == 0 ? "" : Integer.toString(server.id()),
          server.address().toString(),
          coordinatorInfo == null ? "" : coordinatorInfo.getZone(),
          state(server),
          answers || coordinatorInfo != null ? Integer.toString(server.groups()) : "",
          answers ? Integer.toString(server.leads().size()) : "",
          answers && coordinatorInfo != null
              ? "%.0f".formatted(coordinatorInfo.getOperations())
              : "",
          coordinatorInfo != null && coordinatorInfo.hasHeartbeatAgeMillis()
              ? Long.toString(coordinatorInfo.getInodes())
              : "",
          server.free() == null ? "" : ByteSize.text(server.free()),
          answers ? "%.0f".formatted(server.behind()) : "",
          answers && server.version().isEmpty() ? "earlier" : server.version());
    }
    return table;
  }

  /**
   * Formats the state with its duration, such as {@code up 3d}, {@code down over 15m}, {@code
   * behind, up 20s}.
   */
  static String state(MetaserverStatus server) {
    String state = server.state().text();
    Duration since = server.since();
    if (since == null) {
      return state;
    }
    return state
        + (server.state() == ServerHealthState.UP || server.state() == ServerHealthState.DOWN
            ? " "
            : ", up ")
        + (server.isDowntimeLowerBound() ? "over " : "")
        + DurationFormat.approximate(since);
  }

  public static String line(FormatHold format) {
    return "format version "
        + (format.current() == 0 ? "not raised yet" : format.current())
        + (format.limit() == 0
            ? ""
            : ", held at " + format.limit() + " until " + FormatHold.RELEASE_COMMAND);
  }

  public static JsonObject toJson(FormatHold format) {
    return new JsonObject()
        .withIf(format.current() != 0, "format_version", format.current())
        .withIf(format.limit() != 0, "format_hold", format.limit());
  }

  /** The released format is an array of servers, so the coordinator's leader has the backups. */
  public static List<JsonObject> toJson(List<MetaserverStatus> servers, List<JsonObject> backups) {
    return servers.stream()
        .map(
            server ->
                toJson(server)
                    .withIf(server.leads().contains(0) && !backups.isEmpty(), "backups", backups))
        .toList();
  }

  private static JsonObject toJson(MetaserverStatus server) {
    JsonObject described = new JsonObject();
    described.put("id", server.id());
    described.put("address", server.address().toString());
    described.put("state", server.state().text());
    ServerBalance coordinatorInfo = server.coordinatorInfo();
    if (server.isResponding()) {
      described.put("leads", server.leads().size());
      described.put("groups", server.groups());
      if (coordinatorInfo != null) {
        described.put("operations_per_second", coordinatorInfo.getOperations());
      }
      described.put("entries_behind", server.behind());
      described.put("backlog_bytes", server.backlog().bytes());
      described.put("backlog_age_seconds", server.backlog().age().toSeconds());
      described.putAll(ReplicaIntegrityReport.toJson(server.integrity()));
      if (!server.version().isEmpty()) {
        described.put("version", server.version());
      }
      if (server.free() != null) {
        described.put("disk_free_bytes", server.free());
      }
    } else if (coordinatorInfo != null) {
      described.put("groups", server.groups());
    }
    if (coordinatorInfo != null && coordinatorInfo.hasHeartbeatAgeMillis()) {
      described.put("zone", coordinatorInfo.getZone());
      described.put("inodes", coordinatorInfo.getInodes());
      described.put("leaving", coordinatorInfo.getDraining());
    }
    Duration since = server.since();
    if (since != null) {
      described.put(
          server.isResponding()
              ? "up_seconds"
              : server.isDowntimeLowerBound() ? "down_seconds_min" : "down_seconds",
          since.toSeconds());
    }
    return described;
  }
}
