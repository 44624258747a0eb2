package io.curvefs.client.control;

import io.curvefs.client.control.MountControlClient.BacklogStatus;
import io.curvefs.client.file.WriteBackBacklogStats;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * The text format in which a mount reports its write-back backlog to commands: four lines, plus one
 * per damaged range.
 */
public final class BacklogStatusFormat {
  private static final int LINES = 4;

  /** Limits the list to what is readable and fits in an extended attribute. */
  private static final int DAMAGED_MAX = 20;

  private BacklogStatusFormat() {}

  public static String of(WriteBackBacklogStats staged) {
    String failure = staged.failure() == null ? "" : staged.failure().replace('\n', ' ');
    List<String> lines = new ArrayList<>();
    lines.add(Long.toString(staged.files()));
    lines.add(Long.toString(staged.bytes()));
    lines.add(staged.directory());
    lines.add(failure);
    staged.damaged().stream()
        .limit(DAMAGED_MAX)
        .forEach(damaged -> lines.add(damaged.replace('\n', ' ')));
    return String.join("\n", lines);
  }

  static Optional<BacklogStatus> parse(String text) {
    String[] lines = text.split("\n", -1);
    if (lines.length < LINES) {
      return Optional.empty();
    }
    return Optional.of(
        new BacklogStatus(
            Long.parseLong(lines[0]),
            Long.parseLong(lines[1]),
            lines[2],
            lines[3],
            List.of(lines).subList(LINES, lines.length)));
  }
}
