package io.curvefs.csi;

import io.curvefs.cache.queue.AbandonableCallRunner;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Copies new lines of the mounts' log files to the container's log, prefixed with their volume. The
 * mounts write to files because those outlive the pod. Thread-safe.
 */
final class MountLogForwarder {
  private static final Logger log = LoggerFactory.getLogger(MountLogForwarder.class);
  private static final Duration POLL_INTERVAL = Duration.ofMillis(500);

  private final Consumer<String> output;
  private final Map<String, LogFileTail> tails = new ConcurrentHashMap<>();

  private MountLogForwarder(Consumer<String> output) {
    this.output = output;
  }

  /** Starts a forwarder that runs until the process exits. */
  static MountLogForwarder start(Consumer<String> output) {
    MountLogForwarder forwarder = new MountLogForwarder(output);
    AbandonableCallRunner.daemon("mount-logs", forwarder::run).start();
    return forwarder;
  }

  /** Follows a volume's log from its current end, unless it is followed already. */
  void follow(String volume, Path file) {
    tails.computeIfAbsent(
        volume, same -> new LogFileTail(file, line -> output.accept("[" + volume + "] " + line)));
  }

  /** Forwards the rest of a volume's log, even if the file was deleted. */
  void unfollow(String volume) {
    LogFileTail tail = tails.remove(volume);
    if (tail != null) {
      try {
        tail.close();
      } catch (IOException e) {
        log.warn("cannot read the end of the log of {}: {}", volume, e.toString());
      }
    }
  }

  private void run() {
    while (true) {
      tails.forEach(
          (volume, tail) -> {
            try {
              tail.poll();
            } catch (IOException e) {
              log.warn("the log of {} is no longer forwarded: {}", volume, e.toString());
              unfollow(volume);
            }
          });
      LockSupport.parkNanos(POLL_INTERVAL.toNanos());
    }
  }
}
