package io.curvefs.client.file.volume;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.proto.FileSystem;
import io.curvefs.proto.VolumeStorage;
import io.curvefs.space.device.BlockDevice;
import io.curvefs.space.device.UnusableDeviceException;
import java.io.IOException;
import java.lang.reflect.Proxy;
import java.time.Duration;
import org.junit.jupiter.api.Test;

class RegisteredVolumeOpenerTest {
  private static FileSystem resting(int seconds) {
    return FileSystem.newBuilder()
        .setName("fast")
        .setVolumeStorage(VolumeStorage.newBuilder().setQuarantineSeconds(seconds))
        .build();
  }

  /** As curve-nbd maps one. */
  private static BlockDevice device() {
    return (BlockDevice)
        Proxy.newProxyInstance(
            BlockDevice.class.getClassLoader(),
            new Class<?>[] {BlockDevice.class},
            (device, method, arguments) ->
                switch (method.getName()) {
                  case "name" -> "block:///dev/nbd0";
                  case "writeDelayMax" -> Duration.ofHours(1);
                  default -> throw new AssertionError(method);
                });
  }

  @Test
  void a_device_that_writes_late_is_refused_with_the_command_that_helps() throws IOException {
    assertThatThrownBy(() -> RegisteredVolumeOpener.requireSafeQuarantine(device(), resting(180)))
        .isInstanceOf(UnusableDeviceException.class)
        .hasMessageStartingWith("block:///dev/nbd0 can delay writes for up to 3600 s")
        .hasMessageContainingAll("--timeout 120", "curvefs fs set fast --quarantine 5400");
    RegisteredVolumeOpener.requireSafeQuarantine(device(), resting(5400));
  }
}
