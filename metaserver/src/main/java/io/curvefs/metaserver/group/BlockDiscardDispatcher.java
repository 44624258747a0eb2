package io.curvefs.metaserver.group;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.state.BlockRangeProtoConverter;
import io.curvefs.proto.Discard;
import io.curvefs.space.BlockRange;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Offers the blocks of expired quarantine rows to mounts, which discard them on the volumes before
 * they are freed. Each row is handed out once, to one session. The state lasts one term, so nothing
 * has to survive a leader change. Thread-safe.
 *
 * <p>A block is never discarded after it has been reallocated. A client starts a discard within a
 * quarter of the quarantine after sending its request, measured by its monotonic clock; a discard
 * that it has abandoned may still reach the device within two thirds. The leader hands out a row
 * after that request was sent and, unless the discard is reported done, holds the row for a full
 * quarantine. So a client that was paused or got a late response sees its deadline pass before the
 * row is released. A later leader does not know which rows were handed out, but it restarts their
 * waiting period, which is longer than a quarantine. The preceding read barrier keeps a deposed
 * leader from handing out rows.
 */
public final class BlockDiscardDispatcher {
  /**
   * Mounts poll at least every ten seconds, so no poll within this time means that none will come.
   */
  private static final Duration POLL_TIMEOUT = Duration.ofSeconds(15);

  /**
   * Maximum time to hold an offer for mounts that poll but are busy, because an allocation may be
   * waiting for the blocks.
   */
  private static final Duration OFFER_TIMEOUT = Duration.ofMinutes(3);

  private static final int OFFERS_MAX = 10_000;

  private final LongSupplier nanoTime;

  /** Offers by row key, oldest first. */
  @GuardedBy("this")
  private final Map<ByteString, DiscardOffer> offers = new LinkedHashMap<>();

  /**
   * Time of the last poll, by file system. Before the first poll, the time at which a row first
   * became available.
   */
  @GuardedBy("this")
  private final Map<Integer, Long> lastPolledAt = new HashMap<>();

  /** Rows approved by {@link #mayRelease} whose release has no known outcome yet. */
  @GuardedBy("this")
  private final Set<ByteString> releasing = new HashSet<>();

  private static final class DiscardOffer {
    final int fileSystem;
    final BlockRange range;
    long since;
    @Nullable SessionId handedTo;
    boolean done;

    DiscardOffer(int fileSystem, BlockRange range, long since) {
      this.fileSystem = fileSystem;
      this.range = range;
      this.since = since;
    }
  }

  public BlockDiscardDispatcher(LongSupplier nanoTime) {
    this.nanoTime = nanoTime;
  }

  /**
   * Returns whether a row may be released. If so, it is never handed out again; if not, it is
   * offered for discard.
   *
   * @param key the key of a row whose quarantine has expired
   */
  public synchronized boolean mayRelease(
      int fileSystem, ByteString key, BlockRange range, Duration quarantine) {
    if (releasing.contains(key)) {
      // the release entry may still be in flight, and the blocks may soon be reallocated
      return true;
    }
    long now = nanoTime.getAsLong();
    DiscardOffer offer = offers.get(key);
    if (offer == null) {
      long since = now - lastPolledAt.computeIfAbsent(fileSystem, id -> now);
      boolean wanted = since <= POLL_TIMEOUT.toNanos() && offers.size() < OFFERS_MAX;
      if (wanted) {
        offers.put(key, new DiscardOffer(fileSystem, range, now));
      } else {
        releasing.add(key);
      }
      return !wanted;
    }
    boolean hasPollingMount =
        now - lastPolledAt.getOrDefault(fileSystem, offer.since) <= POLL_TIMEOUT.toNanos();
    Duration timeout =
        offer.handedTo != null ? quarantine : hasPollingMount ? OFFER_TIMEOUT : POLL_TIMEOUT;
    boolean may = offer.done || now - offer.since > timeout.toNanos();
    if (may) {
      offers.remove(key);
      releasing.add(key);
    }
    return may;
  }

  /**
   * Signals that every approved row has been released, or can no longer be released by an entry
   * proposed earlier.
   */
  public synchronized void released() {
    releasing.clear();
  }

  /**
   * Resets a file system that has no mounts, so that the next mount is offered all of its rows.
   * Rows that a session may still be discarding stay assigned to it.
   */
  public synchronized void onUnmounted(int fileSystem, Duration quarantine) {
    long now = nanoTime.getAsLong();
    lastPolledAt.remove(fileSystem);
    offers
        .values()
        .removeIf(
            offer ->
                offer.fileSystem == fileSystem
                    && (offer.handedTo == null || now - offer.since > quarantine.toNanos()));
  }

  /** Hands out rows to a session, which discards their blocks and then calls {@link #done}. */
  public synchronized List<Discard> handOut(int fileSystem, SessionId session, int rangesMax) {
    long now = nanoTime.getAsLong();
    lastPolledAt.put(fileSystem, now);
    List<Discard> handed = new ArrayList<>();
    for (Map.Entry<ByteString, DiscardOffer> entry : offers.entrySet()) {
      DiscardOffer offer = entry.getValue();
      if (handed.size() >= rangesMax) {
        break;
      }
      if (offer.fileSystem == fileSystem && offer.handedTo == null) {
        offer.handedTo = session;
        offer.since = now;
        handed.add(
            Discard.newBuilder()
                .setKey(entry.getKey())
                .setRange(BlockRangeProtoConverter.message(offer.range))
                .build());
      }
    }
    return handed;
  }

  /** Records that a session has finished with the rows and has no discards of them in flight. */
  public synchronized void done(SessionId session, List<ByteString> keys) {
    for (ByteString key : keys) {
      DiscardOffer offer = offers.get(key);
      if (offer != null && session.equals(offer.handedTo)) {
        offer.done = true;
      }
    }
  }
}
