package io.curvefs.e2e.consistency;

import static io.curvefs.e2e.consistency.Violation.Kind.CORRUPT_DATA;
import static io.curvefs.e2e.consistency.Violation.Kind.LOST_WRITE;
import static io.curvefs.e2e.consistency.Violation.Kind.NOT_EXACTLY_ONCE;
import static java.util.stream.Collectors.toMap;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/**
 * Append-only files: a read returns only records that were written, each once and in order, and all
 * that were acknowledged before it began. A successful fsync acknowledges every earlier successful
 * write through its descriptor, even if calls between the two failed.
 */
final class LogCheck {
  private LogCheck() {}

  static Stream<Violation> violations(History history) {
    return history.successful("read-log").flatMap(read -> check(history, read).stream());
  }

  private static Optional<Violation> check(History history, Operation read) {
    if (!read.text("saw").equals("whole")) {
      return Optional.of(new Violation(CORRUPT_DATA, read, "expected complete records"));
    }
    List<Long> records = read.items().stream().map(Long::valueOf).toList();
    Set<Long> present = Set.copyOf(records);
    if (present.size() < records.size()) {
      return Optional.of(new Violation(NOT_EXACTLY_ONCE, read, "a record appears twice"));
    }
    Map<Long, Operation> writes =
        Stream.concat(history.on(read.key(), "append"), history.on(read.key(), "update"))
            .collect(toMap(Operation::begin, write -> write));
    Map<String, Long> lastByProcess = new HashMap<>();
    for (long id : records) {
      Operation write = writes.get(id);
      if (write == null || read.precedes(write)) {
        return Optional.of(new Violation(CORRUPT_DATA, read, "record " + id + " was not written"));
      }
      if (lastByProcess.merge(write.process(), id, Math::max) > id) {
        return Optional.of(new Violation(CORRUPT_DATA, read, "record " + id + " is out of order"));
      }
    }
    return acknowledgedBefore(history, read)
        .filter(write -> !present.contains(write.begin()))
        .findFirst()
        .map(write -> new Violation(LOST_WRITE, read, "missing the record of " + write));
  }

  private static Stream<Operation> acknowledgedBefore(History history, Operation read) {
    Map<String, Long> lastSyncs =
        history
            .on(read.key(), "sync")
            .filter(sync -> sync.succeeded() && sync.precedes(read))
            .collect(toMap(Operation::descriptor, Operation::begin, Math::max));
    return Stream.concat(
            history.on(read.key(), "update").filter(update -> update.precedes(read)),
            history
                .on(read.key(), "append")
                .filter(one -> one.end() < lastSyncs.getOrDefault(one.descriptor(), 0L)))
        .filter(Operation::succeeded);
  }
}
