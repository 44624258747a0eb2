package io.curvefs.cache.memcached;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.TestBlocks;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

class MemcachedPartFormatTest {
  private static final UUID NAMESPACE = UUID.fromString("00112233-4455-6677-8899-aabbccddeeff");
  private static final MemcachedPartFormat UNSIGNED = MemcachedPartFormat.unsigned(NAMESPACE);
  private static final MacIntegrityTag SEAL =
      new MacIntegrityTag(
          HexFormat.of()
              .parseHex("000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f"),
          new JdkGcmTag());
  private static final MemcachedPartFormat SIGNED = MemcachedPartFormat.signed(NAMESPACE, SEAL);
  private static final SliceBlockId ID = new SliceBlockId(5, 6, MemcachedPartLayout.BYTES + 40_000);

  private static ByteBuffer header(
      MemcachedPartFormat format, SliceBlockId id, int part, ByteBuffer content) {
    ByteBuffer header = ByteBuffer.allocate(format.headerBytes());
    format.putHeader(header, id, part, List.of(content));
    return header.flip();
  }

  private static ByteBuffer content(SliceBlockId id, int part) {
    int from = part * MemcachedPartLayout.BYTES;
    return ByteBuffer.wrap(
        Arrays.copyOfRange(
            TestBlocks.bytesOf(id), from, from + MemcachedPartLayout.length(id, part)));
  }

  private static boolean fits(
      MemcachedPartFormat format,
      SliceBlockId id,
      int part,
      ByteBuffer header,
      ByteBuffer content) {
    return format.verify(id, part, header, List.of(content));
  }

  /** Values of this form are on servers out there. A change needs a new version. */
  @Test
  void the_bytes_of_version_1_are_frozen() {
    SliceBlockId id = new SliceBlockId(0x0102030405060708L, 0x11121314, 9);
    ByteBuffer content = ByteBuffer.wrap("123456789".getBytes(StandardCharsets.US_ASCII));
    assertThat(HexFormat.of().formatHex(header(UNSIGNED, id, 0, content).array()))
        .isEqualTo(
            "4375727665507274" // CurvePrt
                + "00000001"
                + "00112233445566778899aabbccddeeff"
                + "0102030405060708"
                + "11121314"
                + "00000009"
                + "00000000"
                + "00000009"
                + "11b8092a"); // CRC32C of the above and the content
    assertThat(UNSIGNED.valueBytes(id, 0)).isEqualTo(56 + 9);
    assertThat(UNSIGNED.key(id, 0))
        .isEqualTo("cfs1:00112233445566778899aabbccddeeff:72623859790382856_286397204_9:0");
  }

  @Test
  void the_bytes_of_version_2_are_frozen() {
    SliceBlockId id = new SliceBlockId(0x0102030405060708L, 0x11121314, 9001);
    byte[] content = ("123456789".repeat(1000) + "0").getBytes(StandardCharsets.US_ASCII);
    String header =
        "4375727665507274" // CurvePrt
            + "00000002"
            + "00112233445566778899aabbccddeeff"
            + "0102030405060708"
            + "11121314"
            + "00002329"
            + "00000000"
            + "00002329"
            + "a0a1a2a3a4a5a6a7a8a9aaabacadaeaf" // salt
            + "759672099fd1d43d0f4bda7c9cf7cf5f"; // computed with OpenSSL, through Python's
    // cryptography
    List<ByteBuffer> pieces =
        List.of(ByteBuffer.wrap(content, 0, 7), ByteBuffer.wrap(content, 7, 8994));

    assertThat(SIGNED.verify(id, 0, ByteBuffer.wrap(HexFormat.of().parseHex(header)), pieces))
        .isTrue();
    assertThat(SIGNED.valueBytes(id, 0)).isEqualTo(84 + 9001);
    assertThat(SIGNED.key(id, 0))
        .isEqualTo(
            "cfs2:00112233445566778899aabbccddeeff:5ab8c392c2c54035:72623859790382856_286397204_9001:0");
  }

  @Test
  void no_two_values_are_signed_with_one_key_and_nonce() {
    ByteBuffer content = content(ID, 1);
    ByteBuffer first = header(SIGNED, ID, 1, content);
    ByteBuffer second = header(SIGNED, ID, 1, content);

    assertThat(first.slice(52, 16)).as("salt").isNotEqualTo(second.slice(52, 16));
    assertThat(first.slice(68, 16)).as("tag").isNotEqualTo(second.slice(68, 16));
  }

  @Test
  @Tag("extended")
  void a_flipped_bit_anywhere_is_found() {
    findsFlippedBits(UNSIGNED);
    findsFlippedBits(SIGNED);
  }

  private static void findsFlippedBits(MemcachedPartFormat format) {
    ByteBuffer content = content(ID, 1);
    ByteBuffer header = header(format, ID, 1, content);
    assertThat(fits(format, ID, 1, header, content)).isTrue();
    for (int bit = 0; bit < header.limit() * 8; bit++) {
      flip(header, bit);
      assertThat(fits(format, ID, 1, header, content)).isFalse();
      flip(header, bit);
    }
    for (int bit = 0; bit < content.limit() * 8; bit += 997) {
      flip(content, bit);
      assertThat(fits(format, ID, 1, header, content)).isFalse();
      flip(content, bit);
    }
    assertThat(fits(format, ID, 1, header, content)).isTrue();
  }

  private static void flip(ByteBuffer bytes, int bit) {
    bytes.put(bit / 8, (byte) (bytes.get(bit / 8) ^ (1 << (bit % 8))));
  }

  @Test
  void what_belongs_elsewhere_is_refused() {
    refusesWhatBelongsElsewhere(UNSIGNED, MemcachedPartFormat.unsigned(new UUID(1, 2)));
    refusesWhatBelongsElsewhere(SIGNED, MemcachedPartFormat.signed(new UUID(1, 2), SEAL));
  }

  @Test
  void a_value_from_before_a_restore_has_another_key_and_is_refused() {
    SliceBlockId before = SliceBlockId.of(new SliceBlockId.OnVolumes(5, 0, 7, List.of()), 6, 10);
    SliceBlockId after = SliceBlockId.of(new SliceBlockId.OnVolumes(5, 9, 7, List.of()), 6, 10);
    ByteBuffer content = content(before, 0);
    ByteBuffer header = header(SIGNED, before, 0, content);

    assertThat(SIGNED.key(before, 0)).endsWith(":5_6_10v7:0");
    assertThat(SIGNED.key(after, 0)).endsWith(":5_6_10v7h9:0");
    assertThat(fits(SIGNED, before, 0, header, content)).isTrue();
    assertThat(fits(SIGNED, after, 0, header, content)).isFalse();
  }

  private static void refusesWhatBelongsElsewhere(
      MemcachedPartFormat format, MemcachedPartFormat ofAnother) {
    SliceBlockId id = new SliceBlockId(5, 6, 2 * MemcachedPartLayout.BYTES);
    ByteBuffer content = content(id, 0);
    ByteBuffer header = header(format, id, 0, content);
    assertThat(fits(format, id, 0, header, content)).isTrue();
    assertThat(fits(format, id, 1, header, content)).isFalse();
    assertThat(fits(format, new SliceBlockId(4, 6, id.length()), 0, header, content)).isFalse();
    assertThat(fits(format, new SliceBlockId(5, 7, id.length()), 0, header, content)).isFalse();
    assertThat(fits(format, new SliceBlockId(5, 6, id.length() - 1), 0, header, content)).isFalse();
    assertThat(fits(ofAnother, id, 0, header, content)).isFalse();
  }
}
