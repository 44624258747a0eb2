package io.curvefs.cli.cluster;

import io.curvefs.admin.cluster.AbsentClients;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.cli.terminal.TextTable;
import io.curvefs.client.text.ByteSize;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.AbsentHolder;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileSystemStatus;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Runs {@code curvefs clients --absent} and {@code --release}.
 *
 * @param fileSystem empty for all
 */
record AbsentClientsReport(AdminClient client, String fileSystem, boolean json) {
  private record Found(String fileSystem, AbsentClients clients, AbsentHolder holder) {
    String since() {
      return Instant.ofEpochSecond(holder.getAbsence().getSince()).toString();
    }

    String host() {
      return holder.getAbsence().getHost();
    }
  }

  /** Releases one session and prints it, or else prints all. */
  void run(@Nullable Integer release) throws IOException {
    List<Found> found = find();
    if (release != null) {
      found.removeIf(one -> one.holder.getSession() != release);
      if (found.isEmpty()) {
        throw new ErrorCodeException(
            ErrorCode.BAD_REQUEST,
            "no removed files are kept for session %d: see 'curvefs clients --absent'"
                .formatted(release));
      }
      for (Found one : found) {
        one.clients.release(release);
      }
    }
    if (json) {
      JsonOutput.print(found.stream().map(AbsentClientsReport::toJson).toList());
    } else if (release != null) {
      System.out.printf(
          "released %s of removed files of session %d%n",
          ByteSize.text(found.get(0).holder.getBytes()), release);
    } else if (found.isEmpty()) {
      System.out.println("no removed files are kept for absent clients");
    } else {
      System.out.print(table(found));
    }
  }

  private List<Found> find() throws IOException {
    List<Found> found = new ArrayList<>();
    for (FileSystemStatus status : client.fileSystems(fileSystem, AdminClient.DEFAULT_TIMEOUT)) {
      if (status.getFileSystem().getState() != FileSystem.State.ACTIVE) {
        continue;
      }
      String name = status.getFileSystem().getName();
      AbsentClients clients =
          new AbsentClients(client, client.route(name, AdminClient.DEFAULT_TIMEOUT));
      clients.list().forEach(holder -> found.add(new Found(name, clients, holder)));
    }
    return found;
  }

  private static JsonObject toJson(Found one) {
    return new JsonObject()
        .with("session", one.holder.getSession())
        .with("file_system", one.fileSystem)
        .withIf(!one.host().isEmpty(), "host", one.host())
        .with("absent_since", one.since())
        .with("files", one.holder.getFiles())
        .with("bytes", one.holder.getBytes());
  }

  private static TextTable table(List<Found> found) {
    TextTable table =
        new TextTable("SESSION", "FILE SYSTEM", "HOST", "ABSENT SINCE", "FILES", "SIZE");
    for (Found one : found) {
      table.row(
          one.holder.getSession(),
          one.fileSystem,
          one.host().isEmpty() ? "-" : one.host(),
          one.since(),
          one.holder.getFiles(),
          ByteSize.text(one.holder.getBytes()));
    }
    return table;
  }
}
