package io.curvefs.client.file.volume;

import io.curvefs.client.meta.session.BlockReservationClient.StoredIntent;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.SessionId;
import io.curvefs.proto.EndWriteIntents;
import io.curvefs.proto.IntentBasis;
import io.curvefs.proto.WriteIntent;
import io.curvefs.space.BlockRange;
import io.curvefs.space.BlockRangeMap;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Predicate;
import java.util.stream.Stream;

/** The write intents of one Raft group, in memory. */
final class FakeWriteIntentStore implements WriteIntentStore {
  private final List<WriteIntent> stored = new ArrayList<>();
  private final Set<WriteIntent> ofWholeBlocks = new HashSet<>();
  final Set<Long> lostWriters = ConcurrentHashMap.newKeySet();
  volatile SessionId session = new SessionId(1);
  volatile Predicate<IntentBasis> isOutdated = basis -> false;
  volatile boolean isReachable = true;
  volatile long backup;
  final AtomicInteger requests = new AtomicInteger();

  private void request() throws ErrorCodeException {
    if (!isReachable) {
      throw new ErrorCodeException(ErrorCode.TIMED_OUT);
    }
    requests.incrementAndGet();
  }

  @Override
  public synchronized StoredIntent put(int group, WriteIntent intent, IntentBasis basis)
      throws ErrorCodeException {
    request();
    stored.removeIf(
        one -> one.getWriter() == intent.getWriter() && one.getSlot() == intent.getSlot());
    stored.add(intent);
    List<WriteIntent> others =
        stored.stream()
            .filter(other -> other.getWriter() != intent.getWriter())
            .filter(
                other -> ranges(other).anyMatch(range -> ranges(intent).anyMatch(range::overlaps)))
            .toList();
    List<WriteIntent> live =
        others.stream().filter(other -> !lostWriters.contains(other.getWriter())).toList();
    boolean hasLiveRival = !live.isEmpty() || (basis != null && isOutdated.test(basis));
    if (hasLiveRival || (basis != null && basis.getWholeBlocks())) {
      ofWholeBlocks.add(intent);
    }
    return new StoredIntent(
        session,
        hasLiveRival || !others.isEmpty(),
        hasLiveRival,
        live.stream()
            .filter(other -> !ofWholeBlocks.contains(other))
            .flatMap(other -> other.getRangesList().stream())
            .toList(),
        List.of());
  }

  @Override
  public long backupInProgress() {
    return backup;
  }

  private static Stream<BlockRange> ranges(WriteIntent intent) {
    return intent.getRangesList().stream()
        .map(range -> new BlockRange(range.getAddress(), range.getCount()));
  }

  @Override
  public synchronized void end(int group, EndWriteIntents end) throws ErrorCodeException {
    request();
    stored.removeIf(
        one ->
            one.getWriter() == end.getWriter()
                && (end.getSerialsList().contains(one.getSerial())
                    || (one.getSerial() <= end.getSerialMax()
                        && !one.getUnanswered()
                        && !end.getKeepList().contains(one.getSerial()))));
  }

  @Override
  public boolean isCurrent(SessionId one) {
    return one.equals(session);
  }

  /** Returns the number of blocks that have an intent. */
  synchronized int blocks() {
    BlockRangeMap<Boolean> all = new BlockRangeMap<>();
    stored.forEach(
        one ->
            one.getRangesList()
                .forEach(
                    range -> all.put(new BlockRange(range.getAddress(), range.getCount()), true)));
    return all.ranges().stream().mapToInt(BlockRange::count).sum();
  }
}
