package io.curvefs.client.file.writeback.journal;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.testing.LossySegments;
import io.curvefs.id.InodeId;
import io.curvefs.proto.JournalRecord;
import io.curvefs.testing.FuzzTarget;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.List;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;

/** Recovers the input as a segment, as it is and with the framing of its records repaired. */
class JournalFuzzTest extends FuzzTarget {
  private static final JournalFormat FORMAT = new JournalFormat(JournalFixture.FILE_SYSTEM, 1);
  private static final String FRAME_MAGIC = "JNFR";
  private static final int RECORD_BYTES_AT = 20;
  private static final int CONTENT_BYTES_AT = 24;
  private static final int CHECKSUM_AT = 32;
  private final JournalFixture fixture = new JournalFixture() {};

  @Override
  protected List<byte[]> seeds() throws IOException {
    LossySegments store = new LossySegments();
    try (Journal journal = fixture.open(store)) {
      for (int inode : new int[] {2, 2, 3}) {
        fixture.put(journal, inode, new byte[] {1, 2, 3}).await();
      }
      journal.appendMtime(new InodeId(2), 2, JournalFixture.at(9)).join();
      JournalFixture.done(journal, 2, 1).join();
    }
    return List.of(store.bytes(1));
  }

  @Override
  protected boolean parse(byte[] input) throws IOException {
    boolean isIntact = recover(input.clone());
    return recover(repair(input)) && isIntact;
  }

  private static byte[] repair(byte[] segment) {
    String text = new String(segment, ISO_8859_1) + FRAME_MAGIC;
    ByteBuffer identity = FORMAT.header().limit(JournalFormat.HEADER_BYTES - Integer.BYTES);
    for (int at = text.indexOf(FRAME_MAGIC); at + JournalFormat.FRAME_BYTES <= segment.length; ) {
      int end = text.indexOf(FRAME_MAGIC, at + JournalFormat.FRAME_BYTES);
      ByteBuffer frame = ByteBuffer.wrap(segment).slice(at, end - at);
      long recordBytes =
          end
              - at
              - JournalFormat.FRAME_BYTES
              - Integer.toUnsignedLong(frame.getInt(CONTENT_BYTES_AT));
      if (recordBytes >= 0) {
        frame.putInt(RECORD_BYTES_AT, (int) recordBytes);
        ByteBuffer offset = ByteBuffer.allocate(Long.BYTES).putLong(0, at);
        ByteBuffer record = frame.slice(JournalFormat.FRAME_BYTES, (int) recordBytes);
        frame.putInt(
            CHECKSUM_AT,
            JournalFormat.checksum(List.of(identity, offset, frame.slice(0, CHECKSUM_AT), record)));
      }
      at = end;
    }
    return segment;
  }

  /** Returns whether the segment has blocks and no damage. */
  private boolean recover(byte[] segment) throws IOException {
    LossySegments store = new LossySegments();
    store.put(1, segment);
    try (Journal journal = fixture.open(store)) {
      List<StagedBlock> blocks = journal.recovered();
      for (StagedBlock block : blocks) {
        int length = block.id().length();
        try {
          journal.read(block.id(), 0, length, List.of(ByteBuffer.allocate(length)));
        } catch (UnreadableException e) {
          journal.setAside(block.id());
        }
      }
      assertThat(journal.usage().storedBytes())
          .isLessThanOrEqualTo(Math.max(segment.length, JournalFormat.HEADER_BYTES));
      assertThat(journal.usage().bytes())
          .isEqualTo(blocks.stream().mapToLong(block -> block.id().length()).sum());
      return !blocks.isEmpty() && store.notes().isEmpty();
    } catch (Journal.IncompatibleException e) {
      return false;
    }
  }

  private static JournalRecord.Builder block() {
    JournalRecord.Builder record = JournalRecord.newBuilder();
    record.getBlockBuilder().setInode(2).setSlice(1);
    return record;
  }

  /** Returns a segment whose frames all have the sequence number 1 and one byte of content. */
  private static byte[] segment(long durable, JournalRecord.Builder... records) {
    ByteBuffer segment = ByteBuffer.allocate(1024).put(FORMAT.header());
    int checksum = JournalFormat.checksum(List.of(ByteBuffer.allocate(1)));
    for (JournalRecord.Builder record : records) {
      segment
          .put(FORMAT.frame(segment.position(), 1, durable, record.build(), 1, checksum))
          .put((byte) 0);
    }
    return Arrays.copyOf(segment.array(), segment.position());
  }

  @Test
  void recovery_stops_at_the_end_of_a_segment_whatever_its_frames_claim() throws Exception {
    assertThat(accepts(segment(1 << 20, block()))).isTrue();
  }

  @Test
  void a_repeated_sequence_number_is_damage() throws Exception {
    assertThat(accepts(segment(0, block(), block()))).isFalse();
  }

  @Test
  void an_impossible_record_is_set_aside_and_the_others_are_recovered() throws IOException {
    List<Consumer<JournalRecord.Builder>> changes =
        List.of(
            record -> record.getBlockBuilder().setInode(0),
            record -> record.getBlockBuilder().setIndex(-1),
            record -> record.getBlockBuilder().setStaged(JournalFixture.at(Long.MAX_VALUE)),
            record -> record.getTimesBuilder().setInode(0),
            record -> record.getDoneBuilder().setInode(-1),
            record -> record.getBatchBuilder().addBlocksBuilder().setBlock(block().getBlock()));
    for (Consumer<JournalRecord.Builder> change : changes) {
      JournalRecord.Builder record = block();
      change.accept(record);
      LossySegments store = new LossySegments();
      store.put(1, segment(segment(0, record).length, record, block()));
      try (Journal journal = fixture.open(store)) {
        assertThat(journal.recovered()).as("%s", record).hasSize(1);
        assertThat(store.notes()).as("%s", record).hasSize(1);
      }
    }
  }

  @Test
  void a_damaged_block_without_extents_is_set_aside() throws Exception {
    byte[] segment = segment(segment(0, block()).length, block());
    segment[segment.length - 1] ^= 1;
    assertThat(accepts(segment)).isFalse();
  }
}
