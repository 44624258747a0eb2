package io.curvefs.metaserver.coordinator.backup;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.FileSystem;
import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * What the coordinator's leader knows of the lifecycle rules of one file system's bucket. A harmful
 * rule counts until the rules are read without it. Does not block. Thread-safe.
 */
final class LifecycleRuleWatch {
  /** Stores apply their rules about once a day. */
  static final Duration INTERVAL = Duration.ofMinutes(5);

  private static final Logger log = LoggerFactory.getLogger(LifecycleRuleWatch.class);

  private final BucketBackupJob.Runner runner;
  private final Executor workers;
  private final LongSupplier nanoTime;
  private volatile String harmfulRule = "";

  @GuardedBy("this")
  private @Nullable CompletableFuture<CoordinateReply> check;

  @GuardedBy("this")
  private long checkedNanos;

  LifecycleRuleWatch(BucketBackupJob.Runner runner, Executor workers, LongSupplier nanoTime) {
    this.runner = runner;
    this.workers = workers;
    this.nanoTime = nanoTime;
    this.checkedNanos = nanoTime.getAsLong();
  }

  /** Describes the rule; empty if none is known. */
  String harmfulRule() {
    return harmfulRule;
  }

  /** A new leader checks at once, unless the creation of the file system has just done so. */
  synchronized void checkIfDue(FileSystem fileSystem, long nowSeconds) {
    if (nanoTime.getAsLong() - checkedNanos >= INTERVAL.toNanos()
        || (check == null
            && nowSeconds - fileSystem.getCreated().getSeconds() >= INTERVAL.toSeconds())) {
      check(fileSystem);
    }
  }

  /** Concurrent calls share one check. */
  @CanIgnoreReturnValue
  synchronized CompletableFuture<CoordinateReply> check(FileSystem fileSystem) {
    if (check == null || check.isDone()) {
      checkedNanos = nanoTime.getAsLong();
      check = CompletableFuture.supplyAsync(() -> read(fileSystem), workers);
    }
    return check.copy();
  }

  private CoordinateReply read(FileSystem fileSystem) {
    boolean isDenied = false;
    try {
      String found = runner.findHarmfulRule(fileSystem).orElse("");
      if (!found.isEmpty() && !found.equals(harmfulRule)) {
        log.error("in the bucket of '{}', {}: remove the rule", fileSystem.getName(), found);
      }
      harmfulRule = found;
    } catch (IOException e) {
      log.debug("the rules for '{}' are unknown: {}", fileSystem.getName(), e.getMessage());
      isDenied =
          e instanceof ObjectStoreException failure
              && failure.kind() == ObjectStoreException.Kind.ACCESS_DENIED;
    }
    return CoordinateReply.newBuilder()
        .setHarmfulLifecycleRule(harmfulRule)
        .setLifecycleRulesDenied(isDenied)
        .setKeepsOldVersions(runner.keepsOldVersions(fileSystem))
        .build();
  }
}
