package io.curvefs.e2e.consistency;

import static io.curvefs.e2e.consistency.Violation.Kind.LOST_WRITE;

import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;

/**
 * A crash of a mount's worker fails only the writers that had unflushed data, and then fails all
 * their writes, fsyncs and closes. Readers that had the same file open may fail too.
 */
final class RestartCheck {
  private RestartCheck() {}

  static Stream<Violation> violations(History history) {
    Set<String> failed = new HashSet<>();
    Stream.Builder<Violation> violations = Stream.builder();
    for (Operation one : history.all().filter(any -> any.has("opened")).toList()) {
      if (!one.succeeded()) {
        failed.add(one.descriptor());
      } else if (failed.contains(one.descriptor())) {
        violations.add(new Violation(LOST_WRITE, one, "an earlier call had reported a loss"));
      }
    }
    return violations.build();
  }

  /** Whether one of the restarts explains an error. */
  static boolean lostUnflushedData(History history, List<Operation> restarts, Operation failed) {
    return failed.text("error").equals("EIO")
        && restarts.stream()
            .filter(restart -> restart.host().equals(failed.host()) && !failed.precedes(restart))
            .anyMatch(restart -> hadUnflushedData(history, failed, restart));
  }

  private static boolean hadUnflushedData(History history, Operation failed, Operation restart) {
    if (failed.type().startsWith("read")) {
      return failed.has("acquired")
          && failed.overlaps(restart)
          && history
              .all()
              .filter(
                  other -> other.key().equals(failed.key()) && other.host().equals(failed.host()))
              .filter(other -> !other.type().startsWith("read") && !other.succeeded())
              .anyMatch(writer -> lostUnflushedData(history, List.of(restart), writer));
    }
    if (failed.has("opened")) {
      long synced =
          history
              .onSameDescriptor(failed, "sync")
              .filter(sync -> sync.succeeded() && sync.precedes(restart))
              .mapToLong(Operation::begin)
              .max()
              .orElse(0);
      return history
          .onSameDescriptor(failed, "append")
          .anyMatch(append -> append.begin() > synced && !restart.precedes(append));
    }
    boolean wasWriting =
        failed.type().equals("publish")
            || (failed.has("writing") && failed.number("writing") < restart.end());
    return wasWriting
        && failed.overlaps(restart)
        && failed.text("call").matches(".*os\\.(write|fsync|close)\\(.*");
  }
}
