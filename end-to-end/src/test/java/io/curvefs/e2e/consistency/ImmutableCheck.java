package io.curvefs.e2e.consistency;

import static io.curvefs.e2e.consistency.Violation.Kind.CORRUPT_DATA;

import java.util.List;
import java.util.stream.Stream;

/**
 * Reads through an {@code immutable} mount of files that it has used before another host changed
 * them: a file that is opened after the change gives a whole old or new version, or ESTALE once.
 */
final class ImmutableCheck {
  private static final String READ = "read-immutable";

  private ImmutableCheck() {}

  static Stream<Violation> violations(History history) {
    return history
        .successful(READ)
        .filter(read -> !isAllowed(read, history.on(read.key(), "revise").toList()))
        .map(read -> new Violation(CORRUPT_DATA, read, "expected a whole old or new version"));
  }

  private static boolean isAllowed(Operation read, List<Operation> revisions) {
    List<Operation> begun = revisions.stream().filter(one -> !read.precedes(one)).toList();
    if (begun.stream().anyMatch(one -> !one.succeeded() || one.overlaps(read))) {
      return true; // a change has not finished
    }
    return read.text("saw").equals("whole")
        && begun.stream().anyMatch(one -> one.begin() == read.number("version"));
  }

  /** Whether a failure is the one ESTALE that a change of the file allows. */
  static boolean isFirstEstale(History history, Operation failed) {
    long changes =
        history.on(failed.key(), "revise").filter(one -> !failed.precedes(one)).count() - 1;
    long earlierFailures =
        history
            .on(failed.key(), READ)
            .filter(one -> !one.succeeded() && one.precedes(failed))
            .count();
    return failed.type().equals(READ)
        && failed.text("error").equals("ESTALE")
        && earlierFailures < changes;
  }
}
