package io.curvefs.client.file.writeback.journal;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.testing.LossySegments;
import io.curvefs.id.InodeId;
import io.curvefs.testing.FuzzTarget;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;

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
        } catch (Journal.UnreadableException e) {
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
}
