package io.curvefs.client.mount;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.concurrent.Phaser;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReentrantLock;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(60)
class WorkerHeartbeatTest {
  private final WorkerHeartbeat heartbeat = new WorkerHeartbeat();

  @Test
  void a_jvm_that_only_collects_garbage_is_unhealthy() {
    assertThat(heartbeat.isHealthy(100_000, 50_000)).isTrue();
    assertThat(heartbeat.isHealthy(103_000, 52_900)).isFalse();
    assertThat(heartbeat.isHealthy(106_000, 53_000)).isTrue();
  }

  @Test
  void a_jvm_is_unhealthy_while_it_has_a_deadlock() throws InterruptedException {
    ReentrantLock first = new ReentrantLock();
    ReentrantLock second = new ReentrantLock();
    Phaser bothHeld = new Phaser(2);
    Thread one = new Thread(() -> lockBoth(first, second, bothHeld));
    Thread other = new Thread(() -> lockBoth(second, first, bothHeld));
    one.start();
    other.start();
    try {
      while (!isParkedOn(second, one) || !isParkedOn(first, other)) {
        one.join(10);
      }
      assertThat(heartbeat.isHealthy(1000, 0)).isFalse();
    } finally {
      one.interrupt();
      other.join();
    }
    assertThat(heartbeat.isHealthy(2000, 0)).isTrue();
  }

  private static boolean isParkedOn(ReentrantLock lock, Thread thread) {
    return lock.hasQueuedThread(thread) && thread.getState() == Thread.State.WAITING;
  }

  private static void lockBoth(Lock outer, Lock inner, Phaser bothHeld) {
    outer.lock();
    try {
      bothHeld.arriveAndAwaitAdvance();
      inner.lockInterruptibly();
      inner.unlock();
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    } finally {
      outer.unlock();
    }
  }
}
