package io.curvefs.admin.cluster;

import io.curvefs.admin.support.JsonObject;
import java.util.ArrayList;
import java.util.List;

/**
 * What an {@link UpgradeCheck} has found.
 *
 * @param refused what this release refuses
 * @param unsafe what keeps working, but allows more than it should
 * @param notes what matters only if it is used in a way that the check cannot see
 */
public record UpgradeReport(List<Item> refused, List<Item> unsafe, List<Item> notes) {
  /**
   * One finding.
   *
   * @param kind token, mount, file, host or file_system
   * @param name identifies it among its kind
   * @param detail helps a person to recognize it; may be empty
   */
  public record Item(String kind, String name, String detail, String problem, String fix) {
    private JsonObject toJson() {
      return new JsonObject()
          .with("kind", kind)
          .with("name", name)
          .with("detail", detail)
          .with("problem", problem)
          .with("fix", fix);
    }
  }

  public boolean isClean() {
    return refused.isEmpty() && unsafe.isEmpty();
  }

  public JsonObject toJson() {
    return new JsonObject()
        .with("refused", refused.stream().map(Item::toJson).toList())
        .with("unsafe", unsafe.stream().map(Item::toJson).toList())
        .with("notes", notes.stream().map(Item::toJson).toList());
  }

  /** Returns the report for a person. The lines contain text from other hosts. */
  public List<String> lines() {
    List<String> lines = new ArrayList<>();
    add(lines, "Will be refused:", refused);
    add(lines, "Keeps working, but is unsafe:", unsafe);
    add(lines, "Notes:", notes);
    lines.add(
        (isClean()
                ? "nothing will be refused, and no unsafe keys were found"
                : "refused: %d, unsafe: %d".formatted(refused.size(), unsafe.size()))
            + "; token files were checked only for this user on this host");
    return lines;
  }

  private static void add(List<String> lines, String heading, List<Item> items) {
    if (items.isEmpty()) {
      return;
    }
    lines.add(heading);
    for (Item item : items) {
      String detail = item.detail.isEmpty() ? "" : " (" + item.detail + ")";
      lines.add(
          "  %s %s%s: %s".formatted(item.kind.replace('_', ' '), item.name, detail, item.problem));
      lines.add("    fix: " + item.fix);
    }
    lines.add("");
  }
}
