package io.curvefs.e2e.consistency;

import static io.curvefs.e2e.consistency.Violation.Kind.BROKEN_LOCK;

import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Mutual exclusion of updates under a lock. An update whose fsync succeeded held the lock at least
 * from its acquisition to the start of its write. A fenced holder gets an error and is exempt.
 */
final class LockCheck {
  private LockCheck() {}

  static Stream<Violation> violations(History history) {
    return Stream.concat(
        history.successful("update").flatMap(update -> overlap(history, update).stream()),
        history.successful("read-log").flatMap(read -> lostUpdate(history, read).stream()));
  }

  private static Optional<Violation> overlap(History history, Operation update) {
    return history
        .on(update.key(), "update")
        .filter(Operation::succeeded)
        .filter(other -> other.number("acquired") > update.number("acquired"))
        .filter(other -> other.number("acquired") < update.number("writing"))
        .findFirst()
        .map(other -> new Violation(BROKEN_LOCK, update, "the lock was also held by " + other));
  }

  /** Each record must directly follow the records that its writer read under the lock. */
  private static Optional<Violation> lostUpdate(History history, Operation read) {
    List<String> records = read.items();
    return history
        .on(read.key(), "update")
        .filter(update -> update.succeeded() && update.precedes(read) && read.has("items"))
        .filter(one -> records.indexOf(Long.toString(one.begin())) != one.number("position"))
        .findFirst()
        .map(update -> new Violation(BROKEN_LOCK, read, "lost or moved the record of " + update));
  }
}
