package io.curvefs.client.file.volume;

import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.state.HandoverParticipant;
import io.curvefs.client.text.ByteSize;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.WriteIntent;
import io.curvefs.proto.WriterHost;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.time.Scheduler;
import java.time.Duration;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs the background work for a writer's {@link WriteIntents}: ends them, releases those of the
 * host's earlier boots, and names held space when the volumes are full. Thread-safe.
 */
final class WriteIntentKeeper implements AutoCloseable, HandoverParticipant {
  private static final Logger log = LoggerFactory.getLogger(WriteIntentKeeper.class);

  private static final long RETRY_NANOS = Duration.ofMinutes(1).toNanos();

  /** The checks never end, because an outage prolongs the session of the host's previous boot. */
  private static final long BOOT_CHECK_NANOS_MAX = Duration.ofHours(1).toNanos();

  private static final Duration CLOSE_WAIT_MAX = Duration.ofSeconds(15);
  private static final int HOSTS_LOGGED_MAX = 3;

  private final MetaClient meta;
  private final HostIdentity host;
  private final Scheduler scheduler;
  private final HeldSpaceClient held;
  private final ReuseRecorder reuse;
  private final WriteIntents intents;
  private final ScheduledExecutorService thread;
  private final AtomicBoolean isOutOfSpace = new AtomicBoolean();
  private volatile boolean isStarted;

  // Only the thread uses these.
  private long bootCheckNanos = RETRY_NANOS;
  private long nextCheckAt;
  private long nextReportAt;

  WriteIntentKeeper(MetaClient meta, VolumeDevices devices, HostIdentity host) {
    this.meta = meta;
    this.host = host;
    this.scheduler = meta.scheduler();
    this.held = new HeldSpaceClient(meta);
    this.reuse = new ReuseRecorder(meta, devices);
    WriteIntent template =
        WriteIntent.newBuilder()
            .setWriter(scheduler.random().nextLong())
            .setHost(
                WriterHost.newBuilder()
                    .setName(meta.host())
                    .setMachine(host.machine())
                    .setBoot(host.boot()))
            .build();
    this.intents =
        new WriteIntents(
            new RpcWriteIntentStore(meta, held, reuse),
            devices,
            meta.state(),
            template,
            RegisteredVolumeOpener.quarantineOf(meta.fileSystem()),
            scheduler::bootNanos);
    this.thread = scheduler.newScheduledPool("volume-intents", 1);
    this.nextCheckAt = scheduler.nanoTime();
    this.nextReportAt = nextCheckAt;
  }

  ReuseRecorder reuse() {
    return reuse;
  }

  WriteIntents intents() {
    return intents;
  }

  /** Must be called after the volumes are opened, and before the first write. */
  void start() {
    isStarted = true;
    thread.scheduleWithFixedDelay(this::runRound, 1, 1, TimeUnit.SECONDS);
  }

  /** Records that the volumes have no block for a write. Does not block. */
  void onOutOfSpace() {
    isOutOfSpace.set(true);
  }

  private void runRound() {
    try {
      intents.maintain();
      long now = scheduler.nanoTime();
      if (now - nextCheckAt >= 0) {
        nextCheckAt = now + RETRY_NANOS;
        for (HostHold hold : held.releaseEarlierBoots(host)) {
          log.info(
              "released {} that writes from before this host's reboot could reach",
              ByteSize.text(hold.reachableBytes()));
        }
        nextCheckAt = now + bootCheckNanos;
        bootCheckNanos = Math.min(2 * bootCheckNanos, BOOT_CHECK_NANOS_MAX);
      }
      if (now - nextReportAt >= 0 && isOutOfSpace.getAndSet(false)) {
        nextReportAt = now + RETRY_NANOS;
        held.list().stream()
            .filter(hold -> hold.heldBytes() > 0)
            .limit(HOSTS_LOGGED_MAX)
            .forEach(hold -> log.warn("the volumes are full (ENOSPC); {}", hold.describe()));
      }
    } catch (ErrorCodeException e) {
      log.debug("cannot update the write intents yet: {}", e.getMessage());
    } catch (RuntimeException e) {
      log.error("updating the write intents failed", e);
    }
  }

  /** Ends the idle intents, which the next worker does not need. */
  @Override
  public void prepare() {
    try {
      intents.endIdle();
    } catch (ErrorCodeException e) {
      log.info("leaving write intents to the next worker: {}", e.getMessage());
    }
  }

  /** Ends all intents except those of unanswered writes. Idempotent. */
  @Override
  public void close() {
    thread.shutdownNow();
    if (!isStarted) {
      return;
    }
    isStarted = false;
    Deadline deadline = Deadline.in(scheduler, CLOSE_WAIT_MAX);
    while (!(intents.stop() && thread.isTerminated()) && !deadline.hasPassed()) {
      scheduler.pause(Duration.ofMillis(5));
    }
    try {
      if (!thread.isTerminated() || !meta.hasSession()) {
        throw new ErrorCodeException(ErrorCode.UNREACHABLE);
      }
      meta.space().resolveInDoubt(); // or such a request could store its intent afterwards
      intents.maintain();
    } catch (ErrorCodeException e) {
      log.warn(
          "cannot tell the metaservers that this host's writes are over ({}): 'curvefs volume usage' shows any space that stays held",
          e.getMessage());
    }
  }
}
