package io.curvefs.cli.inspect;

import io.curvefs.admin.support.JsonObject;
import io.curvefs.cli.support.UserNames;
import io.curvefs.cli.terminal.TextTable;
import io.curvefs.client.text.ByteSize;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/**
 * The output of {@code summary}.
 *
 * @param shownMax the number of users, or of subdirectories for each directory
 */
record UsageReport(TreeUsage total, String path, int shownMax, boolean showsUnread) {
  static String below(String directory, String name) {
    return directory.endsWith("/") ? directory + name : directory + "/" + name;
  }

  JsonObject directoriesToJson() {
    return directoryToJson(total, path);
  }

  private JsonObject directoryToJson(TreeUsage sums, String at) {
    return withSums(new JsonObject().with("path", at), sums)
        .with(
            "subdirectories",
            shown(sums.parts()).stream()
                .map(each -> directoryToJson(each, below(at, each.name())))
                .toList());
  }

  JsonObject usersToJson() {
    List<TreeUsage> users = shown(total.parts());
    Map<Long, String> names = names(users);
    List<JsonObject> described = new ArrayList<>();
    for (TreeUsage user : users) {
      String name = names.getOrDefault(uid(user), user.name());
      described.add(withSums(new JsonObject().with("user", name).with("uid", uid(user)), user));
    }
    return withSums(new JsonObject().with("path", path), total).with("users", described);
  }

  private JsonObject withSums(JsonObject described, TreeUsage sums) {
    if (showsUnread) {
      described.with("unread_bytes", sums.unreadBytes()).with("unread_files", sums.unreadFiles());
    }
    return described
        .with("size_bytes", sums.bytes())
        .with("allocated_bytes", sums.allocatedBytes())
        .with("imported_bytes", sums.importedBytes())
        .with("files", sums.files())
        .with("directories", sums.directories());
  }

  TextTable directoriesTable() {
    TextTable table = table("PATH");
    addDirectory(table, total, path);
    return table;
  }

  private void addDirectory(TextTable table, TreeUsage sums, String at) {
    addRow(table, List.of(sums), at);
    List<TreeUsage> all = sums.parts();
    shown(all).forEach(each -> addDirectory(table, each, below(at, each.name())));
    if (all.size() > shownMax) {
      addRow(
          table,
          all.subList(shownMax, all.size()),
          "(%d more in %s)".formatted(all.size() - shownMax, at));
    }
  }

  TextTable usersTable() {
    TextTable table = table("UID", "USER");
    List<TreeUsage> all = total.parts();
    Map<Long, String> names = names(shown(all));
    for (TreeUsage user : shown(all)) {
      addRow(table, List.of(user), user.name(), names.getOrDefault(uid(user), user.name()));
    }
    if (all.size() > shownMax) {
      String label = "(%d more)".formatted(all.size() - shownMax);
      addRow(table, all.subList(shownMax, all.size()), "-", label);
    }
    addRow(table, List.of(total), "-", "(total)");
    return table;
  }

  private List<TreeUsage> shown(List<TreeUsage> all) {
    return all.subList(0, Math.min(all.size(), shownMax));
  }

  private static long uid(TreeUsage user) {
    return Long.parseLong(user.name());
  }

  private static Map<Long, String> names(List<TreeUsage> users) {
    return UserNames.of(users.stream().map(UsageReport::uid).toList());
  }

  private TextTable table(String... labels) {
    List<String> headings = new ArrayList<>(List.of("SIZE", "ALLOCATED"));
    if (total.importedBytes() > 0) {
      headings.add("IMPORTED");
    }
    headings.addAll(List.of("FILES", "DIRECTORIES"));
    if (showsUnread) {
      headings.addAll(List.of("UNREAD", "UNREAD FILES"));
    }
    headings.addAll(List.of(labels));
    return new TextTable(headings.toArray(String[]::new));
  }

  private void addRow(TextTable table, List<TreeUsage> some, String... labels) {
    List<Object> cells = new ArrayList<>();
    cells.add(ByteSize.text(some.stream().mapToDouble(TreeUsage::bytes).sum()));
    cells.add(ByteSize.text(some.stream().mapToDouble(TreeUsage::allocatedBytes).sum()));
    if (total.importedBytes() > 0) {
      cells.add(ByteSize.text(some.stream().mapToDouble(TreeUsage::importedBytes).sum()));
    }
    cells.add(some.stream().mapToLong(TreeUsage::files).sum());
    cells.add(some.stream().mapToLong(TreeUsage::directories).sum());
    if (showsUnread) {
      cells.add(ByteSize.text(some.stream().mapToDouble(TreeUsage::unreadBytes).sum()));
      cells.add(some.stream().mapToLong(TreeUsage::unreadFiles).sum());
    }
    cells.addAll(List.of(labels));
    table.row(cells.toArray());
  }
}
