package io.curvefs.runtime.time;

import io.curvefs.proto.Timestamp;
import io.curvefs.runtime.libc.LibC;
import io.curvefs.runtime.libc.NativeMemory;
import io.netty.util.concurrent.DefaultThreadFactory;
import java.lang.management.ManagementFactory;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.Semaphore;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.LockSupport;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;

/** See {@link Scheduler#SYSTEM}. */
final class SystemScheduler implements Scheduler {
  private static final ThreadLocal<BootClock> BOOT_CLOCKS = ThreadLocal.withInitial(BootClock::new);

  /** Each use of a lease reads this clock, and passing an array would cost more than the call. */
  private static final class BootClock {
    private static final int CLOCK_BOOTTIME = 7;

    private final ByteBuffer time =
        ByteBuffer.allocateDirect(2 * Long.BYTES).order(ByteOrder.nativeOrder());
    private final long address = NativeMemory.address(time);

    long read() {
      LibC.INSTANCE.clock_gettime(CLOCK_BOOTTIME, address);
      return time.getLong(0) * 1_000_000_000 + time.getLong(Long.BYTES);
    }
  }

  /** Initialized on first use, because loading the provider delays the start of a command. */
  private static final class Entropy {
    static final RandomGenerator GENERATOR = new SecureRandom();

    private Entropy() {}
  }

  @Override
  public Timestamp now() {
    return WallClock.SYSTEM.now();
  }

  @Override
  public long nanoTime() {
    return System.nanoTime();
  }

  @Override
  public long bootNanos() {
    return BOOT_CLOCKS.get().read();
  }

  @Override
  public long threadCpuNanos() {
    return ManagementFactory.getThreadMXBean().getCurrentThreadCpuTime();
  }

  @Override
  public int cores() {
    return Runtime.getRuntime().availableProcessors();
  }

  @Override
  public RandomGenerator random() {
    return Entropy.GENERATOR;
  }

  @Override
  public ScheduledExecutorService newScheduledPool(String name, int threads) {
    return Executors.newScheduledThreadPool(
        PoolSize.of(threads), new DefaultThreadFactory(name, true));
  }

  @Override
  public ExecutorService newPool(String name, int threads, int queueMax) {
    return new ThreadPoolExecutor(
        PoolSize.of(threads),
        PoolSize.of(threads),
        0,
        TimeUnit.SECONDS,
        new ArrayBlockingQueue<>(queueMax),
        new DefaultThreadFactory(name, true),
        (task, pool) -> {
          throw pool.isShutdown()
              ? new RejectedExecutionException("the " + name + " pool is stopping")
              : new QueueFullException(name);
        });
  }

  @Override
  public ExecutorService newCachedPool(String name) {
    return Executors.newCachedThreadPool(new DefaultThreadFactory(name, true));
  }

  @Override
  public ExecutorService newElasticPool(String name, int threadsMax) {
    return EagerThreadPool.of(name, PoolSize.of(threadsMax));
  }

  @Override
  public Semaphore newSemaphore(int permits, boolean isFair) {
    return new Semaphore(permits, isFair);
  }

  @Override
  public Executor after(Duration delay) {
    return delay.isZero()
        ? ForkJoinPool.commonPool()
        : CompletableFuture.delayedExecutor(delay.toNanos(), TimeUnit.NANOSECONDS);
  }

  @Override
  public <T extends @Nullable Object> CompletableFuture<T> completeOnTimeout(
      CompletableFuture<T> future, T value, Duration timeout) {
    return future.completeOnTimeout(value, timeout.toNanos(), TimeUnit.NANOSECONDS);
  }

  @Override
  public <T extends @Nullable Object> CompletableFuture<T> orTimeout(
      CompletableFuture<T> future, Duration timeout) {
    return future.orTimeout(timeout.toNanos(), TimeUnit.NANOSECONDS);
  }

  @Override
  public <T extends @Nullable Object> T await(CompletableFuture<T> future)
      throws InterruptedException, ExecutionException {
    return future.get();
  }

  @Override
  public <T extends @Nullable Object> T await(CompletableFuture<T> future, Duration timeout)
      throws InterruptedException, ExecutionException, TimeoutException {
    return future.get(timeout.toNanos(), TimeUnit.NANOSECONDS);
  }

  @Override
  public <T extends @Nullable Object> T join(CompletableFuture<T> future) {
    return future.join();
  }

  @Override
  public void waitOn(Object monitor, long nanos) throws InterruptedException {
    TimeUnit.NANOSECONDS.timedWait(monitor, nanos);
  }

  @Override
  public void signalAll(Object monitor) {
    monitor.notifyAll();
  }

  @Override
  public void pause(Duration duration) {
    long end = System.nanoTime() + duration.toNanos();
    for (long left = duration.toNanos();
        left > 0 && !Thread.currentThread().isInterrupted();
        left = end - System.nanoTime()) {
      LockSupport.parkNanos(left);
    }
  }
}
