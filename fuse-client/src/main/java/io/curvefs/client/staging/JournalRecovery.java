package io.curvefs.client.staging;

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
 * What an earlier mount has left in its journal, read from the oldest segment to the newest. Of
 * what was forced only the records are read: the bytes of blocks are checked when they are needed.
 * What is damaged is kept aside, what was never acknowledged is cut. One thread.
 */
final class JournalRecovery {
  private static final Logger log = LoggerFactory.getLogger(JournalRecovery.class);

  /** What cannot be read is looked at in pieces of this size. */
  private static final int SECTOR_BYTES = 4 << 10;

  /** For a disk that fails for a moment it is waited so often: 2.5 s for each place, 10 in all. */
  private static final int PAUSES_EACH = 25;

  private static final int PAUSES_MAX = 100;

  private final SegmentStore store;
  private final UUID fileSystem;
  private final DamagedRanges damaged;
  private final SegmentLog segments;
  private final JournalState state;

  /** Of the segment that is being read. */
  private final List<Gap> gaps = new ArrayList<>();

  private int pausesLeft = PAUSES_MAX;

  /** The disk has not given all of the segment that is being read. */
  private boolean isUnread;

  private Timestamp lastStaged = Timestamp.getDefaultInstance();
  private long nextSequence = 1;

  /**
   * Where records were that cannot be read.
   *
   * @param written when what stands before was
   */
  private record Gap(long from, long to, Timestamp written) {
    boolean contains(JournalCopy block) {
      return from < block.getContentAt() && block.getContentAt() <= to;
    }
  }

  /**
   * @param segments is given those that are found
   * @param state is told their records
   */
  JournalRecovery(
      SegmentStore store,
      UUID fileSystem,
      DamagedRanges damaged,
      SegmentLog segments,
      JournalState state) {
    this.store = store;
    this.fileSystem = fileSystem;
    this.damaged = damaged;
    this.segments = segments;
    this.state = state;
  }

  /**
   * @param progress told now and then that it goes on
   * @return a sequence number greater than all there are
   * @throws IOException one line for the user: the journal is not of this file system or version,
   *     or its disk fails altogether; no segment is left open
   */
  long read(Runnable progress) throws IOException {
    try {
      recover(progress);
      return nextSequence;
    } catch (IOException | RuntimeException e) {
      segments.close();
      throw e;
    }
  }

  private void recover(Runnable progress) throws IOException {
    List<Long> numbers = store.list();
    for (int i = 0; i < numbers.size(); i++) {
      long number = numbers.get(i);
      boolean last = i == numbers.size() - 1;
      SegmentStore.Segment segment = segments.open(number);
      long size = segment.size();
      if (last && size <= JournalFormat.HEADER_BYTES) {
        segments.drop(number); // cut off while it was made: nothing was acknowledged in it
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
      segments.found(number, end);
      progress.run();
    }
  }

  /** A process that was killed may not have; from now on others rely on it. */
  private void force(SegmentStore.Segment segment) {
    try {
      segment.force();
    } catch (IOException e) {
      log.error(
          "write-back journal {}: its disk is failing; its data is not durable until it is"
              + " uploaded: {}",
          store.name(),
          String.valueOf(e.getMessage()));
    }
  }

  /**
   * Reads one segment.
   *
   * @param last only this one can have been cut off by a crash: the others were forced as a whole
   * @return where it ends
   */
  private long recover(long number, JournalFormat.Bytes segment, long size, boolean last)
      throws IOException {
    isUnread = false;
    JournalFormat current = new JournalFormat(fileSystem, number);
    JournalFormat.Header header = current.check(segment, size);
    requireOurs(header, number);
    boolean unbound =
        header == JournalFormat.Header.UNBOUND
            || (header == JournalFormat.Header.BROKEN
                && current.next(segment, JournalFormat.HEADER_BYTES, size) == null);
    JournalFormat format = unbound ? current.unbound() : current;
    // A header is forced before all else: a crash has not cut it off.
    boolean mayBeCut = last && header != JournalFormat.Header.BROKEN;
    long forced = mayBeCut ? format.forcedBytes(segment, size) : size;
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
    frame = format.whole(segment, at, size);
    while (frame != null) {
      apply(frame, number);
      at = frame.end();
      frame = format.whole(segment, at, size);
    }
    if (isUnread && at < size) { // nobody knows that it was cut off there
      recoverWhole(number, format, segment, at, size);
      at = size;
    }
    gaps.forEach(gap -> damaged.keep(number, gap.from, gap.to, gap.written));
    gaps.clear();
    return at;
  }

  /** Takes what is whole, wherever it is; the rest is damage. */
  private void recoverWhole(
      long number, JournalFormat format, JournalFormat.Bytes segment, long from, long size)
      throws IOException {
    long at = from;
    JournalFormat.Frame frame = format.next(segment, at, size);
    while (frame != null) {
      if (format.whole(segment, frame.at(), size) != null) {
        addGap(at, frame.at());
        apply(frame, number);
        at = frame.end();
      }
      frame = format.next(segment, frame.end(), size);
    }
    addGap(at, size);
  }

  /** The numbers of records that were there are not given again: they may be read another time. */
  private void addGap(long from, long to) {
    if (from < to) {
      gaps.add(new Gap(from, to, lastStaged));
      nextSequence += (to - from) / JournalFormat.FRAME_BYTES + 1;
    }
  }

  /** What the disk does not give in time is no record, nor has it the right checksum. */
  private void readOrZeros(SegmentStore.Segment segment, long offset, ByteBuffer dst)
      throws IOException {
    int begin = dst.position();
    try {
      segment.read(offset, dst);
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
        if (pauses < PAUSES_EACH && pausesLeft > 0) {
          pauses++; // it may be another path's turn, or a server's
          pausesLeft--;
          store.pause();
          continue;
        }
        piece.clear().put(new byte[count]);
        isUnread = true;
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
      case TIMES -> state.times(record.getTimes());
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
      case KIND_NOT_SET -> throw refused("was written by a newer version: mount with that version");
    }
  }

  private void add(long segment, JournalCopy copy) {
    StagedBlock block = StagedBlock.of(copy.getBlock(), copy.getSequence(), copy.getContentBytes());
    state.add(
        new JournalState.Stored(block, segment, copy.getContentAt(), copy.getContentChecksum()));
    lastStaged = block.staged();
    nextSequence = Math.max(nextSequence, copy.getSequence() + 1);
  }

  private IOException refused(String why) {
    return new IOException("write-back journal " + store.name() + " " + why);
  }

  private void requireOurs(JournalFormat.Header header, long number) throws IOException {
    switch (header) {
      case GOOD, UNBOUND -> {}
      case BROKEN ->
          log.error(
              "write-back journal {}: the header of segment {} is damaged; its disk may be failing",
              store.name(),
              number);
      case OF_ANOTHER ->
          throw refused(
              "belongs to another file system: give this mount a directory of its own with"
                  + " -o writeback_dir=DIR");
      case OF_ANOTHER_VERSION ->
          throw refused("was written by another version: mount with that version to upload it");
    }
  }
}
