package io.curvefs.admin.cluster;

import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.TimeFormat;
import io.curvefs.cli.terminal.TextTable;
import io.curvefs.metaserver.rebuild.RebuildReport;
import io.curvefs.metaserver.rebuild.RebuildReport.FileSystemRepairs;
import io.curvefs.metaserver.rebuild.RebuildReport.GroupSource;
import io.curvefs.metaserver.rebuild.RebuildReport.Salvage;
import io.curvefs.proto.Timestamp;
import java.util.ArrayList;
import java.util.List;

/** Formats the result of {@code curvefs cluster rebuild}. */
public record RebuildReportFormatter(RebuildReport report) {
  /** Returns what the rebuilt cluster has, and what may be lost. */
  public String losses() {
    TextTable groups = new TextTable("GROUP", "FROM SERVER", "LAST CHANGE");
    for (GroupSource group : report.groups()) {
      Timestamp last = group.lastChange();
      groups.row(
          group.group(),
          group.server(),
          last == null ? "unknown" : TimeFormat.LOCAL.format(TimeFormat.instant(last)));
    }
    List<String> lines = new ArrayList<>(List.of(groups.toString()));
    report.damage().forEach(problem -> lines.add("Damaged: " + problem));
    lines.add(
        report.damage().isEmpty()
            ? "Later changes that only the lost metaservers had will be lost."
            : "Later changes will be lost, if only the damaged files or lost metaservers had them.");
    lines.add("Group 0 has the file systems' settings, the tokens and their revocations.");
    Salvage salvage = report.salvage();
    if (salvage != null) {
      lines.add(
          "Raft groups %s have no sound replica, so only their readable rows are salvaged. That affects %d paths, which the rebuild lists in %s:"
              .formatted(salvage.groups(), salvage.paths(), salvage.list()));
      salvage.firstLines().forEach(line -> lines.add("  " + line));
      lines.add(
          "Extended attributes, items in the trash, and files whose names are lost too may be missing without being listed.");
    }
    report.fileSystems().forEach(repairs -> describe(repairs, lines));
    for (String name : report.behindBackups()) {
      lines.add(
          "'%s': a backup in its bucket is more recent than a group; 'curvefs cluster' will ask which to keep"
              .formatted(name));
    }
    if (report.droppedFileSystems() > 0) {
      lines.add(
          "File systems that are newer than group 0, and need 'curvefs recover': "
              + report.droppedFileSystems());
    }
    return String.join("\n", lines);
  }

  private void describe(FileSystemRepairs repairs, List<String> lines) {
    String name = "'" + repairs.name() + "': ";
    if (repairs.removedNames() == 0 && repairs.foundInodes() == 0) {
      lines.add(name + "no name is lost between the groups");
    }
    if (repairs.removedNames() > 0) {
      lines.add(
          name + "names to remove, as their inodes are gone or moved: " + repairs.removedNames());
      if (report.salvage() == null) { // otherwise they are listed above
        repairs
            .removedPaths()
            .forEach(path -> lines.add("  " + path.replaceAll("\\p{Cntrl}", "?")));
      }
    }
    if (repairs.foundInodes() > 0) {
      lines.add(
          "%sfiles and directories without a name, to be linked in %s: %d"
              .formatted(name, repairs.foundDirectory(), repairs.foundInodes()));
    }
    if (repairs.unuploadedFiles() > 0) {
      lines.add(
          name
              + "files that were not uploaded yet from write-back journals, and may be unreadable: "
              + repairs.unuploadedFiles());
    }
    if (repairs.isOnVolumes()) {
      lines.add(
          name
              + "on volumes, recently changed files may hold the data of"
              + " others. Unmount it everywhere, and mount only if 'curvefs fsck' passes");
    }
  }

  public String nextSteps(int self) {
    List<String> steps = new ArrayList<>(List.of("Start metaserver " + self + " as usual."));
    if (!report.rejoiningServers().isEmpty()) {
      steps.add(
          "Start %s with an empty data directory, --established=false and an admin token."
              .formatted(ClusterHealthReport.list(report.rejoiningServers(), "and")));
    }
    if (!report.removedServers().isEmpty()) {
      steps.add(
          "Start %s with an empty data directory, --join and a new --id."
              .formatted(ClusterHealthReport.list(report.removedServers(), "and")));
    }
    steps.add("When 'curvefs cluster' says healthy, run 'curvefs fsck' for each file system.");
    if (report.salvage() != null) {
      steps.add(
          "No space is freed until you accept the loss with 'curvefs fs release-held NAME'; see "
              + ReplicaIntegrityReport.MANUAL
              + ".");
    }
    return "The Raft groups are rebuilt. Next:\n  " + String.join("\n  ", steps);
  }

  public JsonObject json() {
    JsonObject json =
        new JsonObject()
            .with("groups", report.groups().stream().map(RebuildReportFormatter::json).toList())
            .with(
                "file_systems",
                report.fileSystems().stream().map(RebuildReportFormatter::json).toList())
            .with("behind_backups", report.behindBackups())
            .with("dropped_file_systems", report.droppedFileSystems())
            .with("rejoining_servers", report.rejoiningServers())
            .with("removed_servers", report.removedServers())
            .with("damage", report.damage());
    Salvage salvage = report.salvage();
    return salvage == null
        ? json
        : json.with(
            "salvage",
            new JsonObject()
                .with("groups", salvage.groups())
                .with("affected_paths", salvage.paths())
                .with("list", salvage.list().toString()));
  }

  private static JsonObject json(GroupSource group) {
    JsonObject json = new JsonObject().with("group", group.group()).with("server", group.server());
    Timestamp last = group.lastChange();
    return last == null ? json : json.with("time", TimeFormat.instant(last).toString());
  }

  private static JsonObject json(FileSystemRepairs repairs) {
    return new JsonObject()
        .with("name", repairs.name())
        .with("on_volumes", repairs.isOnVolumes())
        .with("removed_names", repairs.removedNames())
        .with("removed_paths", repairs.removedPaths())
        .with("found_inodes", repairs.foundInodes())
        .with("unuploaded_files", repairs.unuploadedFiles())
        .withIf(repairs.foundInodes() > 0, "found_directory", repairs.foundDirectory());
  }
}
