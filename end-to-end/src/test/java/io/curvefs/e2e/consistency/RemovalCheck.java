package io.curvefs.e2e.consistency;

import static io.curvefs.e2e.consistency.Violation.Kind.NOT_EXACTLY_ONCE;
import static io.curvefs.e2e.consistency.Violation.Kind.STALE_NAME;
import static java.util.Comparator.comparingLong;
import static java.util.stream.Collectors.groupingBy;

import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Names that several hosts create, move and unlink: a move or unlink finds its name if and only if
 * the name existed at some moment of the call. {@link ErrorCheck} rejects every other outcome, such
 * as ESTALE.
 */
final class RemovalCheck {
  private RemovalCheck() {}

  static Stream<Violation> violations(History history) {
    Map<String, List<Operation>> additions =
        possiblyApplied(history, "create", "move")
            .collect(groupingBy(one -> one.has("to") ? one.text("to") : one.key()));
    Map<String, List<Operation>> removals =
        possiblyApplied(history, "unlink", "move").collect(groupingBy(Operation::key));
    return Stream.concat(history.successful("unlink"), history.successful("move"))
        .flatMap(
            call ->
                check(
                    call,
                    additions.getOrDefault(call.key(), List.of()),
                    removals.getOrDefault(call.key(), List.of()))
                    .stream());
  }

  private static Stream<Operation> possiblyApplied(History history, String... types) {
    List<String> wanted = List.of(types);
    return history.all().filter(one -> wanted.contains(one.type()) && !foundNothing(one));
  }

  private static boolean foundNothing(Operation call) {
    return call.text("saw").equals("absent");
  }

  private static Optional<Violation> check(
      Operation call, List<Operation> additions, List<Operation> removals) {
    if (foundNothing(call)) {
      return lastBefore(call, additions)
          .filter(added -> !anyBetween(added.begin(), call, removals))
          .map(added -> new Violation(STALE_NAME, call, "missed the name of " + added));
    }
    long absentSince = lastBefore(call, removals).map(Operation::begin).orElse(0L);
    return anyBetween(absentSince, call, additions)
        ? Optional.empty()
        : Optional.of(new Violation(NOT_EXACTLY_ONCE, call, "the name did not exist"));
  }

  private static Optional<Operation> lastBefore(Operation call, List<Operation> changes) {
    return changes.stream()
        .filter(one -> one.succeeded() && one.precedes(call))
        .max(comparingLong(Operation::begin));
  }

  /** Whether a change may have taken effect after a time and before the end of a call. */
  private static boolean anyBetween(long time, Operation call, List<Operation> changes) {
    return changes.stream()
        .anyMatch(one -> (!one.succeeded() || one.end() > time) && !call.precedes(one));
  }
}
