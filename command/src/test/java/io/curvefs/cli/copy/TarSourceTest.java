package io.curvefs.cli.copy;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.client.tree.copy.CopyStreamWriter;
import io.curvefs.proto.CopyEntry;
import io.curvefs.proto.Inode;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Reads archives that GNU tar has written. */
class TarSourceTest {
  private static final String LONG = "n".repeat(150);

  private final byte[] buffer = new byte[CopyStreamWriter.SEGMENT_BYTES_MAX];

  @TempDir Path directory;

  private byte[] output(String script) throws Exception {
    Process process =
        new ProcessBuilder("bash", "-ec", "export LC_ALL=C; umask 022; " + script)
            .directory(directory.toFile())
            .redirectError(ProcessBuilder.Redirect.DISCARD)
            .start();
    byte[] out = process.getInputStream().readAllBytes();
    assertThat(process.waitFor()).isZero();
    return out;
  }

  /** Describes each entry, and each of its segments by offset and without zeros. */
  private List<String> read(byte[] archive) throws IOException {
    InputStream pipe =
        new ByteArrayInputStream(archive) {
          @Override
          public synchronized int read(byte[] into, int offset, int length) {
            return super.read(into, offset, Math.min(length, 700));
          }
        };
    List<String> entries = new ArrayList<>();
    try (TarSource source = new TarSource(pipe)) {
      for (CopyEntry entry = source.next(); entry != null; entry = source.next()) {
        Inode inode = entry.getInode();
        StringBuilder text = new StringBuilder(entry.getPath().toString(ISO_8859_1));
        text.append(
            entry.hasHardLink()
                ? " = " + entry.getHardLink().toString(ISO_8859_1)
                : " " + inode.getType() + " " + inode.getLength());
        text.append(inode.getSymlinkTarget().toString(ISO_8859_1));
        for (var next = source.read(buffer); next != null; next = source.read(buffer)) {
          String data = new String(buffer, 0, next.length(), ISO_8859_1).replace("\0", "");
          text.append(data.isEmpty() ? "" : " " + next.offset() + ":" + data);
        }
        entries.add(text.toString());
      }
    }
    return entries;
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "v7",
        "ustar",
        "oldgnu",
        "gnu",
        "pax",
        "gnu -z",
        "pax -j",
        "gnu -J",
        "gnu --zstd",
        "gnu -Ipzstd",
        "gnu -Ilz4"
      })
  @Tag("packages")
  void every_format_gives_the_same_entries(String format) throws Exception {
    byte[] archive =
        output(
            "mkdir BZh; printf data > BZh/f; ln BZh/f BZh/g; ln -s /x BZh/l; touch BZh/none;"
                + " tar -c --sort=name --format="
                + format
                + " BZh");

    assertThat(read(archive))
        .containsExactly(
            "BZh/ DIRECTORY 0",
            "BZh/f REGULAR 4 0:data",
            "BZh/g = BZh/f",
            "BZh/l SYMLINK 2/x",
            "BZh/none REGULAR 0");
  }

  @ParameterizedTest
  @ValueSource(strings = {"gnu", "pax"})
  void long_names_keep_their_bytes_and_only_link_targets_stay_absolute(String format)
      throws Exception {
    byte[] archive =
        output(
            "n=%s$'\\xd6\\xd0'; touch $n; ln -s $n l; tar -cP --format=%s --transform=s,^,/, $n l"
                .formatted(LONG, format));

    String name = LONG + (char) 0xd6 + (char) 0xd0;
    assertThat(read(archive)).containsExactly(name + " REGULAR 0", "l SYMLINK 153/" + name);
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "gnu",
        "pax --sparse-version=0.0",
        "pax --sparse-version=0.1",
        "pax --sparse-version=1.0"
      })
  @Tag("extended")
  void a_sparse_file_of_more_than_8_gib_has_only_its_data_read(String format) throws Exception {
    byte[] archive =
        output(
            "for i in {1..30}; do printf x$i | dd of=s bs=1G seek=$i; done; truncate -s 40G s;"
                + " printf z > z; tar -cS --format="
                + format
                + " s z");

    StringBuilder expected = new StringBuilder("s REGULAR " + (40L << 30));
    for (long i = 1; i <= 30; i++) {
      expected.append(" ").append(i << 30).append(":x").append(i);
    }
    assertThat(read(archive)).containsExactly(expected.toString(), "z REGULAR 1 0:z");
  }

  @Test
  void pax_records_give_large_ids_and_exact_times_before_1970() throws Exception {
    byte[] archive =
        output("touch -d @-1.25 f; tar -c --format=pax --owner=:4000000000 --group=:3000000 f");

    try (TarSource source = new TarSource(new ByteArrayInputStream(archive))) {
      Inode inode = source.next().getInode();
      assertThat(Integer.toUnsignedLong(inode.getUid())).isEqualTo(4_000_000_000L);
      assertThat(inode.getGid()).isEqualTo(3_000_000);
      assertThat(inode.getMtime().getSeconds()).isEqualTo(-2);
      assertThat(inode.getMtime().getNanos()).isEqualTo(750_000_000);
    }
  }

  @Test
  void gzip_may_have_several_members_and_padding() throws Exception {
    byte[] archive =
        output(
            "printf data > f; tar cf a f; head -c 514 a | gzip; tail -c +515 a | gzip;"
                + " head -c 99 /dev/zero");

    assertThat(read(archive)).containsExactly("f REGULAR 4 0:data");
  }

  @ParameterizedTest
  @ValueSource(strings = {"gnu", "pax", "gnu -z"})
  void an_archive_that_is_cut_off_anywhere_is_rejected(String format) throws Exception {
    byte[] archive =
        output(
            "seq 300 > %s; printf x | dd of=s bs=1M seek=1; tar -cS -b1 --format=%s *"
                .formatted(LONG, format));

    int end = format.endsWith("-z") ? archive.length : archive.length - 512;
    for (int length = 0; length < end; length += end < 2000 ? 1 : 128) {
      byte[] part = Arrays.copyOf(archive, length);
      assertThatThrownBy(() -> read(part), "%d bytes", length)
          .hasMessageMatching(".*(truncated|is empty|not a tar archive).*");
    }
  }

  @Test
  void corruption_is_reported_with_its_position() throws Exception {
    byte[] archive = output("echo a > a; echo b > b; tar c a b");
    byte[] changed = archive.clone();
    changed[1024] = 'c';
    byte[] zeroed = archive.clone();
    Arrays.fill(zeroed, 1024, 1536, (byte) 0);

    assertThatThrownBy(() -> read(changed)).hasMessageContaining("corrupt at byte 1024");
    assertThatThrownBy(() -> read(zeroed)).hasMessageContaining("corrupt at byte 1024");
    assertThatThrownBy(() -> read(output("tar c a; tar cz b")))
        .hasMessageContaining("concatenated");
    assertThatThrownBy(() -> read(output("tar cz a; tar c b")))
        .hasMessageContaining("concatenated");
  }

  @ParameterizedTest
  @ValueSource(strings = {"pax", "pax -z", "pax -j"})
  @Tag("packages")
  void random_damage_is_an_error_of_the_input_and_never_passes_a_checksum(String format)
      throws Exception {
    byte[] archive =
        output(
            "seq 300 > %s; printf x | dd of=s bs=1M seek=1; tar -cS -b1 --format=%s *"
                .formatted(LONG, format));
    List<String> intact = read(archive);

    Random random = new Random(1);
    int rejected = 0;
    for (int i = 0; i < 200; i++) {
      byte[] damaged = archive.clone();
      damaged[random.nextInt(damaged.length)] ^= (byte) (1 + random.nextInt(255));
      try {
        List<String> entries = read(damaged);
        if (!format.equals("pax")) {
          assertThat(entries).isEqualTo(intact);
        }
      } catch (IOException e) {
        assertThat(e).hasMessageMatching(".*(corrupt|truncated|not a tar archive).*");
        rejected++;
      }
    }
    assertThat(rejected).isGreaterThan(20);
  }

  @Test
  void other_formats_are_named() {
    assertThatThrownBy(() -> read(new byte[] {'P', 'K', 3, 4, 0}))
        .hasMessageContaining("zip archive");
    assertThatThrownBy(() -> read(output("seq 1000 | gzip"))).hasMessageContaining("not a tar");
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "cat",
        "gzip",
        "gzip; head -c 99 /dev/zero",
        "bzip2; head -c 99 /dev/zero",
        "xz",
        "zstd"
      })
  @Tag("packages")
  void concatenated_archives_are_all_read(String compress) throws Exception {
    byte[] archive =
        output(
            "printf 1 > a; printf 2 > b; for f in -T/dev/null a b; do tar c $f | %s; done"
                .formatted(compress));

    assertThat(read(archive)).containsExactly("a REGULAR 1 0:1", "b REGULAR 1 0:2");
  }

  @ParameterizedTest
  @ValueSource(strings = {"xz", "zstd", "lz4"})
  @Tag("packages")
  void a_decompressor_that_fails_after_the_last_entry_fails_the_copy(String program)
      throws Exception {
    byte[] archive = output("echo a > a; tar c a | %s | head -c -2".formatted(program));

    assertThatThrownBy(() -> read(archive)).hasMessageContaining("truncated or corrupt");
  }

  @Test
  void an_absolute_hard_link_refers_to_its_member() throws Exception {
    assertThat(read(output("touch a; ln a b; tar cP --transform=s,^,//d/, a b")))
        .containsExactly("d/a REGULAR 0", "d/b = d/a");
  }
}
