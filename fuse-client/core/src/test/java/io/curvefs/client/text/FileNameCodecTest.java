package io.curvefs.client.text;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class FileNameCodecTest {
  private static byte[] everyByte() {
    byte[] bytes = new byte[255];
    for (int i = 0; i < bytes.length; i++) {
      bytes[i] = (byte) (i + 1);
    }
    return bytes;
  }

  @Test
  void text_leads_back_to_its_bytes_whatever_they_are() {
    assertThat(FileNameCodec.bytes(FileNameCodec.of(everyByte()))).isEqualTo(everyByte());
    String utf8 = "\u00fcml\u00e4ut \u540d\u524d \ud83d\ude00";
    assertThat(FileNameCodec.of(utf8.getBytes(UTF_8))).isEqualTo(utf8);
    assertThat(FileNameCodec.bytes(utf8)).isEqualTo(utf8.getBytes(UTF_8));
    assertThat(FileNameCodec.of(new byte[] {'a', (byte) 0xE9})).isEqualTo("a\udce9");
  }

  @Test
  void printed_names_are_their_bytes() {
    ByteArrayOutputStream printed = new ByteArrayOutputStream();
    new PrintStream(printed, true, FileNameCodec.CHARSET).print(FileNameCodec.of(everyByte()));
    assertThat(printed.toByteArray()).isEqualTo(everyByte());
  }

  @Test
  void the_names_of_a_path_stay_as_they_are_given() {
    for (String given : List.of("../données", "é", "a/../é", "/a/link/../é")) {
      assertThat(FileNameCodec.of(FileNameCodec.path(given))).isEqualTo(given);
      assertThat(FileNameCodec.path(given).getNameCount()).isEqualTo(Path.of(given).getNameCount());
    }
  }

  @Test
  void a_path_names_the_file_of_just_these_bytes(@TempDir Path directory) throws IOException {
    String name = FileNameCodec.of(new byte[] {'a', ' ', '%', (byte) 0xE9, '\n', (byte) 0xFF});
    Path file = FileNameCodec.path(directory + "//" + name);
    Files.createFile(file);
    try (var listed = Files.list(directory)) {
      assertThat(listed).containsExactly(file);
    }
    assertThat(FileNameCodec.of(file)).isEqualTo(directory + "/" + name);
    assertThat(FileNameCodec.of(FileNameCodec.path(name))).isEqualTo(name);
    assertThat(FileNameCodec.path("x/" + name).isAbsolute()).isFalse();
    assertThat(new String(FileNameCodec.bytes(file.getFileName()), ISO_8859_1)).contains("\u00e9");
  }
}
