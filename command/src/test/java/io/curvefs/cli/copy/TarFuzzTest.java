package io.curvefs.cli.copy;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.admin.support.CompressionFormat;
import io.curvefs.client.tree.copy.CopyStreamWriter;
import io.curvefs.proto.CopyEntry;
import io.curvefs.testing.FuzzTarget;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.apache.commons.compress.archivers.tar.TarArchiveEntry;
import org.apache.commons.compress.archivers.tar.TarUtils;
import org.junit.jupiter.api.Test;

/** Reads the input as an archive, with the checksums of its headers repaired. */
class TarFuzzTest extends FuzzTarget {
  private static final int RECORD_BYTES = 512;
  private static final int CHECKSUM_AT = 148;
  private static final int MAGIC_AT = 257;
  private final byte[] buffer = new byte[CopyStreamWriter.SEGMENT_BYTES_MAX];

  @Override
  protected List<byte[]> seeds() throws Exception {
    String script =
        """
        mkdir d; echo data > f; ln f g; ln -s $(seq -s/ 50) l; truncate -s 1M s
        t() { tar -c -b1 -f $((++n)).tar "$@"; }
        t --format=v7 d f g
        t --format=gnu -S l s
        t --format=gnu -z f
        for v in 0.0 0.1 1.0; do t --format=pax -S --sparse-version=$v s; done
        acl=$(printf '%s\\n' user::rwx user:root:r--:0 group::r-x mask::r-x other::---)
        t --format=pax --pax-option="uid=5,SCHILY.xattr.user.a%3D:=b,SCHILY.acl.access:=$acl" d
        """;
    Process tar = new ProcessBuilder("bash", "-ec", script).directory(directory.toFile()).start();
    assertThat(tar.waitFor()).isZero();
    List<byte[]> seeds = new ArrayList<>();
    try (DirectoryStream<Path> archives = Files.newDirectoryStream(directory, "*.tar")) {
      for (Path archive : archives) {
        seeds.add(Files.readAllBytes(archive));
      }
    }
    return seeds;
  }

  @Override
  protected boolean parse(byte[] input) {
    CompressionFormat format = CompressionFormat.ofContent(input).orElse(null);
    if (format == null) {
      repair(input);
    } else if (format != CompressionFormat.GZIP && format != CompressionFormat.BZIP2) {
      return false; // another program would parse it
    }
    try (TarSource source = new TarSource(new ByteArrayInputStream(input))) {
      for (CopyEntry entry = source.next(); entry != null; entry = source.next()) {
        long end = 0;
        for (var next = source.read(buffer); next != null; next = source.read(buffer)) {
          assertThat(next.offset()).isGreaterThanOrEqualTo(end);
          end = next.offset() + next.length();
        }
        assertThat(entry.getInode().getLength()).isGreaterThanOrEqualTo(end);
      }
      return true;
    } catch (IOException e) {
      assertThat(e)
          .hasMessageMatching("(?s)(the archive|the compressed data|not a tar|other data) .*");
      return false;
    }
  }

  private static void repair(byte[] archive) {
    for (int at = 0; at + RECORD_BYTES <= archive.length; at += RECORD_BYTES) {
      if (at == 0 || archive[at + MAGIC_AT] == 'u') {
        Arrays.fill(archive, at + CHECKSUM_AT, at + CHECKSUM_AT + 8, (byte) ' ');
        long sum = TarUtils.computeCheckSum(Arrays.copyOfRange(archive, at, at + RECORD_BYTES));
        TarUtils.formatCheckSumOctalBytes(sum, archive, at + CHECKSUM_AT, 8);
      }
    }
  }

  @Test
  void a_sparse_entry_without_a_gnu_header_is_rejected() throws Exception {
    byte[] archive = new byte[3 * RECORD_BYTES];
    new TarArchiveEntry("s", (byte) 'S').writeEntryHeader(archive);
    assertThat(accepts(archive)).isFalse();
  }
}
