package io.curvefs.e2e.consistency;

import static io.curvefs.e2e.consistency.Violation.Kind.LOST_WRITE;
import static io.curvefs.e2e.consistency.Violation.Kind.NOT_EXACTLY_ONCE;

import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/** Namespace operations take effect exactly once, and exclusive creation has one winner. */
final class NameCheck {
  private NameCheck() {}

  static Stream<Violation> violations(History history) {
    List<Operation> winners = history.successful("claim").filter(NameCheck::won).toList();
    return Stream.concat(
        history.successful("claim").flatMap(claim -> checkClaim(history, claim).stream()),
        history
            .successful("list")
            .flatMap(
                list ->
                    list.key().equals("claims")
                        ? checkClaims(history, winners, list)
                        : checkScratch(history, list)));
  }

  private static boolean won(Operation claim) {
    return claim.text("won").equals("True");
  }

  private static boolean mayExist(History history, String path, Operation observer) {
    return history
        .on(path, "claim")
        .anyMatch(claim -> !observer.precedes(claim) && (won(claim) || !claim.has("won")));
  }

  private static Optional<Violation> checkClaim(History history, Operation claim) {
    if (won(claim)) {
      return history
          .on(claim.key(), "claim")
          .filter(other -> won(other) && other.begin() < claim.begin())
          .findFirst()
          .map(other -> new Violation(NOT_EXACTLY_ONCE, claim, "also created by " + other));
    }
    return mayExist(history, claim.key(), claim)
        ? Optional.empty()
        : Optional.of(new Violation(NOT_EXACTLY_ONCE, claim, "EEXIST without another creator"));
  }

  private static Stream<Violation> checkClaims(
      History history, List<Operation> winners, Operation list) {
    Set<String> paths = Set.copyOf(list.items().stream().map(name -> "claims/" + name).toList());
    if (paths.size() < list.items().size()) {
      return Stream.of(new Violation(NOT_EXACTLY_ONCE, list, "a name appears twice"));
    }
    return Stream.concat(
        winners.stream()
            .filter(claim -> claim.precedes(list) && !paths.contains(claim.key()))
            .map(claim -> new Violation(LOST_WRITE, list, "missing the name of " + claim)),
        paths.stream()
            .filter(path -> !mayExist(history, path, list))
            .map(path -> new Violation(NOT_EXACTLY_ONCE, list, path + " was not created")));
  }

  /** A cycle removes every name that it creates; they all start with its id. */
  private static Stream<Violation> checkScratch(History history, Operation list) {
    List<String> names = list.items();
    return history
        .successful("cycle")
        .filter(cycle -> cycle.precedes(list))
        .filter(cycle -> names.stream().anyMatch(name -> name.startsWith("" + cycle.begin())))
        .map(cycle -> new Violation(NOT_EXACTLY_ONCE, list, "a name remains of " + cycle));
  }
}
