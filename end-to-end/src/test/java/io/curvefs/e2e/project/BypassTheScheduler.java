package io.curvefs.e2e.project;

import com.tngtech.archunit.core.domain.JavaAccess;
import com.tngtech.archunit.core.domain.JavaClass;
import com.tngtech.archunit.lang.ArchCondition;
import com.tngtech.archunit.lang.ConditionEvents;
import com.tngtech.archunit.lang.SimpleConditionEvent;
import java.util.regex.Pattern;

/**
 * Finds uses of clocks, timers, threads, waits, random numbers and sockets that do not go through
 * {@code Scheduler} or {@code Network}. {@code SecureRandom} is allowed, for secrets.
 */
final class BypassTheScheduler extends ArchCondition<JavaClass> {
  private static final String CONCURRENT = "java.util.concurrent.";

  /** Matches the full names of fields, methods and constructors. */
  private static final Pattern FORBIDDEN =
      Pattern.compile(
          String.join(
              "|",
              // clocks
              "java.lang.System.(nanoTime|currentTimeMillis)",
              "java.time.\\w+.(now|system)",
              "io.curvefs.runtime.time.\\w+.SYSTEM",
              "io.curvefs.runtime.rpc.Deadline.in\\(java.time.Duration\\)",
              // threads and timers
              "java.lang.Thread.(<init>|sleep|join|yield|onSpinWait)",
              "java.util.Timer\\.",
              CONCURRENT + "(Executors|ForkJoinPool|\\w*ThreadPoolExecutor)\\.",
              CONCURRENT + "CompletableFuture.(delayedExecutor|orTimeout|completeOnTimeout)",
              CONCURRENT + "Complet\\w+.\\w+Async\\((?!.*Executor\\))",
              ".*\\.parallel(Stream)?\\(\\)",
              // waits
              ".*\\.wait\\((long)?\\)",
              CONCURRENT + "\\w*Future.(get|join)\\(",
              CONCURRENT + "TimeUnit.(sleep|timed)",
              CONCURRENT + "(Semaphore.<init>|CountDownLatch|CyclicBarrier|Phaser)",
              CONCURRENT + "\\w+.(take|awaitTermination|invokeAll|invokeAny)\\(",
              CONCURRENT + "\\w*Blocking\\w+.(put\\(|.*TimeUnit\\))",
              CONCURRENT + "locks.(LockSupport|Condition)",
              // random numbers
              "java.lang.Math.random",
              "java.util.(UUID.randomUUID|\\w*Random.<init>\\(\\))",
              "java.util.Collections.shuffle\\(java.util.List\\)",
              CONCURRENT + "ThreadLocalRandom",
              // sockets
              "java.net.\\w*Socket\\.",
              "io.curvefs.runtime.rpc.(RpcClient|RpcServer|Network.TCP)\\b"));

  BypassTheScheduler() {
    super("bypass their Scheduler or Network");
  }

  @Override
  public void check(JavaClass item, ConditionEvents events) {
    for (JavaAccess<?> access : item.getAccessesFromSelf()) {
      boolean isForbidden = FORBIDDEN.matcher(access.getTarget().getFullName()).lookingAt();
      events.add(new SimpleConditionEvent(item, isForbidden, access.getDescription()));
    }
  }
}
