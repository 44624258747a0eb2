package io.curvefs.metaserver.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.proto.BackupHeader;
import io.curvefs.proto.BackupRow;
import io.curvefs.proto.BackupRows;
import io.curvefs.proto.Timestamp;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Backups are kept for years: these bytes must never change. */
class BackupFormatTest {
  private static final BackupHeader HEADER =
      BackupHeader.newBuilder()
          .setClusterUuid("u")
          .setTime(Timestamp.newBuilder().setSeconds(5))
          .addGroups(0)
          .addGroups(1)
          .setTerm(7)
          .build();

  private static BackupRow row(String key, String value) {
    return BackupRow.newBuilder()
        .setKey(ByteString.copyFromUtf8(key))
        .setValue(ByteString.copyFromUtf8(value))
        .build();
  }

  static byte[] backup() throws IOException {
    ByteArrayOutputStream out = new ByteArrayOutputStream();
    BackupWriter writer = new BackupWriter(out, HEADER);
    writer.add(0, List.of(row("k", "v"), row("l", "")));
    writer.add(1, List.of(row("m", "w")));
    writer.end();
    assertThat(writer.bytes()).isEqualTo(out.size());
    return out.toByteArray();
  }

  private static List<BackupRows> read(byte[] bytes) throws IOException {
    BackupReader reader = new BackupReader(new ByteArrayInputStream(bytes), "night.backup");
    assertThat(reader.header()).isEqualTo(HEADER);
    List<BackupRows> all = new ArrayList<>();
    for (BackupRows rows = reader.next(); rows != null; rows = reader.next()) {
      all.add(rows);
    }
    return all;
  }

  @Test
  void the_format_is_frozen() throws IOException {
    assertThat(HexFormat.of().formatHex(backup()))
        .isEqualTo(
            "435552564546534200000009"
                + "0000000fa94d936c0a0d0a01751202080a1a0200012007"
                + "0000000fc8cba186120d12060a016b12017612030a016c"
                + "0000000c209188cb120a080112060a016d120177"
                + "00000004290bd8dc1a020803");
  }

  @Test
  void every_earlier_version_is_read() throws IOException {
    byte[] backup = backup();
    for (int version = 1; version <= 10; version++) {
      backup[BackupFormat.FILE_HEADER_BYTES - 1] = (byte) version;
      assertThat(new BackupReader(new ByteArrayInputStream(backup), "backup").header())
          .isEqualTo(HEADER);
    }
  }

  @Test
  void what_was_written_is_read() throws IOException {
    assertThat(read(backup()))
        .containsExactly(
            BackupRows.newBuilder().addRows(row("k", "v")).addRows(row("l", "")).build(),
            BackupRows.newBuilder().setGroup(1).addRows(row("m", "w")).build());
  }

  @Test
  void one_that_is_cut_off_anywhere_is_refused() throws IOException {
    byte[] whole = backup();
    for (int length = 0; length < whole.length; length++) {
      byte[] cut = Arrays.copyOf(whole, length);
      assertThatThrownBy(() -> read(cut))
          .as("%s bytes", length)
          .isInstanceOf(IOException.class)
          .hasMessageContaining("night.backup")
          .hasMessageContaining(
              length < BackupFormat.FILE_HEADER_BYTES
                  ? "not a backup written by 'curvefs backup'"
                  : "truncated");
    }
  }

  @Test
  void one_in_which_a_byte_has_changed_or_is_too_many_is_refused() throws IOException {
    byte[] whole = backup();
    for (int i = 0; i < whole.length; i++) {
      byte[] damaged = whole.clone();
      damaged[i] ^= 0x10;
      assertThatThrownBy(() -> read(damaged))
          .as("byte %s", i)
          .isInstanceOf(IOException.class)
          .hasMessageContaining("night.backup");
    }
    assertThatThrownBy(() -> read(Arrays.copyOf(whole, whole.length + 1)))
        .hasMessageContaining("damaged");
  }

  @Test
  void one_of_a_newer_format_is_refused_by_its_number() throws IOException {
    byte[] newer = backup();
    newer[BackupFormat.FILE_HEADER_BYTES - 1] = 99;
    assertThatThrownBy(() -> read(newer))
        .hasMessageContaining("night.backup is a backup in format 99")
        .hasMessageContaining("newer one");
  }
}
