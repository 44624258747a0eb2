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
  private static final MemcachedPartFormat PLAIN = MemcachedPartFormat.plain(NAMESPACE);
  private static final EncryptingPartCodec CODEC =
      new EncryptingPartCodec(
          HexFormat.of()
              .parseHex("000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f"),
          new JdkGcmCipher());
  private static final MemcachedPartFormat ENCRYPTED =
      MemcachedPartFormat.encrypted(NAMESPACE, CODEC);
  private static final SliceBlockId ID = new SliceBlockId(5, 6, MemcachedPartLayout.BYTES + 40_000);

  private static ByteBuffer value(
      MemcachedPartFormat format, SliceBlockId id, int part, ByteBuffer content) {
    ByteBuffer value = ByteBuffer.allocate(format.valueBytes(id, part));
    format.encode(value, id, part, List.of(content));
    return value.flip();
  }

  private static ByteBuffer content(SliceBlockId id, int part) {
    int from = part * MemcachedPartLayout.BYTES;
    return ByteBuffer.wrap(
        Arrays.copyOfRange(
            TestBlocks.bytesOf(id), from, from + MemcachedPartLayout.length(id, part)));
  }

  /** Decodes a copy. */
  private static boolean fits(
      MemcachedPartFormat format, SliceBlockId id, int part, ByteBuffer value) {
    ByteBuffer copy = ByteBuffer.allocate(value.remaining()).put(value.duplicate());
    ByteBuffer header = copy.slice(0, format.headerBytes());
    return format.decode(id, part, header, List.of(copy.position(format.headerBytes())));
  }

  /** Values of this form are on servers out there. A change needs a new version. */
  @Test
  void the_bytes_of_version_1_are_frozen() {
    SliceBlockId id = new SliceBlockId(0x0102030405060708L, 0x11121314, 9);
    ByteBuffer content = ByteBuffer.wrap("123456789".getBytes(StandardCharsets.US_ASCII));
    assertThat(HexFormat.of().formatHex(value(PLAIN, id, 0, content).array()))
        .isEqualTo(
            "4375727665507274" // CurvePrt
                + "00000001"
                + "00112233445566778899aabbccddeeff"
                + "0102030405060708"
                + "11121314"
                + "00000009"
                + "00000000"
                + "00000009"
                + "11b8092a" // CRC32C of the above and the content
                + "313233343536373839");
    assertThat(PLAIN.valueBytes(id, 0)).isEqualTo(56 + 9);
    assertThat(PLAIN.key(id, 0))
        .isEqualTo("cfs1:00112233445566778899aabbccddeeff:72623859790382856_286397204_9:0");
  }

  /** The tag and the ciphertext were computed with Python's cryptography. */
  @Test
  void the_bytes_of_version_3_are_frozen() {
    SliceBlockId id = new SliceBlockId(0x0102030405060708L, 0x11121314, 25);
    String header =
        "4375727665507274" // CurvePrt
            + "00000003"
            + "00112233445566778899aabbccddeeff"
            + "0102030405060708"
            + "11121314"
            + "00000019"
            + "00000000"
            + "00000019"
            + "a0a1a2a3a4a5a6a7a8a9aaabacadaeaf" // salt
            + "9e3b2bb53bb5d42400e527823ead6bc8";
    byte[] stored = HexFormat.of().parseHex("b71a7883a4e8b9fabf3dcb2fd5ee8ef99eb668067df28635b4");
    List<ByteBuffer> pieces =
        List.of(ByteBuffer.wrap(stored, 0, 7), ByteBuffer.wrap(stored, 7, 18));

    assertThat(ENCRYPTED.decode(id, 0, ByteBuffer.wrap(HexFormat.of().parseHex(header)), pieces))
        .isTrue();
    assertThat(stored).asString(StandardCharsets.US_ASCII).isEqualTo("the content of one part.\n");
    assertThat(ENCRYPTED.valueBytes(id, 0)).isEqualTo(84 + 25);
    assertThat(ENCRYPTED.key(id, 0))
        .isEqualTo(
            "cfs3:00112233445566778899aabbccddeeff:5ab8c392c2c54035:72623859790382856_286397204_25:0");
  }

  @Test
  void no_two_values_are_encrypted_with_one_key_and_nonce() {
    ByteBuffer content = content(ID, 1);
    ByteBuffer first = value(ENCRYPTED, ID, 1, content);
    ByteBuffer second = value(ENCRYPTED, ID, 1, content);

    assertThat(first.slice(52, 16)).as("salt").isNotEqualTo(second.slice(52, 16));
    assertThat(first.slice(68, 16)).as("tag").isNotEqualTo(second.slice(68, 16));
    assertThat(first.slice(84, 16)).as("ciphertext").isNotEqualTo(second.slice(84, 16));
    assertThat(content).as("the caller's buffer").isEqualTo(content(ID, 1));
  }

  @Test
  @Tag("extended")
  void a_flipped_bit_anywhere_is_found() {
    findsFlippedBits(PLAIN);
    findsFlippedBits(ENCRYPTED);
  }

  private static void findsFlippedBits(MemcachedPartFormat format) {
    ByteBuffer value = value(format, ID, 1, content(ID, 1));
    for (int bit = 0; bit < value.limit() * 8; bit += bit < format.headerBytes() * 8 ? 1 : 997) {
      flip(value, bit);
      assertThat(fits(format, ID, 1, value)).isFalse();
      flip(value, bit);
    }
    assertThat(fits(format, ID, 1, value)).isTrue();
  }

  private static void flip(ByteBuffer bytes, int bit) {
    bytes.put(bit / 8, (byte) (bytes.get(bit / 8) ^ (1 << (bit % 8))));
  }

  @Test
  void what_belongs_elsewhere_is_refused() {
    refusesWhatBelongsElsewhere(PLAIN, MemcachedPartFormat.plain(new UUID(1, 2)));
    refusesWhatBelongsElsewhere(ENCRYPTED, MemcachedPartFormat.encrypted(new UUID(1, 2), CODEC));
  }

  @Test
  void a_value_from_before_a_restore_has_another_key_and_is_refused() {
    SliceBlockId before = SliceBlockId.of(new SliceBlockId.OnVolumes(5, 0, 7, List.of()), 6, 10);
    SliceBlockId after = SliceBlockId.of(new SliceBlockId.OnVolumes(5, 9, 7, List.of()), 6, 10);
    ByteBuffer content = content(before, 0);
    ByteBuffer value = value(ENCRYPTED, before, 0, content);

    assertThat(ENCRYPTED.key(before, 0)).endsWith(":5_6_10v7:0");
    assertThat(ENCRYPTED.key(after, 0)).endsWith(":5_6_10v7h9:0");
    assertThat(fits(ENCRYPTED, before, 0, value)).isTrue();
    assertThat(fits(ENCRYPTED, after, 0, value)).isFalse();
  }

  private static void refusesWhatBelongsElsewhere(
      MemcachedPartFormat format, MemcachedPartFormat ofAnother) {
    SliceBlockId id = new SliceBlockId(5, 6, 2 * MemcachedPartLayout.BYTES);
    ByteBuffer content = content(id, 0);
    ByteBuffer value = value(format, id, 0, content);
    assertThat(fits(format, id, 0, value)).isTrue();
    assertThat(fits(format, id, 1, value)).isFalse();
    assertThat(fits(format, new SliceBlockId(4, 6, id.length()), 0, value)).isFalse();
    assertThat(fits(format, new SliceBlockId(5, 7, id.length()), 0, value)).isFalse();
    assertThat(fits(format, new SliceBlockId(5, 6, id.length() - 1), 0, value)).isFalse();
    assertThat(fits(ofAnother, id, 0, value)).isFalse();
  }
}
