package io.curvefs.e2e.consistency;

import static io.curvefs.e2e.consistency.Violation.Kind.CORRUPT_DATA;
import static io.curvefs.e2e.consistency.Violation.Kind.STALE_READ;

import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Trees that one process at a time makes with {@code curvefs copy} or {@code clone} and deletes
 * with {@code remove}. Once a command has returned, every host sees its whole result. While one
 * runs, or after it failed, entries may be missing, but none holds wrong data or belongs to an
 * earlier tree.
 */
final class TreeCheck {
  private TreeCheck() {}

  static Stream<Violation> violations(History history) {
    return history.successful("walk").flatMap(walk -> check(history, walk).stream());
  }

  private static Optional<Violation> check(History history, Operation walk) {
    List<Operation> begun =
        Stream.of("copy", "clone", "remove")
            .flatMap(command -> history.on(walk.key(), command))
            .filter(one -> !walk.precedes(one))
            .toList();
    long acknowledged =
        begun.stream()
            .filter(one -> one.succeeded() && one.precedes(walk))
            .mapToLong(Operation::begin)
            .max()
            .orElse(0);
    List<String> versions =
        begun.stream()
            .filter(one -> one.begin() >= acknowledged && one.has("version"))
            .map(one -> one.text("version"))
            .toList();
    String saw = walk.text("saw");
    if (saw.equals("corrupt")) {
      return Optional.of(new Violation(CORRUPT_DATA, walk, "an entry was not written so"));
    }
    if (!versions.containsAll(walk.items())) {
      return Optional.of(new Violation(STALE_READ, walk, "expected one of " + versions));
    }
    boolean changing = begun.stream().anyMatch(one -> one.begin() > acknowledged);
    String expected = versions.isEmpty() ? "absent" : "whole";
    return changing || saw.equals(expected)
        ? Optional.empty()
        : Optional.of(new Violation(STALE_READ, walk, "expected the tree to be " + expected));
  }
}
