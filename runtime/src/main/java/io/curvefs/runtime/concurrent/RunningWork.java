package io.curvefs.runtime.concurrent;

import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;

/**
 * The work of one process that depends on a setting. Thread-safe.
 *
 * <p>Invariant: work reads or checks its setting after {@link #begin}. So after a change, it either
 * sees the new setting or is awaited by {@link #outdatedWorkEnded}.
 */
public final class RunningWork {
  private final Set<Work> running = Collections.synchronizedSet(new LinkedHashSet<>());

  /** One piece of work, which ends when it is closed. */
  public final class Work implements AutoCloseable {
    private final BooleanSupplier isCurrent;
    private final CompletableFuture<Boolean> ended = new CompletableFuture<>();

    private Work(BooleanSupplier isCurrent) {
      this.isCurrent = isCurrent;
    }

    public boolean isCurrent() {
      return isCurrent.getAsBoolean();
    }

    @Override
    public void close() {
      running.remove(this);
      ended.complete(true);
    }
  }

  /**
   * Registers work.
   *
   * @param isCurrent whether the setting that the work uses still applies; must not block
   */
  public Work begin(BooleanSupplier isCurrent) {
    Work work = new Work(isCurrent);
    running.add(work);
    return work;
  }

  /** Completes when all work has ended that now uses an outdated setting. */
  public CompletableFuture<Void> outdatedWorkEnded() {
    List<Work> all;
    synchronized (running) {
      all = new ArrayList<>(running);
    }
    return CompletableFuture.allOf(
        all.stream()
            .filter(work -> !work.isCurrent())
            .map(work -> work.ended)
            .toArray(CompletableFuture<?>[]::new));
  }
}
