package io.curvefs.space.device.nbd;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.space.device.BlockDevice;
import io.curvefs.space.device.DeviceOptions;
import io.curvefs.space.device.remote.RemoteDevice;
import io.curvefs.space.device.testing.Blocks;
import io.curvefs.space.device.testing.NbdServer;
import java.io.IOException;
import java.net.URI;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Ubuntu 22.04 has libnbd 1.10. */
@Tag("packages")
class OldLibraryTest {
  @TempDir Path directory;

  /** The installed library, without the function that we use and 1.10 has not. */
  private NbdLibrary library() throws IOException {
    String name = "nbd_set_pread_initialize";
    String all = Files.readString(installed(), StandardCharsets.ISO_8859_1);
    assertThat(all).contains(name);
    Path old = directory.resolve("libnbd.so.0");
    Files.writeString(
        old, all.replace(name, "nbd_xxx_pread_initialize"), StandardCharsets.ISO_8859_1);
    return NbdLibrary.load("a test", old.toString());
  }

  /** Where this process has it from. */
  private static Path installed() throws IOException {
    NbdLibrary.load("a test");
    return Files.readString(Path.of("/proc/self/maps"))
        .lines()
        .filter(line -> line.contains("/libnbd.so"))
        .map(line -> Path.of(line.substring(line.indexOf('/'))))
        .findFirst()
        .orElseThrow();
  }

  @Test
  void a_library_without_the_newest_functions_is_enough() throws IOException {
    try (NbdServer server = NbdServer.nbdkitOnSocket(directory, "memory", "64M")) {
      NbdConnector connector =
          new NbdConnector(server.uri(), NbdAddress.parse(URI.create(server.uri())), library());
      try (BlockDevice device = new RemoteDevice(connector, DeviceOptions.DEFAULT)) {
        ByteBuffer content = Blocks.random(1 << 20, 1);
        device.write(content, 0);
        device.flush();
        assertThat(Blocks.read(device, 0, 1 << 20)).isEqualTo(content);
      }
    }
  }
}
