package io.curvefs.runtime.rpc;

import io.curvefs.proto.CoordinateRequest;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps one long poll open at the coordinator, which answers it early when a command has changed a
 * setting. The next poll confirms that this mount or metaserver has applied the change.
 *
 * @param request returns a watch request that identifies this process; empty while it cannot
 * @param apply fetches the settings, and completes when the work under older ones has ended
 * @param timer runs short tasks; the polls end when it is shut down
 */
public record SettingsWatcher(
    LeaderClient leaders,
    Supplier<Optional<CoordinateRequest.Builder>> request,
    Supplier<CompletableFuture<?>> apply,
    ScheduledExecutorService timer) {
  private static final Logger log = LoggerFactory.getLogger(SettingsWatcher.class);

  /** How long the coordinator holds a poll. Less than an attempt of {@link LeaderClient}. */
  public static final Duration POLL_WAIT = Duration.ofSeconds(3);

  private static final Duration POLL_TIMEOUT = Duration.ofSeconds(20);

  private static final int RETRY_MILLIS = 2000;

  public void start() {
    pollAfter(0, 0);
  }

  private void pollAfter(int millis, long finishedRound) {
    try {
      var unused = timer.schedule(() -> poll(finishedRound), millis, TimeUnit.MILLISECONDS);
    } catch (RejectedExecutionException e) {
      // the process is stopping
    }
  }

  private void poll(long finishedRound) {
    CoordinateRequest.Builder watch = request.get().orElse(null);
    if (watch == null) {
      pollAfter(RETRY_MILLIS, finishedRound);
      return;
    }
    watch.getWatchSettingsBuilder().setFinishedRound(finishedRound);
    var unused =
        leaders
            .coordinate(watch, POLL_TIMEOUT)
            .thenCompose(
                reply ->
                    reply.getSettingsRound() == 0
                        ? CompletableFuture.completedFuture(finishedRound)
                        : apply.get().thenApply(applied -> reply.getSettingsRound()))
            .whenComplete(
                (round, failure) -> {
                  if (failure == null) {
                    pollAfter(0, round);
                  } else {
                    log.debug("cannot watch the settings: {}", String.valueOf(failure));
                    pollAfter(RETRY_MILLIS, finishedRound);
                  }
                });
  }
}
