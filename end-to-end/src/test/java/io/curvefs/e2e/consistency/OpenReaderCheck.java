package io.curvefs.e2e.consistency;

import static io.curvefs.e2e.consistency.Violation.Kind.CORRUPT_DATA;
import static io.curvefs.e2e.consistency.Violation.Kind.STALE_OPEN_FILE;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * A read through a descriptor or a mapping that was already open returns the last record whose
 * fsync, msync or close returned before the read began, or a later one.
 *
 * <p>A writer stops waiting for a mount that stalls: it was paused or cut off, or a read of the
 * file was stuck. That mount's readers may miss such writes until it has caught up. A kill excuses
 * nothing, because it ends the readers too.
 */
final class OpenReaderCheck {
  /** Half a metadata lease, whose last renewal may precede the stall. */
  private static final Duration STALL_MIN = Duration.ofSeconds(5);

  /** The time to reconnect, and perhaps to open a new session. */
  private static final Duration CATCH_UP_MAX = Duration.ofSeconds(15);

  private OpenReaderCheck() {}

  static Stream<Violation> violations(History history) {
    List<Operation> stalls =
        history
            .all()
            .filter(one -> one.type().equals("cut-off") || one.type().equals("reread"))
            .filter(one -> one.has("end") && one.lasted(STALL_MIN))
            .toList();
    return history.successful("reread").flatMap(read -> check(history, stalls, read).stream());
  }

  private static Optional<Violation> check(
      History history, List<Operation> stalls, Operation read) {
    List<Operation> begun =
        history.on(read.key(), "rewrite").filter(one -> !read.precedes(one)).toList();
    long required =
        begun.stream()
            .filter(write -> write.succeeded() && write.precedes(read))
            .filter(write -> stalls.stream().noneMatch(stall -> excuses(stall, write, read)))
            .mapToLong(Operation::begin)
            .max()
            .orElse(0);
    if (!read.has("version")) {
      return Optional.of(new Violation(CORRUPT_DATA, read, "expected a record"));
    }
    long version = read.number("version");
    if (version != 0 && begun.stream().noneMatch(write -> write.begin() == version)) {
      return Optional.of(new Violation(CORRUPT_DATA, read, "this version was not written"));
    }
    return version < required
        ? Optional.of(new Violation(STALE_OPEN_FILE, read, "expected version " + required))
        : Optional.empty();
  }

  private static boolean excuses(Operation stall, Operation write, Operation read) {
    return stall.host().equals(read.host())
        && (stall.type().equals("cut-off") || stall.text("file").equals(read.text("file")))
        && write.end() >= stall.begin() + STALL_MIN.toNanos()
        && read.begin() < stall.end() + CATCH_UP_MAX.toNanos();
  }
}
