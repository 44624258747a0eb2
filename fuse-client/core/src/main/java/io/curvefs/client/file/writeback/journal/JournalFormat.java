package io.curvefs.client.file.writeback.journal;

import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.WireFormat;
import io.curvefs.proto.JournalBlock;
import io.curvefs.proto.JournalRecord;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Instant;
import java.util.List;
import java.util.UUID;
import java.util.zip.CRC32C;
import org.jspecify.annotations.Nullable;

/**
 * Encodes and decodes one journal segment. All numbers are big-endian.
 *
 * <pre>
 * segment: magic u64, version u32, file system (UUID) 16 bytes, number u64, CRC32C of these u32;
 *          then consecutive frames
 * frame:   magic u32, sequence u64, durable u64, record length u32, content length u32,
 *          CRC32C of the content u32, CRC32C u32 of the segment header (without its checksum),
 *          the frame's offset u64, the preceding fields and the record;
 *          the record ({@code JournalRecord}); the content
 * </pre>
 *
 * <p>The checksum binds a frame to its segment and offset, so user data is never mistaken for a
 * frame, even if it is a copy of a journal. Version 1 frames lack this binding. {@code durable} is
 * the number of bytes of the segment that had been fsynced when the frame was written. Has no side
 * effects.
 */
final class JournalFormat {
  static final int HEADER_BYTES = 40;
  static final int FRAME_BYTES = 36;

  /**
   * The maximum record size. A block in which every other byte was written has very many extents.
   */
  static final int RECORD_BYTES_MAX = 8 << 20;

  /** A multiple of what any disk requires for O_DIRECT. */
  static final int ALIGNMENT = 4 << 10;

  /** Content of at least this size starts at a multiple of {@link #ALIGNMENT}. */
  static final int ALIGNED_BYTES_MIN = 1 << 20;

  /** The tag of {@code JournalRecord.padding}, and its length in two bytes. */
  private static final int PADDING_BYTES_MIN = 3;

  private static final int PADDING_BYTES_MAX = ALIGNMENT + PADDING_BYTES_MIN - 1;

  private static final long MAGIC = 0x4355_5256_4653_4A4EL; // CURVFSJN
  private static final int VERSION = 2;
  private static final int VERSION_UNBOUND = 1;
  private static final int FRAME_MAGIC = 0x4A4E_4652; // JNFR
  private static final int CHECKED_BYTES = 32;
  private static final int COPY_BYTES = 64 << 10;

  private final UUID fileSystem;
  private final long number;
  private final int version;

  /** The header without its checksum. */
  private final ByteBuffer identity;

  private JournalFormat(UUID fileSystem, long number, int version) {
    this.fileSystem = fileSystem;
    this.number = number;
    this.version = version;
    this.identity =
        ByteBuffer.allocate(HEADER_BYTES - Integer.BYTES)
            .putLong(MAGIC)
            .putInt(version)
            .putLong(fileSystem.getMostSignificantBits())
            .putLong(fileSystem.getLeastSignificantBits())
            .putLong(number)
            .flip();
  }

  JournalFormat(UUID fileSystem, long number) {
    this(fileSystem, number, VERSION);
  }

  @FunctionalInterface
  interface SegmentReader {
    void read(long offset, ByteBuffer dst) throws IOException;
  }

  /**
   * A frame whose record is intact.
   *
   * @param at the frame's offset in the segment
   * @param contentAt the offset of its content
   * @param end the offset of the next frame
   */
  record Frame(
      long at,
      long sequence,
      long durable,
      JournalRecord record,
      long contentAt,
      int contentBytes,
      int contentChecksum,
      long end) {}

  ByteBuffer header() {
    return ByteBuffer.allocate(HEADER_BYTES)
        .put(identity.duplicate())
        .putInt(checksum(List.of(identity)))
        .flip();
  }

  enum HeaderStatus {
    GOOD,
    /** Valid, but in the version 1 format; see {@link #unbound}. */
    UNBOUND,
    BROKEN,
    /** Intact, but belongs to another file system. */
    OF_ANOTHER,
    /** Intact, but has an unknown format version. */
    OF_ANOTHER_VERSION
  }

  HeaderStatus check(SegmentReader segment, long size) throws IOException {
    if (size < HEADER_BYTES) {
      return HeaderStatus.BROKEN;
    }
    ByteBuffer found = ByteBuffer.allocate(HEADER_BYTES);
    segment.read(0, found);
    found.flip();
    int body = HEADER_BYTES - Integer.BYTES;
    if (found.getLong(0) != MAGIC
        || found.getInt(body) != checksum(List.of(found.slice(0, body)))) {
      return HeaderStatus.BROKEN;
    }
    int itsVersion = found.getInt(Long.BYTES);
    if (itsVersion != VERSION && itsVersion != VERSION_UNBOUND) {
      return HeaderStatus.OF_ANOTHER_VERSION;
    }
    if (!found.equals(new JournalFormat(fileSystem, number, itsVersion).header())) {
      return HeaderStatus.OF_ANOTHER;
    }
    return itsVersion == VERSION ? HeaderStatus.GOOD : HeaderStatus.UNBOUND;
  }

  /** Returns the version 1 format of the same segment, as written by older builds. */
  JournalFormat unbound() {
    return new JournalFormat(fileSystem, number, VERSION_UNBOUND);
  }

  /**
   * Encodes the part of a frame that precedes the content: the fields and the record.
   *
   * @param at the frame's offset in the segment
   * @param contentChecksum the {@link #checksum} of the content
   */
  ByteBuffer frame(
      long at,
      long sequence,
      long durable,
      JournalRecord record,
      int contentBytes,
      int contentChecksum) {
    ByteBuffer encoded = encode(at, record, contentBytes);
    int recordBytes = encoded.remaining();
    ByteBuffer frame = ByteBuffer.allocate(FRAME_BYTES + recordBytes);
    frame
        .putInt(FRAME_MAGIC)
        .putLong(sequence)
        .putLong(durable)
        .putInt(recordBytes)
        .putInt(contentBytes)
        .putInt(contentChecksum);
    frame.putInt(checksum(at, frame.slice(0, CHECKED_BYTES), encoded));
    return frame.put(encoded).flip();
  }

  /** Returns the maximum number of padding bytes in the frame for this record and content. */
  static int paddingBytesMax(JournalRecord record, int contentBytes) {
    boolean fits = record.getSerializedSize() + PADDING_BYTES_MAX <= RECORD_BYTES_MAX;
    return contentBytes >= ALIGNED_BYTES_MIN && fits ? PADDING_BYTES_MAX : 0;
  }

  /** Encodes a record, padded so that large content is aligned. */
  private static ByteBuffer encode(long at, JournalRecord record, int contentBytes) {
    byte[] plain = record.toByteArray();
    if (paddingBytesMax(record, contentBytes) == 0) {
      return ByteBuffer.wrap(plain);
    }
    int zeros = Math.floorMod(-(at + FRAME_BYTES + plain.length + PADDING_BYTES_MIN), ALIGNMENT);
    // The padding field is encoded by hand, with a two-byte length. Protobuf would use the shortest
    // encoding of the length, which cannot produce every total size.
    return ByteBuffer.allocate(plain.length + PADDING_BYTES_MIN + zeros)
        .put(plain)
        .put(
            (byte) (JournalRecord.PADDING_FIELD_NUMBER << 3 | WireFormat.WIRETYPE_LENGTH_DELIMITED))
        .put((byte) (zeros | 0x80))
        .put((byte) (zeros >> 7))
        .clear();
  }

  private int checksum(long at, ByteBuffer fields, ByteBuffer record) {
    if (version == VERSION_UNBOUND) {
      return checksum(List.of(fields, record));
    }
    ByteBuffer place = ByteBuffer.allocate(Long.BYTES).putLong(at).flip();
    return checksum(List.of(identity, place, fields, record));
  }

  /**
   * Reads the frame at an offset without verifying its content. Returns null if there is none.
   *
   * @param size the number of bytes of the segment to consider
   */
  private @Nullable Frame at(SegmentReader segment, long at, long size) throws IOException {
    if (size - at < FRAME_BYTES) {
      return null;
    }
    ByteBuffer head = ByteBuffer.allocate(FRAME_BYTES);
    segment.read(at, head);
    head.flip();
    int magic = head.getInt();
    long sequence = head.getLong();
    long durable = head.getLong();
    int recordBytes = head.getInt();
    int contentBytes = head.getInt();
    int contentChecksum = head.getInt();
    int checksum = head.getInt();
    long contentAt = at + FRAME_BYTES + recordBytes;
    if (magic != FRAME_MAGIC
        || recordBytes < 0
        || recordBytes > RECORD_BYTES_MAX
        || contentBytes < 0
        || contentAt + contentBytes > size) {
      return null;
    }
    ByteBuffer record = ByteBuffer.allocate(recordBytes);
    segment.read(at + FRAME_BYTES, record);
    record.flip();
    if (checksum != checksum(at, head.slice(0, CHECKED_BYTES), record)) {
      return null;
    }
    try {
      JournalRecord parsed = JournalRecord.parseFrom(record);
      if (!isValid(parsed, contentBytes)) {
        return null;
      }
      return new Frame(
          at,
          sequence,
          durable,
          parsed,
          contentAt,
          contentBytes,
          contentChecksum,
          contentAt + contentBytes);
    } catch (InvalidProtocolBufferException e) {
      return null;
    }
  }

  /**
   * Returns whether a record's values are plausible. A record that no build could have written is
   * treated as damaged, even if its checksum matches.
   */
  private static boolean isValid(JournalRecord record, int contentBytes) {
    return switch (record.getKindCase()) {
      case BLOCK -> isValid(record.getBlock(), contentBytes);
      case TIMES -> record.getTimes().getInode() > 0;
      case DONE -> record.getDone().getInode() > 0;
      case BATCH ->
          record.getBatch().getBlocksList().stream()
              .allMatch(copy -> isValid(copy.getBlock(), copy.getContentBytes()));
      case KIND_NOT_SET -> true; // from a newer version
    };
  }

  private static boolean isValid(JournalBlock block, int contentBytes) {
    try {
      long seconds = StagedBlock.of(block, 1, contentBytes).staged().getSeconds();
      return seconds >= Instant.MIN.getEpochSecond() && seconds <= Instant.MAX.getEpochSecond();
    } catch (IllegalArgumentException e) {
      return false;
    }
  }

  /**
   * Reads the frame at an offset and verifies its content. Returns null if there is no intact
   * frame.
   */
  @Nullable Frame verifiedFrameAt(SegmentReader segment, long at, long size) throws IOException {
    Frame frame = at(segment, at, size);
    return frame != null
            && frame.contentChecksum == checksum(segment, frame.contentAt, frame.contentBytes)
        ? frame
        : null;
  }

  /**
   * Finds the first frame at or after an offset without verifying its content. Returns null if
   * there is none.
   *
   * @param size the number of bytes of the segment to consider
   */
  @Nullable Frame next(SegmentReader segment, long from, long size) throws IOException {
    Frame here = at(segment, from, size);
    if (here != null) {
      return here;
    }
    ByteBuffer piece = ByteBuffer.allocate(COPY_BYTES);
    long at = from + 1;
    while (size - at >= FRAME_BYTES) {
      piece.clear().limit((int) Math.min(COPY_BYTES, size - at));
      segment.read(at, piece);
      piece.flip();
      int last = piece.limit() - Integer.BYTES;
      for (int i = 0; i <= last; i++) {
        if (piece.getInt(i) == FRAME_MAGIC) {
          Frame frame = at(segment, at + i, size);
          if (frame != null) {
            return frame;
          }
        }
      }
      at += last + 1;
    }
    return null;
  }

  /**
   * Returns how many bytes of a segment were fsynced according to its frames. A crash may have torn
   * anything beyond that.
   */
  long forcedBytes(SegmentReader segment, long size) throws IOException {
    long forced = HEADER_BYTES;
    Frame frame = next(segment, HEADER_BYTES, size);
    while (frame != null) {
      forced = Math.max(forced, frame.durable);
      frame = next(segment, frame.end, size);
    }
    return Math.min(forced, size);
  }

  static int checksum(List<ByteBuffer> buffers) {
    CRC32C crc = new CRC32C();
    buffers.forEach(buffer -> crc.update(buffer.duplicate()));
    return (int) crc.getValue();
  }

  private static int checksum(SegmentReader segment, long at, int length) throws IOException {
    CRC32C crc = new CRC32C();
    ByteBuffer piece = ByteBuffer.allocate(Math.min(length, COPY_BYTES));
    int done = 0;
    while (done < length) {
      piece.clear().limit(Math.min(piece.capacity(), length - done));
      segment.read(at + done, piece);
      crc.update(piece.flip());
      done += piece.limit();
    }
    return (int) crc.getValue();
  }
}
