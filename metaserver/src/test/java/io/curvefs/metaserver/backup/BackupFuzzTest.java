package io.curvefs.metaserver.backup;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.proto.BackupManifest;
import io.curvefs.proto.BackupRows;
import io.curvefs.runtime.io.Checksums;
import io.curvefs.testing.FuzzTarget;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Reads the input as a manifest and as a backup, with repaired checksums. */
class BackupFuzzTest extends FuzzTarget {
  private static final String NAME = "night.backup";

  @Override
  protected List<byte[]> seeds() throws IOException {
    return List.of(
        BackupFormatTest.backup(),
        BackupManifestCodec.encode(BackupManifest.getDefaultInstance()).array());
  }

  @Override
  protected boolean parse(byte[] input) {
    repair(ByteBuffer.wrap(input));
    try {
      BackupManifestCodec.decode(ByteBuffer.wrap(input), NAME);
      return true;
    } catch (IOException e) {
      assertThat(e).hasMessageStartingWith(NAME);
    }
    try {
      BackupReader reader = new BackupReader(new ByteArrayInputStream(input), NAME);
      for (BackupRows rows = reader.next(); rows != null; rows = reader.next()) {
        assertThat(reader.header().getGroupsList()).contains(rows.getGroup());
      }
      assertThat(reader.position()).isEqualTo(input.length);
      return true;
    } catch (IOException e) {
      assertThat(e).hasMessageStartingWith(NAME);
      return false;
    }
  }

  private static void repair(ByteBuffer file) {
    file.position(Math.min(file.limit(), BackupFormat.FILE_HEADER_BYTES));
    while (file.remaining() >= BackupFormat.FRAME_HEADER_BYTES) {
      int length = file.getInt();
      int start = file.position() + Integer.BYTES;
      if (length < 0 || length > file.limit() - start) {
        return;
      }
      file.putInt(Checksums.crc32c(file.slice(start, length))).position(start + length);
    }
  }

  @Test
  void an_unreadable_manifest_is_named() throws Exception {
    byte[] manifest = Arrays.copyOf(seeds().get(1), 21);
    ByteBuffer.wrap(manifest).putInt(BackupFormat.FILE_HEADER_BYTES, 1);
    assertThat(accepts(manifest)).isFalse();
  }
}
