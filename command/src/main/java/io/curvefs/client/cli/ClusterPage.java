package io.curvefs.client.cli;

import io.curvefs.client.cli.ClusterView.Server;
import io.curvefs.client.cli.ClusterView.State;
import io.curvefs.client.terminal.TextTable;
import io.curvefs.client.text.ByteSize;
import io.curvefs.proto.ServerBalance;
import java.time.Duration;
import java.util.List;

/**
 * Formats the status of a cluster's metaservers as a table or JSON. Unknown values are left empty
 * or omitted.
 */
final class ClusterPage {
  private ClusterPage() {}

  static TextTable table(List<Server> servers) {
    TextTable table =
        new TextTable(
            "ID", "ADDRESS", "ZONE", "STATE", "GROUPS", "LEADS", "OPS/S", "INODES", "FREE",
            "BEHIND");
    for (Server server : servers) {
      ServerBalance told = server.told();
      boolean answers = server.answers();
      table.row(
          server.id() == 0 ? "" : Integer.toString(server.id()),
          server.address().toString(),
          told == null ? "" : told.getZone(),
          state(server),
          answers || told != null ? Integer.toString(server.groups()) : "",
          answers ? Integer.toString(server.leads().size()) : "",
          answers && told != null ? "%.0f".formatted(told.getOperations()) : "",
          told != null && told.hasSilentMillis() ? Long.toString(told.getInodes()) : "",
          server.free() == null ? "" : ByteSize.text(server.free()),
          answers ? "%.0f".formatted(server.behind()) : "");
    }
    return table;
  }

  /**
   * Formats the state with its duration, such as {@code up 3d}, {@code down over 15m}, {@code
   * behind, up 20s}.
   */
  private static String state(Server server) {
    String state = server.state().text();
    Duration since = server.since();
    if (since == null) {
      return state;
    }
    return state
        + (server.state() == State.UP || server.state() == State.DOWN ? " " : ", up ")
        + (server.isDownForLonger() ? "over " : "")
        + TimeSpan.about(since);
  }

  /** Returns the objects for {@link Json} to print. */
  static List<JsonObject> described(List<Server> servers) {
    return servers.stream().map(ClusterPage::described).toList();
  }

  private static JsonObject described(Server server) {
    JsonObject described = new JsonObject();
    described.put("id", server.id());
    described.put("address", server.address().toString());
    described.put("state", server.state().text());
    ServerBalance told = server.told();
    if (server.answers()) {
      described.put("leads", server.leads().size());
      described.put("groups", server.groups());
      if (told != null) {
        described.put("operations_per_second", told.getOperations());
      }
      described.put("entries_behind", server.behind());
      if (server.free() != null) {
        described.put("disk_free_bytes", server.free());
      }
    } else if (told != null) {
      described.put("groups", server.groups());
    }
    if (told != null && told.hasSilentMillis()) { // older coordinators do not report these fields
      described.put("zone", told.getZone());
      described.put("inodes", told.getInodes());
      described.put("leaving", told.getLeaving());
    }
    Duration since = server.since();
    if (since != null) {
      described.put(
          server.answers()
              ? "up_seconds"
              : server.isDownForLonger() ? "down_seconds_min" : "down_seconds",
          since.toSeconds());
    }
    return described;
  }
}
