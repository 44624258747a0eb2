package io.curvefs.cache.disk;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cache.DiskCacheEntryId;
import io.curvefs.cache.FileContentVersionId;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.TestBlocks;
import io.curvefs.runtime.io.Checksums;
import io.curvefs.testing.FuzzTarget;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.util.Arrays;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.Test;

/** Reads the input as a name in a cache directory, as a block's file, and as its attribute. */
class CacheFileFuzzTest extends FuzzTarget {
  private static final UUID NAMESPACE = new UUID(7, 7);
  private static final SliceBlockId ID = new SliceBlockId(5, 6, 20);
  private final byte[] content = TestBlocks.bytesOf(ID);
  private final ByteBuffer into = ByteBuffer.allocateDirect(ID.length());

  @Override
  protected List<byte[]> seeds() {
    return List.of(
        file(content),
        CachedBlockFileFormat.attribute(ID, tail(content)).array(),
        ID.toString().getBytes(ISO_8859_1),
        new FileContentVersionId(1, 2, 1L << 40).toString().getBytes(ISO_8859_1));
  }

  private static ByteBuffer tail(byte[] content) {
    return CachedBlockFileFormat.tail(NAMESPACE, ID, List.of(ByteBuffer.wrap(content)));
  }

  private static byte[] file(byte[] content) {
    return ByteBuffer.allocate(CachedBlockFileFormat.fileBytes(ID))
        .put(content)
        .put(tail(content))
        .array();
  }

  @Override
  protected boolean parse(byte[] input) throws IOException {
    String name = new String(input, ISO_8859_1);
    DiskCacheEntryId block = CacheDirectory.parseBlockName(name);
    DiskCacheEntryId named = block != null ? block : WholeFileCopyRegistry.parseName(name);
    if (named != null) {
      assertThat(DiskCacheIndex.chargedBytes(named)).isGreaterThanOrEqualTo(named.bytes());
      assertThat(DiskCacheIndex.weight(named)).isPositive();
      return true;
    }
    if (input.length > ID.length() + Integer.BYTES) {
      int checksumAt = input.length - Integer.BYTES;
      ByteBuffer.wrap(input)
          .putInt(
              checksumAt,
              Checksums.crc32c(ByteBuffer.wrap(input, ID.length(), checksumAt - ID.length())));
    }
    boolean isIntact = Arrays.equals(input, file(Arrays.copyOf(input, ID.length())));
    assertThat(read(input, null, false)).isEqualTo(isIntact);
    assertThat(read(input, null, true)).isEqualTo(isIntact);
    return isIntact || read(content, input, false);
  }

  private boolean read(byte[] bytes, byte[] attribute, boolean direct) throws IOException {
    try (ReadOnlyFile file = ReadOnlyFile.open(Files.write(directory.resolve("block"), bytes))) {
      ByteBuffer tail =
          attribute == null
              ? null
              : CachedBlockFileFormat.tailOf(NAMESPACE, ID, ByteBuffer.wrap(attribute));
      CacheFileReader.read(
          new OpenCacheFile(file, 0, tail, null, tail != null, direct),
          NAMESPACE,
          ID,
          0,
          List.of(into.clear()));
      assertThat(into.flip()).isEqualTo(ByteBuffer.wrap(bytes, 0, ID.length()));
      return true;
    } catch (CorruptBlockException e) {
      return false;
    }
  }

  @Test
  void a_name_whose_size_would_overflow_the_accounting_is_not_a_copy() throws Exception {
    for (long length : new long[] {1L << 53, Long.MAX_VALUE}) {
      assertThat(accepts(("1_2_" + length).getBytes(ISO_8859_1))).isFalse();
    }
  }
}
