package io.curvefs.cli.local;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.SeekableByteChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class NoAtimeChannelTest {
  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void a_read_fills_only_the_given_part_of_a_buffer_and_keeps_the_access_time(
      boolean isDirect, @TempDir Path directory) throws IOException {
    Path file = Files.writeString(directory.resolve("file"), "0123456789");
    FileTime old = FileTime.fromMillis(1_000_000);
    Files.setAttribute(file, "lastAccessTime", old);
    ByteBuffer whole = isDirect ? ByteBuffer.allocateDirect(10) : ByteBuffer.allocate(10);
    whole.put("..........".getBytes(UTF_8));
    ByteBuffer part = whole.slice(1, 8).position(2).limit(5);

    try (SeekableByteChannel channel = NoAtimeChannel.open(file, false)) {
      assertThat(channel.position(4).read(part)).isEqualTo(3);
      assertThat(channel.read(part)).isZero();
      assertThat(channel.read(part.limit(8))).isEqualTo(3);
      assertThat(channel.read(ByteBuffer.allocate(1))).isEqualTo(-1);
    }

    assertThat(UTF_8.decode(whole.clear()).toString()).isEqualTo("...456789.");
    assertThat(Files.getAttribute(file, "lastAccessTime")).isEqualTo(old);
  }
}
