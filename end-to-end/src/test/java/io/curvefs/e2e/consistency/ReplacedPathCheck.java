package io.curvefs.e2e.consistency;

import static io.curvefs.e2e.consistency.Violation.Kind.STALE_NAME;
import static java.util.stream.Collectors.toSet;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/**
 * Once a change to a name has returned, no call that starts later on any host resolves the old
 * name. Each key is a directory that is prepared once, and in which one name is replaced once.
 */
final class ReplacedPathCheck {
  /** Kernels cache no name of a directory that has changed within this time. */
  private static final Duration ACTIVE_MAX = Duration.ofSeconds(10);

  /** Leaves other hosts time to cache the name. */
  private static final Duration QUIET_MIN = Duration.ofSeconds(13);

  private ReplacedPathCheck() {}

  static Stream<Violation> violations(History history) {
    return Stream.concat(history.successful("resolve"), history.successful("use"))
        .filter(call -> !allowed(history, call).contains(call.text("saw")))
        .map(call -> new Violation(STALE_NAME, call, "expected " + allowed(history, call)));
  }

  private static List<String> allowed(History history, Operation call) {
    Optional<Operation> replace = history.on(call.key(), "replace").findFirst();
    if (replace.isEmpty() || call.precedes(replace.get())) {
      return List.of("old");
    }
    if (replace.get().succeeded() && replace.get().precedes(call)) {
      return List.of("new");
    }
    boolean takesTwoRenames =
        history.on(call.key(), "prepare").anyMatch(one -> one.text("style").equals("directory"));
    return takesTwoRenames ? List.of("old", "absent", "new") : List.of("old", "new");
  }

  /** Returns the cases that the history lacks, such as "quiet symlink chmod". */
  static List<String> missingCases(History history) {
    Set<String> exercised =
        history.successful("use").flatMap(use -> caseOf(history, use)).collect(toSet());
    List<String> missing = new ArrayList<>();
    for (String age : List.of("quiet", "active")) {
      for (String style : List.of("directory", "file", "symlink")) {
        for (String call : List.of("stat", "mmap", "unlink", "truncate", "chmod", "mkdir")) {
          missing.add(age + " " + style + " " + call);
        }
      }
    }
    missing.removeIf(one -> exercised.contains(one) || one.endsWith("file mkdir"));
    return missing;
  }

  /** Goes by the recorded times, because a fault can make an active directory quiet. */
  private static Stream<String> caseOf(History history, Operation use) {
    return history
        .on(use.key(), "prepare")
        .flatMap(
            prepare ->
                history
                    .on(use.key(), "replace")
                    .map(
                        replace ->
                            String.join(
                                " ",
                                age(prepare, replace),
                                prepare.text("style"),
                                use.text("using"))));
  }

  private static String age(Operation prepare, Operation replace) {
    if (replace.begin() - prepare.end() >= QUIET_MIN.toNanos()) {
      return "quiet";
    }
    return replace.begin() - prepare.begin() < ACTIVE_MAX.toNanos() ? "active" : "uncertain";
  }
}
