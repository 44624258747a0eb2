package io.curvefs.e2e.consistency;

import java.util.List;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.Stream;

/** Runs all checks over a history. */
final class Checker {
  private Checker() {}

  /**
   * @param hostsWithTimeouts hosts whose mount options allow EIO during an outage
   */
  static List<Violation> violations(History history, Set<String> hostsWithTimeouts) {
    return Stream.of(
            VersionCheck.violations(history),
            OpenReaderCheck.violations(history),
            LogCheck.violations(history),
            LockCheck.violations(history),
            NameCheck.violations(history),
            RemovalCheck.violations(history),
            ImmutableCheck.violations(history),
            ReplacedPathCheck.violations(history),
            TreeCheck.violations(history),
            RestartCheck.violations(history),
            ErrorCheck.violations(history, hostsWithTimeouts))
        .flatMap(Function.identity())
        .toList();
  }
}
