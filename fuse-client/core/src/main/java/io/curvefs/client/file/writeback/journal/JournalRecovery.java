package io.curvefs.client.file.writeback.journal;

import io.curvefs.client.file.writeback.journal.JournalFormat.HeaderStatus;
import io.curvefs.id.InodeId;
import io.curvefs.proto.JournalBatch;
import io.curvefs.proto.JournalCopy;
import io.curvefs.proto.JournalRecord;
import io.curvefs.proto.Timestamp;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedChannelException;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Replays the journal that an earlier mount left, from the oldest segment to the newest. In the
 * fsynced part it reads only the records; block data is verified when it is needed. Damaged ranges
 * are set aside, and an unacknowledged tail is truncated. Not thread-safe.
 *
 * <p>Each fsynced batch is followed by a {@code JournalBatch} record that repeats the descriptions
 * of its blocks, so one damaged record loses nothing. That summary is itself fsynced only with the
 * next batch. If the last batch is corrupt and has no summary, it cannot be distinguished from a
 * write that a crash has torn. It is therefore truncated, unless the disk returned a read error.
 */
final class JournalRecovery {
  private static final Logger log = LoggerFactory.getLogger(JournalRecovery.class);

  /** After a read error, the range is reread in pieces of this size. */
  private static final int SECTOR_BYTES = 4 << 10;

  /** Retry limits for transient disk errors: 2.5 s per location and 10 s in total. */
  private static final int RETRIES_PER_SECTOR = 25;

  private static final int RETRIES_MAX = 100;

  private static final int READS_PER_PROGRESS = 1024;

  private final JournalSegmentStore store;
  private final UUID fileSystem;
  private final DamagedJournalRanges damaged;
  private final JournalSegmentLog segments;
  private final JournalState state;
  private final Runnable progress;

  /** The gaps in the segment that is being read. */
  private final List<UnreadableRange> gaps = new ArrayList<>();

  private int retriesLeft = RETRIES_MAX;
  private long goodReads;

  /** Whether part of the current segment could not be read. */
  private boolean hadReadError;

  private Timestamp lastStaged = Timestamp.getDefaultInstance();
  private long nextSequence = 1;

  /**
   * A range whose records are unreadable.
   *
   * @param written when the preceding record was written
   */
  private record UnreadableRange(long from, long to, Timestamp written) {
    boolean contains(JournalCopy block) {
      return from < block.getContentAt() && block.getContentAt() <= to;
    }
  }

  /**
   * @param segments receives the segments that are found
   * @param state receives their records
   * @param progress called periodically during the replay
   */
  JournalRecovery(
      JournalSegmentStore store,
      UUID fileSystem,
      DamagedJournalRanges damaged,
      JournalSegmentLog segments,
      JournalState state,
      Runnable progress) {
    this.store = store;
    this.fileSystem = fileSystem;
    this.damaged = damaged;
    this.segments = segments;
    this.state = state;
    this.progress = progress;
  }

  /**
   * Replays all segments.
   *
   * @return a sequence number greater than all existing ones
   * @throws IOException with a one-line message for the user if the journal belongs to another file
   *     system, has an unknown version, or its disk has failed completely; no segment is left open
   */
  long read() throws IOException {
    try {
      recover();
      return nextSequence;
    } catch (IOException | RuntimeException e) {
      segments.close();
      throw e;
    }
  }

  private void recover() throws IOException {
    List<Long> numbers = store.list();
    for (int i = 0; i < numbers.size(); i++) {
      long number = numbers.get(i);
      boolean last = i == numbers.size() - 1;
      JournalSegmentStore.Segment segment = segments.open(number);
      long size = segment.size();
      if (last && size <= JournalFormat.HEADER_BYTES) {
        segments.drop(number); // torn during creation, so it holds nothing acknowledged
        break;
      }
      long end = recover(number, (at, dst) -> readOrZeros(segment, at, dst), size, last);
      if (end < size) {
        log.warn(
            "{}: truncating {} bytes after the last complete record of segment {}; they were"
                + " never acknowledged",
            store.name(),
            size - end,
            number);
        segment.truncate(end);
      } else if (last) {
        force(segment);
      }
      segments.addRecovered(number, end);
      progress.run();
    }
  }

  /**
   * Fsyncs the segment, which a killed process may not have done. Later operations rely on it being
   * durable.
   */
  private void force(JournalSegmentStore.Segment segment) {
    try {
      segment.force();
    } catch (IOException e) {
      log.error(
          "write-back journal {}: its disk is failing; its data is not durable until it is"
              + " uploaded: {}",
          store.name(),
          e.getMessage());
    }
  }

  /**
   * Replays one segment.
   *
   * @param last whether this is the newest segment, the only one that a crash can have torn because
   *     the others were fully fsynced
   * @return the offset at which its valid content ends
   */
  private long recover(long number, JournalFormat.SegmentReader segment, long size, boolean last)
      throws IOException {
    hadReadError = false;
    JournalFormat current = new JournalFormat(fileSystem, number);
    HeaderStatus header = current.check(segment, size);
    requireCompatible(header, number);
    boolean unbound =
        header == HeaderStatus.UNBOUND
            || (header == HeaderStatus.BROKEN
                && current.next(segment, JournalFormat.HEADER_BYTES, size) == null);
    JournalFormat format = unbound ? current.unbound() : current;
    // The header is fsynced before anything else, so a crash cannot have torn it.
    boolean mayBeTorn = last && header != HeaderStatus.BROKEN;
    long forced = mayBeTorn ? format.forcedBytes(segment, size) : size;
    long at = JournalFormat.HEADER_BYTES;
    JournalFormat.Frame frame = format.next(segment, at, forced);
    while (frame != null) {
      addGap(at, frame.at());
      apply(frame, number);
      at = frame.end();
      frame = format.next(segment, at, forced);
    }
    addGap(at, forced);
    at = forced;
    frame = format.verifiedFrameAt(segment, at, size);
    while (frame != null) {
      apply(frame, number);
      at = frame.end();
      frame = format.verifiedFrameAt(segment, at, size);
    }
    // after a read error, the rest cannot be assumed to be a torn tail
    if (hadReadError && at < size) {
      salvage(number, format, segment, at, size);
      at = size;
    }
    gaps.forEach(gap -> damaged.setAside(number, gap.from, gap.to, gap.written));
    gaps.clear();
    return at;
  }

  /** Applies every intact frame in the range, and treats the rest as damaged. */
  private void salvage(
      long number, JournalFormat format, JournalFormat.SegmentReader segment, long from, long size)
      throws IOException {
    long at = from;
    JournalFormat.Frame frame = format.next(segment, at, size);
    while (frame != null) {
      if (format.verifiedFrameAt(segment, frame.at(), size) != null) {
        addGap(at, frame.at());
        apply(frame, number);
        at = frame.end();
      }
      frame = format.next(segment, frame.end(), size);
    }
    addGap(at, size);
  }

  /**
   * Records a gap and skips the sequence numbers that it may contain, because its records may
   * become readable later.
   */
  private void addGap(long from, long to) {
    if (from < to) {
      gaps.add(new UnreadableRange(from, to, lastStaged));
      nextSequence += (to - from) / JournalFormat.FRAME_BYTES + 1;
    }
  }

  /**
   * Reads a range, substituting zeros for sectors that stay unreadable after retries. Zeros never
   * pass as a record or match a checksum.
   */
  private void readOrZeros(JournalSegmentStore.Segment segment, long offset, ByteBuffer dst)
      throws IOException {
    int begin = dst.position();
    try {
      segment.read(offset, dst);
      if (++goodReads % READS_PER_PROGRESS == 0) {
        progress.run();
      }
      return;
    } catch (ClosedChannelException e) {
      throw e;
    } catch (IOException e) {
      dst.position(begin);
    }
    int pauses = 0;
    while (dst.hasRemaining()) {
      long at = offset + dst.position() - begin;
      int count = (int) Math.min(SECTOR_BYTES - at % SECTOR_BYTES, dst.remaining());
      ByteBuffer piece = dst.slice(dst.position(), count);
      try {
        segment.read(at, piece);
      } catch (ClosedChannelException e) {
        throw e;
      } catch (IOException e) {
        if (pauses < RETRIES_PER_SECTOR && retriesLeft > 0) {
          pauses++; // a path or server failover may be in progress
          retriesLeft--;
          store.pause();
          continue;
        }
        piece.clear().put(new byte[count]);
        hadReadError = true;
      }
      pauses = 0;
      dst.position(dst.position() + count);
    }
  }

  private void apply(JournalFormat.Frame frame, long segment) throws IOException {
    nextSequence = Math.max(nextSequence, frame.sequence() + 1);
    JournalRecord record = frame.record();
    switch (record.getKindCase()) {
      case BLOCK ->
          add(
              segment,
              JournalCopy.newBuilder()
                  .setSequence(frame.sequence())
                  .setBlock(record.getBlock())
                  .setContentAt(frame.contentAt())
                  .setContentBytes(frame.contentBytes())
                  .setContentChecksum(frame.contentChecksum())
                  .build());
      case TIMES -> state.applyMtime(record.getTimes());
      case DONE -> state.done(new InodeId(record.getDone().getInode()), record.getDone().getUpTo());
      case BATCH -> {
        JournalBatch batch = record.getBatch();
        for (JournalCopy block : batch.getBlocksList()) {
          if (gaps.stream().anyMatch(gap -> gap.contains(block))) {
            add(segment, block);
          }
        }
        gaps.removeIf(gap -> Long.compareUnsigned(gap.from, batch.getFrom()) >= 0);
      }
      case KIND_NOT_SET ->
          throw unusable("was written by a newer version: mount with that version");
    }
  }

  private void add(long segment, JournalCopy copy) {
    if (state.hasBlock(copy.getSequence())) {
      long at = copy.getContentAt();
      damaged.setAside(segment, at, at + copy.getContentBytes(), lastStaged);
      return;
    }
    StagedBlock block = StagedBlock.of(copy.getBlock(), copy.getSequence(), copy.getContentBytes());
    state.add(
        new JournalState.StoredBlock(
            block, segment, copy.getContentAt(), copy.getContentChecksum()));
    lastStaged = block.staged();
    nextSequence = Math.max(nextSequence, copy.getSequence() + 1);
  }

  private IOException unusable(String why) {
    return new Journal.IncompatibleException("write-back journal " + store.name() + " " + why);
  }

  private void requireCompatible(HeaderStatus header, long number) throws IOException {
    switch (header) {
      case GOOD, UNBOUND -> {}
      case BROKEN ->
          log.error(
              "write-back journal {}: the header of segment {} is damaged; its disk may be failing",
              store.name(),
              number);
      case OF_ANOTHER ->
          throw unusable(
              "belongs to another file system: give this mount a directory of its own with"
                  + " -o writeback_dir=DIR");
      case OF_ANOTHER_VERSION ->
          throw unusable("was written by another version: mount with that version to upload it");
    }
  }
}
