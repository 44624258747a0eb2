package io.curvefs.e2e.consistency;

import static io.curvefs.e2e.consistency.Violation.Kind.CORRUPT_DATA;
import static io.curvefs.e2e.consistency.Violation.Kind.STALE_READ;

import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/**
 * Close-to-open consistency of files that one process at a time publishes in new versions: a read
 * returns the last version acknowledged before it began, or a later one, complete.
 */
final class VersionCheck {
  /** Styles of publishing during which a reader always finds a complete version. */
  private static final Set<String> ATOMIC = Set.of("rename", "symlink", "exchange");

  private VersionCheck() {}

  static Stream<Violation> violations(History history) {
    return history.successful("read").flatMap(read -> check(history, read).stream());
  }

  private static Optional<Violation> check(History history, Operation read) {
    List<Operation> begun =
        history.on(read.key(), "publish").filter(one -> !read.precedes(one)).toList();
    long acknowledged =
        begun.stream()
            .filter(one -> one.succeeded() && one.precedes(read))
            .mapToLong(Operation::begin)
            .max()
            .orElse(0);
    // A later version is in flight, or its writer failed and may have left it incomplete.
    boolean changing = begun.stream().anyMatch(one -> one.begin() > acknowledged);
    String style = read.directory();
    boolean mayBeIncomplete = changing && !ATOMIC.contains(style);
    String saw = read.text("saw");

    if (changing && style.equals("overwrite")) {
      return Optional.empty(); // reading during a write in place has no defined result
    }
    if (saw.equals("absent")) {
      return acknowledged == 0 || mayBeIncomplete
          ? Optional.empty()
          : Optional.of(new Violation(STALE_READ, read, "expected version " + acknowledged));
    }
    if (read.has("version")) {
      long version = read.number("version");
      if (begun.stream().noneMatch(one -> one.begin() == version)) {
        return Optional.of(new Violation(CORRUPT_DATA, read, "this version was not written"));
      }
      if (version < acknowledged) {
        return Optional.of(new Violation(STALE_READ, read, "expected version " + acknowledged));
      }
    }
    boolean beingWritten =
        changing
            && style.equals("recreate")
            && (saw.equals("empty")
                || (saw.equals("prefix") && read.number("version") > acknowledged));
    return saw.equals("whole") || beingWritten
        ? Optional.empty()
        : Optional.of(new Violation(CORRUPT_DATA, read, "expected a complete version"));
  }
}
