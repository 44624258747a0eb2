package io.curvefs.e2e.consistency;

import static io.curvefs.e2e.consistency.Violation.Kind.UNEXPECTED_ERROR;

import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;

/** With default options calls wait through faults. They fail only for the reasons listed here. */
final class ErrorCheck {
  /** Half the session lease: no session expires during a shorter operation. */
  private static final Duration SESSION_LOSS_MIN = Duration.ofSeconds(10);

  private ErrorCheck() {}

  static Stream<Violation> violations(History history, Set<String> hostsWithTimeouts) {
    List<Operation> crashes = history.successful("crash").toList();
    List<Operation> restarts = history.successful("restart").toList();
    return history
        .all()
        .filter(one -> !one.succeeded())
        .filter(one -> crashes.stream().noneMatch(crash -> interrupted(crash, one)))
        .filter(one -> !(isEio(one) && hostsWithTimeouts.contains(one.host())))
        .filter(one -> !RestartCheck.lostUnflushedData(history, restarts, one))
        .filter(one -> !lostLock(history, one) && !lostRemovedFile(history, one))
        .filter(one -> !mappedTruncatedFile(history, one))
        .filter(one -> !ImmutableCheck.isFirstEstale(history, one))
        .map(one -> new Violation(UNEXPECTED_ERROR, one, one.has("end") ? "failed" : "hung"));
  }

  private static boolean isEio(Operation failed) {
    return failed.text("error").equals("EIO");
  }

  private static boolean interrupted(Operation crash, Operation failed) {
    return crash.host().equals(failed.host()) && crash.overlaps(failed);
  }

  /** A page fault fails beyond the end of a file, as on a local disk. */
  private static boolean mappedTruncatedFile(History history, Operation failed) {
    return failed.type().equals("read")
        && failed.isMapped()
        && isEio(failed)
        && failed.directory().equals("overwrite")
        && history.on(failed.key(), "publish").anyMatch(failed::overlaps);
  }

  /** The holder's session expired, and another host took the lock. */
  private static boolean lostLock(History history, Operation failed) {
    return failed.type().equals("update")
        && isEio(failed)
        && failed.has("acquired")
        && failed.lasted(SESSION_LOSS_MIN)
        && history
            .on(failed.key(), "update")
            .filter(other -> other.has("acquired") && !other.host().equals(failed.host()))
            .map(other -> other.number("acquired"))
            .anyMatch(acquired -> acquired > failed.begin() && acquired < failed.end());
  }

  /** The reader's session expired after its open, and another host removed the file. */
  private static boolean lostRemovedFile(History history, Operation failed) {
    return Set.of("read", "walk").contains(failed.type())
        && Set.of("EIO", "ESTALE", "ENOENT").contains(failed.text("error"))
        && failed.has("acquired")
        && failed.lasted(SESSION_LOSS_MIN)
        && history
            .on(failed.key(), failed.type().equals("walk") ? "remove" : "publish")
            .anyMatch(removal -> removal.overlaps(failed) && !removal.host().equals(failed.host()));
  }
}
