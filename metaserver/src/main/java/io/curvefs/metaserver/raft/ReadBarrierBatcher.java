package io.curvefs.metaserver.raft;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.runtime.rpc.RpcErrors;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Lets read barriers share read-index rounds, of which one is in flight at a time.
 *
 * <p>Invariant: a barrier passes only through a round that started after its mark was taken.
 * Thread-safe.
 */
public final class ReadBarrierBatcher {
  private final Supplier<CompletableFuture<@Nullable Void>> readIndex;
  private final Executor callbacks;
  private final AtomicInteger pending = new AtomicInteger();

  /** The barriers that wait for the next round. */
  @GuardedBy("this")
  private List<CompletableFuture<@Nullable Void>> waiting = new ArrayList<>();

  @GuardedBy("this")
  private boolean isInFlight;

  @GuardedBy("this")
  private long lastStarted;

  @GuardedBy("this")
  private long lastPassed;

  public ReadBarrierBatcher(
      Supplier<CompletableFuture<@Nullable Void>> readIndex, Executor callbacks) {
    this.readIndex = readIndex;
    this.callbacks = callbacks;
  }

  public synchronized long mark() {
    return lastStarted;
  }

  public int pending() {
    return pending.get();
  }

  public CompletableFuture<@Nullable Void> barrier(long mark) {
    CompletableFuture<@Nullable Void> passed = new CompletableFuture<>();
    synchronized (this) {
      if (lastPassed > mark) {
        return CompletableFuture.completedFuture(null);
      }
      pending.incrementAndGet();
      waiting.add(passed);
    }
    startIfIdle();
    return passed;
  }

  private void startIfIdle() {
    List<CompletableFuture<@Nullable Void>> batch;
    synchronized (this) {
      if (isInFlight || waiting.isEmpty()) {
        return;
      }
      isInFlight = true;
      lastStarted++;
      batch = waiting;
      waiting = new ArrayList<>();
    }
    CompletableFuture.completedFuture(readIndex)
        .thenCompose(Supplier::get) // the timer of a host that has closed throws
        .whenComplete((done, failure) -> finish(batch, failure));
  }

  private void finish(List<CompletableFuture<@Nullable Void>> batch, @Nullable Throwable failure) {
    synchronized (this) {
      isInFlight = false;
      if (failure == null) {
        lastPassed = lastStarted;
      }
    }
    startIfIdle();
    // Each barrier's read runs on the thread that completes it.
    for (CompletableFuture<@Nullable Void> passed : batch.subList(1, batch.size())) {
      callbacks.execute(() -> complete(passed, failure));
    }
    complete(batch.get(0), failure);
  }

  private void complete(CompletableFuture<@Nullable Void> passed, @Nullable Throwable failure) {
    pending.decrementAndGet();
    if (failure == null) {
      passed.complete(null);
    } else {
      passed.completeExceptionally(RpcErrors.unwrap(failure));
    }
  }
}
