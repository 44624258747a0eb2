package io.curvefs.client.file.volume;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.meta.session.BlockReservationClient.StoredIntent;
import io.curvefs.id.SessionId;
import io.curvefs.proto.EndWriteIntents;
import io.curvefs.proto.WriteIntent;
import io.curvefs.space.BlockRange;
import io.curvefs.space.BlockRangeMap;
import java.time.Duration;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/** One process's write intents in one Raft group. Sends no requests. Thread-safe. */
final class GroupIntents {
  /** An intent that no write has used for this long is ended, so that a lost host holds little. */
  private static final long IDLE_NANOS = Duration.ofSeconds(10).toNanos();

  /** The fields that all intents of the process share. */
  private final WriteIntent template;

  private final long lifetimeNanos;
  private final LongSupplier nanoTime;

  /** All that the metaservers may have, by serial. */
  @GuardedBy("this")
  private final Map<Long, Intent> intents = new TreeMap<>();

  /** Those under which a write may start. */
  @GuardedBy("this")
  private final BlockRangeMap<Intent> usable = new BlockRangeMap<>();

  @GuardedBy("this")
  private final BitSet slots = new BitSet();

  @GuardedBy("this")
  private long lastSerial;

  @GuardedBy("this")
  private long endedAt;

  /** Its mutable fields are guarded by its {@link GroupIntents}. */
  static final class Intent {
    /** Without the ranges. */
    final WriteIntent message;

    private final long createdAt;
    private long usedAt;

    /** The writes that need it, and its own request while that is in flight. */
    private int users = 1;

    /** The session that stored it; null if no write may start under it. */
    private @Nullable SessionId session;

    /** Null until the metaservers have stored it. */
    private @Nullable StoredIntent reply;

    /** Whether its sender has declared that it changes no part of a block. */
    private boolean isOfWholeBlocks;

    private Intent(WriteIntent message, long now) {
      this.message = message;
      this.createdAt = now;
      this.usedAt = now;
    }
  }

  /**
   * @param lifetime for how long writes may start under one intent. Shorter than the quarantine, so
   *     that a healthy mount delays no reuse
   */
  GroupIntents(WriteIntent template, Duration lifetime, LongSupplier nanoTime) {
    this.template = template;
    this.lifetimeNanos = lifetime.toNanos();
    this.nanoTime = nanoTime;
    this.endedAt = nanoTime.getAsLong();
  }

  /**
   * Creates an intent for the caller to send, and later to {@link #release}.
   *
   * @param purpose has the fields that say what the intent allows
   */
  synchronized Intent create(WriteIntent purpose) {
    int slot = slots.nextClearBit(0);
    slots.set(slot);
    Intent intent =
        new Intent(
            template.toBuilder().mergeFrom(purpose).setSlot(slot).setSerial(++lastSerial).build(),
            nanoTime.getAsLong());
    intents.put(lastSerial, intent);
    return intent;
  }

  /** Lets writes use an intent that the metaservers have stored. */
  synchronized void stored(
      Intent intent, StoredIntent reply, List<BlockRange> ranges, boolean isOfWholeBlocks) {
    intent.session = reply.session();
    intent.reply = reply;
    intent.isOfWholeBlocks = isOfWholeBlocks;
    ranges.forEach(range -> usable.put(range, intent));
  }

  /**
   * Returns intents that cover all of a range, or none. The caller must {@link #release} them.
   *
   * @param isCurrent tests their sessions, because an admin may have ended the intents of an
   *     earlier one
   */
  List<Intent> acquire(BlockRange range, Predicate<SessionId> isCurrent) {
    List<Intent> found = new ArrayList<>();
    List<SessionId> sessions = new ArrayList<>();
    int covered = 0;
    synchronized (this) {
      for (BlockRangeMap.Part<Intent> part : usable.within(range)) {
        Intent intent = part.value();
        intent.users++;
        intent.usedAt = nanoTime.getAsLong();
        found.add(intent);
        sessions.add(Objects.requireNonNull(intent.session));
        covered += part.range().count();
      }
    }
    if (covered == range.count() && sessions.stream().allMatch(isCurrent)) {
      return found;
    }
    found.forEach(this::release);
    return List.of();
  }

  /** Whether a stored intent lets this process overwrite committed blocks in place. */
  synchronized boolean allows(Intent intent, Overwrite write, BlockRange blocks) {
    StoredIntent reply = Objects.requireNonNull(intent.reply);
    return switch (write) {
      case WHOLE ->
          reply.blocksOfSoleWriters().stream()
              .noneMatch(
                  range -> blocks.overlaps(new BlockRange(range.getAddress(), range.getCount())));
      case REPEATING -> !intent.isOfWholeBlocks && !reply.hasLiveRival();
      case PART -> !intent.isOfWholeBlocks && !reply.isShared();
    };
  }

  /** Whether a new intent could let this process change parts of blocks, and these do not. */
  synchronized boolean areOnlyOfWholeBlocks(List<Intent> stored) {
    return stored.stream().anyMatch(intent -> intent.isOfWholeBlocks)
        && stored.stream().noneMatch(intent -> Objects.requireNonNull(intent.reply).hasLiveRival());
  }

  /** Whether some of these were asked for a change of a part of a block. */
  synchronized boolean haveParts(List<Intent> stored) {
    return stored.stream().anyMatch(intent -> !intent.isOfWholeBlocks);
  }

  /** Makes later writes to these blocks store a new intent. */
  synchronized void forget(List<BlockRange> ranges) {
    ranges.forEach(usable::remove);
  }

  synchronized void retain(Intent intent) {
    intent.users++;
  }

  synchronized void release(Intent intent) {
    intent.users--;
  }

  /** Stops the use of old intents, or of all. */
  synchronized void retire(boolean all) {
    long now = nanoTime.getAsLong();
    for (Intent intent : intents.values()) {
      if (all || now - intent.createdAt >= lifetimeNanos || now - intent.usedAt >= IDLE_NANOS) {
        intent.session = null;
      }
    }
    usable.removeIf(intent -> intent.session == null);
  }

  /**
   * Stops the use of the intents that allow overwrites and are older than a backup.
   *
   * @return whether there are any, so that the backup waits for their end
   */
  synchronized boolean retireBefore(long backup) {
    List<Intent> older =
        intents.values().stream()
            .filter(one -> one.message.getMayOverwrite() && one.message.getBackup() < backup)
            .toList();
    older.forEach(intent -> intent.session = null);
    usable.removeIf(intent -> intent.session == null);
    return !older.isEmpty();
  }

  /** Whether enough time has passed since the last {@link #ended} to spend another log entry. */
  synchronized boolean isEndDue() {
    return nanoTime.getAsLong() - endedAt >= Math.min(IDLE_NANOS, lifetimeNanos) / 2;
  }

  /**
   * Returns the request that ends the intents which no write needs or can use. It also ends any
   * that arrived after an earlier such request.
   */
  synchronized EndWriteIntents toEnd() {
    EndWriteIntents.Builder end =
        EndWriteIntents.newBuilder().setWriter(template.getWriter()).setSerialMax(lastSerial);
    intents.forEach(
        (serial, intent) -> {
          if (intent.users == 0 && intent.session == null) {
            end.addSerials(serial);
          } else if (!intent.message.getUnanswered()) {
            end.addKeep(serial);
          }
        });
    return end.build();
  }

  synchronized void ended(EndWriteIntents end) {
    endedAt = nanoTime.getAsLong();
    for (long serial : end.getSerialsList()) {
      Intent intent = intents.remove(serial);
      if (intent != null) {
        slots.clear(intent.message.getSlot());
      }
    }
  }
}
