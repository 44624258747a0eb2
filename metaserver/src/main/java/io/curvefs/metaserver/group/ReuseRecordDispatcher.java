package io.curvefs.metaserver.group;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.state.BlockRangeProtoConverter;
import io.curvefs.metaserver.state.NamespaceRows;
import io.curvefs.metaserver.state.OverwriteRecords;
import io.curvefs.metaserver.state.ReuseRecords;
import io.curvefs.metaserver.state.ReuseRows;
import io.curvefs.metaserver.state.WriteIntentRows;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.proto.LatestBackup;
import io.curvefs.proto.ReuseRecord;
import io.curvefs.proto.ReuseState;
import io.curvefs.proto.StoredReuseRecord;
import io.curvefs.proto.SyncReuse;
import io.curvefs.proto.SyncReuseReply;
import io.curvefs.proto.VolumeHistory;
import io.curvefs.proto.WriteIntent;
import io.curvefs.space.BlockSpans;
import io.curvefs.space.ReuseSlot;
import java.time.Duration;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Has clients read and write one file system's {@linkplain ReuseRecords reuse records} for a Raft
 * group's leader, which cannot open the volumes. Lasts one term. Thread-safe.
 *
 * <p>A record is read once, and then always written whole. One session at a time gets a write. It
 * starts within a quarter of the quarantine, and the next session gets it after half of the
 * quarantine. A new leader releases nothing for a whole one, but an overwrite cannot wait that
 * long. So a write raises the generation by the term, and a client never replaces a higher
 * generation.
 */
public final class ReuseRecordDispatcher {
  /** Mounts poll at least every ten seconds. */
  private static final long SILENCE_NANOS = Duration.ofSeconds(15).toNanos();

  private final long term;
  private final LongSupplier nanoTime;

  @GuardedBy("this")
  private final Map<Integer, VolumeRecord> volumes = new TreeMap<>();

  @GuardedBy("this")
  private @Nullable Long syncedAt;

  /** The last polls for discards by a mount that records, and by one of release 0.9. */
  @GuardedBy("this")
  private @Nullable Long recorderPolledAt;

  @GuardedBy("this")
  private @Nullable Long olderMountPolledAt;

  @GuardedBy("this")
  private boolean isAcceptingLost;

  /** The highest {@code SyncReuse.begin_backup}. */
  @GuardedBy("this")
  private long requestedBackup;

  /** Once true, the rows need not be asked again. */
  private volatile boolean isCompared;

  private static final class VolumeRecord {
    /** What the volume has; null until it is read. */
    @Nullable ReuseRecord stored;

    @Nullable RecordWrite write;
    boolean isForked;
    @Nullable Long reachedAt;

    /** By the key of their quarantine row. */
    final Map<ByteString, ReuseRecords.Released> waiting = new LinkedHashMap<>();

    final Set<ByteString> recorded = new HashSet<>();

    /** Whether an overwrite waits for {@link #stored}. */
    boolean isWanted;

    /** The files that wait to be listed after the backup {@link #overwrittenAfter}. */
    final Set<Long> overwritten = new HashSet<>();

    long overwrittenAfter;
  }

  private record RecordWrite(
      ReuseRecord record, List<ByteString> keys, boolean forks, int session, long since) {}

  /**
   * A client's turn.
   *
   * @param session 0 if it only reads
   */
  public record Turn(SyncReuse request, int session, ReuseSlot slot, Duration quarantine) {}

  ReuseRecordDispatcher(long term, LongSupplier nanoTime) {
    this.term = term;
    this.nanoTime = nanoTime;
  }

  @GuardedBy("this")
  private VolumeRecord volume(int number) {
    return volumes.computeIfAbsent(number, absent -> new VolumeRecord());
  }

  /** See {@link ReuseRows#uncompared}. */
  public List<Integer> uncompared(RowView rows, int fileSystem) {
    if (isCompared) {
      return List.of();
    }
    List<Integer> uncompared = ReuseRows.uncompared(rows, fileSystem);
    isCompared |= uncompared.isEmpty();
    return uncompared;
  }

  /** Takes a client's results, and returns what it should do next. */
  public synchronized SyncReuseReply sync(Turn turn, RowView rows, int fileSystem) {
    ReuseState state = ReuseRows.state(rows, fileSystem);
    if (turn.request.getTerm() == term) {
      for (StoredReuseRecord read : turn.request.getReadList()) {
        onRead(
            read,
            turn.slot,
            ReuseRows.history(state, read.getVolume()),
            ReuseRows.appliedIndex(rows));
      }
      turn.request.getWrittenList().forEach(written -> onWritten(written, turn.session));
    }
    isAcceptingLost |= turn.request.getAcceptLost();
    if (turn.request.getBeginBackup() == 0) { // a backup says nothing about the volumes
      syncedAt = nanoTime.getAsLong();
    }
    SyncReuseReply.Builder reply =
        SyncReuseReply.newBuilder()
            .setTerm(term)
            .setSlot(turn.slot.index())
            .setSettling(isAcceptingLost);
    if (turn.request.getBeginBackup() != 0 && NamespaceRows.isFileSystemHere(rows, fileSystem)) {
      beginBackup(turn.request.getBeginBackup(), rows, fileSystem, reply);
    }
    for (int number : turn.request.getVolumesList()) {
      volume(number).reachedAt = syncedAt;
      assign(turn, ReuseRows.history(state, number), reply);
    }
    return reply.build();
  }

  @GuardedBy("this")
  private void beginBackup(long hold, RowView rows, int fileSystem, SyncReuseReply.Builder reply) {
    requestedBackup = Math.max(requestedBackup, hold);
    LatestBackup latest = ReuseRows.latestBackup(rows, fileSystem);
    reply.setSettling(latest == null || latest.getHold() < hold);
    WriteIntentRows.allowingOverwrites(rows, fileSystem).stream()
        .filter(intent -> intent.getBackup() < hold)
        .map(intent -> intent.getHost().getName())
        .distinct()
        .forEach(reply::addUnreadyHosts);
  }

  /** Returns the hold of the newest backup that has asked to begin in this term, or 0. */
  public synchronized long requestedBackup() {
    return requestedBackup;
  }

  /**
   * Returns the volumes whose records must list a file before it is overwritten under an intent
   * that has been applied, and queues the file for them.
   */
  public List<Integer> unrecorded(WriteIntent intent, InodeId file, RowView rows, int fileSystem) {
    LatestBackup backup = ReuseRows.latestBackup(rows, fileSystem);
    if (backup == null || ReuseRows.isNewer(file, backup)) {
      return List.of();
    }
    ReuseState state = ReuseRows.state(rows, fileSystem);
    return BlockRangeProtoConverter.of(intent.getRangesList()).stream()
        .map(range -> range.volume().value())
        .distinct()
        .filter(number -> !recordOverwrite(ReuseRows.history(state, number), file, backup))
        .toList();
  }

  private synchronized boolean recordOverwrite(
      VolumeHistory history, InodeId file, LatestBackup backup) {
    VolumeRecord volume = volume(history.getVolume());
    volume.isWanted = true;
    if (volume.stored == null || history.getRestoredAt() != 0) {
      return false;
    }
    if (OverwriteRecords.since(volume.stored, backup.getIndex()).overlaps(file.value(), 1)) {
      return true;
    }
    volume.overwritten.add(file.value());
    volume.overwrittenAfter = Math.max(volume.overwrittenAfter, backup.getIndex());
    return false;
  }

  @GuardedBy("this")
  private void onRead(
      StoredReuseRecord read, ReuseSlot slot, VolumeHistory history, long appliedIndex) {
    VolumeRecord volume = volume(read.getVolume());
    if (volume.stored == null) {
      ReuseRecord.Builder record =
          (read.getDamaged()
                  ? ReuseRecords.unknownBefore(appliedIndex + 1, history.getHistory())
                  : read.getRecord())
              .toBuilder();
      while (record.getForksCount() < history.getHistory()) { // the volume itself went back
        record.addForks(0);
      }
      if (ReuseRecords.hasRunWithout(slot, history, read.getFirstForkGroupsList())) {
        record.addForks(0);
      }
      volume.stored = record.build();
    }
  }

  @GuardedBy("this")
  private void onWritten(StoredReuseRecord written, int session) {
    VolumeRecord volume = volume(written.getVolume());
    RecordWrite write = volume.write;
    if (write != null
        && write.session == session
        && write.record.getGeneration() == written.getRecord().getGeneration()) {
      volume.stored = write.record;
      volume.isForked |= write.forks;
      volume.write = null;
      BlockSpans listed = OverwriteRecords.since(write.record, volume.overwrittenAfter);
      volume.overwritten.removeIf(inode -> listed.overlaps(inode, 1));
      write.keys.stream()
          .filter(key -> volume.waiting.remove(key) != null)
          .forEach(volume.recorded::add);
    }
  }

  @GuardedBy("this")
  private void assign(Turn turn, VolumeHistory history, SyncReuseReply.Builder reply) {
    VolumeRecord volume = volume(history.getVolume());
    boolean isRestored = history.getRestoredAt() != 0;
    boolean writes = turn.session != 0;
    if (isRestored && (writes || !history.hasFork())) {
      reply.setSettling(true);
    }
    if (volume.stored == null) {
      if (isRestored || volume.isWanted || !volume.waiting.isEmpty()) {
        reply.addToRead(history.getVolume());
      }
      return;
    }
    RecordWrite write = writes ? nextWrite(turn, volume, volume.stored, history) : null;
    if (write != null) {
      volume.write = write;
      reply.addToWriteBuilder().setVolume(history.getVolume()).setRecord(write.record);
    }
  }

  private @Nullable RecordWrite nextWrite(
      Turn turn, VolumeRecord volume, ReuseRecord stored, VolumeHistory history) {
    long now = nanoTime.getAsLong();
    int bytesMax = turn.slot.recordBytesMax();
    RecordWrite open = volume.write;
    if (open != null) {
      return open.session == turn.session || now - open.since > turn.quarantine.toNanos() / 2
          ? new RecordWrite(open.record, open.keys, open.forks, turn.session, now)
          : null;
    }
    ReuseRecord ofTerm = stored.toBuilder().setGeneration(stored.getGeneration() + term).build();
    if (history.getRestoredAt() != 0) {
      return history.hasFork() && !volume.isForked
          ? new RecordWrite(
              ReuseRecords.forked(ofTerm, history, bytesMax), List.of(), true, turn.session, now)
          : null;
    }
    if (volume.waiting.isEmpty() && volume.overwritten.isEmpty()) {
      return null;
    }
    ReuseRecord listed =
        OverwriteRecords.plus(ofTerm, volume.overwrittenAfter, volume.overwritten, bytesMax);
    return new RecordWrite(
        ReuseRecords.plus(listed, volume.waiting.values(), bytesMax),
        List.copyOf(volume.waiting.keySet()),
        false,
        turn.session,
        now);
  }

  /** Returns whether a quarantine row is in its volume's record. If not, it is queued for that. */
  public synchronized boolean record(int number, ByteString key, ReuseRecords.Released blocks) {
    VolumeRecord volume = volume(number);
    if (volume.recorded.contains(key)) {
      return true;
    }
    volume.waiting.putIfAbsent(key, blocks);
    return false;
  }

  /** Forgets a row that has been released. */
  public synchronized void forget(int number, ByteString key) {
    volume(number).waiting.remove(key);
    volume(number).recorded.remove(key);
  }

  /** Returns what a volume has, or null if no client has read it yet. */
  public synchronized @Nullable ReuseRecord stored(int number) {
    return volume(number).stored;
  }

  /** Whether the volume's record has got the fork of the latest restore in this term. */
  public synchronized boolean isForked(int number) {
    return volume(number).isForked;
  }

  /** Whether clients have come, but none that reaches this volume. */
  public synchronized boolean isUnreachable(int number) {
    Long reachedAt = volume(number).reachedAt;
    return syncedAt != null && (reachedAt == null || syncedAt - reachedAt > SILENCE_NANOS);
  }

  /** Notes a poll for discards, and returns whether its sender should call {@link #sync}. */
  public synchronized boolean onPoll(boolean records) {
    if (records) {
      recorderPolledAt = nanoTime.getAsLong();
    } else {
      olderMountPolledAt = nanoTime.getAsLong();
    }
    return volumes.entrySet().stream()
        .anyMatch(volume -> !volume.getValue().waiting.isEmpty() || isUnreachable(volume.getKey()));
  }

  public synchronized boolean hasSeenRecorder() {
    return recorderPolledAt != null || syncedAt != null;
  }

  /** Whether only mounts of release 0.9 write, which would wait for their space for ever. */
  public synchronized boolean hasOnlyOlderMounts() {
    return isRecent(olderMountPolledAt) && !isRecent(recorderPolledAt);
  }

  private boolean isRecent(@Nullable Long nanos) {
    return nanos != null && nanoTime.getAsLong() - nanos <= SILENCE_NANOS;
  }

  /** See {@code SyncReuse.accept_lost}. */
  public synchronized boolean isAcceptingLost() {
    return isAcceptingLost;
  }

  public synchronized void onLostAccepted() {
    isAcceptingLost = false;
  }
}
