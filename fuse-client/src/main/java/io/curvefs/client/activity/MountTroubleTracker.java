package io.curvefs.client.activity;

import io.curvefs.error.ErrorCodeException;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.proto.MountTrouble;
import io.curvefs.proto.MountTrouble.Kind;
import io.curvefs.proto.MountTroubles;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import java.util.stream.Collectors;

/**
 * Remembers the latest call that failed and the latest that stalled, for the mount's heartbeats.
 *
 * <p>Invariant: calls are observed where the kernel is answered, so no cause has to be foreseen to
 * be reported. The lower layers only add the explanation. Thread-safe, and never blocks.
 */
public final class MountTroubleTracker {
  /** A call that has waited this long has stalled. */
  public static final Duration STALL = Duration.ofSeconds(30);

  private static final Duration KEPT = Duration.ofDays(1);
  private static final int CAUSE_CHARS_MAX = 600;
  private static final String UNEXPLAINED =
      "no request of the mount has failed, so its storage, a local disk or a metaserver is slow or"
          + " hangs: read the mount's log, and run 'curvefs doctor DIR' on that host";

  private record Occurrence(String cause, Duration waited, long nanos) {}

  private final LongSupplier nanoTime;
  private final List<Supplier<Optional<String>>> waitCauses;
  private final Supplier<Optional<String>> storeProblem;
  private final Map<Kind, Occurrence> latest = new ConcurrentSkipListMap<>();

  /**
   * Creates a tracker. The suppliers must not block, and their texts name the fix.
   *
   * @param waitCauses for each service that a call can wait for, why it would have to
   * @param storeProblem why the object store cannot be used now
   */
  public MountTroubleTracker(
      LongSupplier nanoTime,
      List<Supplier<Optional<String>>> waitCauses,
      Supplier<Optional<String>> storeProblem) {
    this.nanoTime = nanoTime;
    this.waitCauses = List.copyOf(waitCauses);
    this.storeProblem = storeProblem;
  }

  /** Records the failure of a program's call, unless it is the program's own business. */
  public void onFailure(Throwable failure) {
    if (failure instanceof ErrorCodeException refused && !refused.needsAdmin()) {
      return;
    }
    String cause =
        failure instanceof IOException
            ? String.valueOf(failure.getMessage())
            : "internal error (%s): report it with the mount's log".formatted(failure);
    latest.put(Kind.FAILED_CALLS, new Occurrence(cause, Duration.ZERO, nanoTime.getAsLong()));
  }

  /** Takes the time for which the oldest call has waited, other than for a lock or another host. */
  public void onWait(Duration waited) {
    if (waited.compareTo(STALL) >= 0) {
      String causes =
          waitCauses.stream()
              .flatMap(service -> service.get().stream())
              .collect(Collectors.joining("; "));
      latest.put(
          Kind.STALLED_CALLS,
          new Occurrence(causes.isEmpty() ? UNEXPLAINED : causes, waited, nanoTime.getAsLong()));
    }
  }

  /** Returns the troubles of the last day. */
  public MountTroubles report() {
    MountTroubles.Builder report = MountTroubles.newBuilder();
    latest.forEach(
        (kind, occurrence) -> {
          Duration age = Duration.ofNanos(nanoTime.getAsLong() - occurrence.nanos);
          if (age.compareTo(KEPT) < 0) {
            report.addTroubles(
                trouble(kind, occurrence.cause)
                    .setAgeSeconds(Math.max(0, age.toSeconds()))
                    .setWaitSeconds(occurrence.waited.toSeconds()));
          }
        });
    storeProblem.get().ifPresent(cause -> report.addTroubles(trouble(Kind.UNUSABLE_STORE, cause)));
    return report.build();
  }

  /**
   * Leaves out request ids, so that equal causes can be recognized. Keeps both ends of a long
   * cause, because the fix is at its end.
   */
  private static MountTrouble.Builder trouble(Kind kind, String message) {
    String cause = ObjectStoreException.withoutRequestIds(message);
    int half = CAUSE_CHARS_MAX / 2;
    return MountTrouble.newBuilder()
        .setKind(kind)
        .setCause(
            cause.length() <= CAUSE_CHARS_MAX
                ? cause
                : cause.substring(0, half) + "..." + cause.substring(cause.length() - half));
  }
}
