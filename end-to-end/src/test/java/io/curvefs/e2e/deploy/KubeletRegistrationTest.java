package io.curvefs.e2e.deploy;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.csi.CsiClient;
import io.curvefs.csi.CsiMethods;
import io.curvefs.csi.KubeletRegistrationService;
import io.curvefs.csi.proto.Csi.Nothing;
import io.curvefs.csi.proto.KubeletRegistration.PluginInfo;
import io.curvefs.csi.proto.KubeletRegistration.RegistrationStatus;
import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Daemon;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The node service registers itself, with this test in the role of the kubelet. */
@Tag("extended")
class KubeletRegistrationTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(2);
  private static final Nothing NOTHING = Nothing.getDefaultInstance();

  @Test
  void the_driver_serves_the_registration_socket_until_a_registration_fails(
      @TempDir Path directory) {
    Path socket = directory.resolve("csi.curvefs.io-reg.sock");
    Daemon driver =
        Daemon.start(
            directory.resolve("driver.log"),
            "serving CSI at " + socket,
            List.of(
                "csi",
                "--role=node",
                "--node-id=gpu-1",
                "--endpoint=" + directory.resolve("csi.sock"),
                "--mounter=" + directory.resolve("mounter.sock"),
                "--registration-dir=" + directory));
    try (CsiClient kubelet = new CsiClient(socket)) {
      PluginInfo info = kubelet.call(KubeletRegistrationService.GET_INFO, NOTHING, TIMEOUT);
      assertThat(info.getType()).isEqualTo("CSIPlugin");
      assertThat(info.getName()).isEqualTo("csi.curvefs.io");
      assertThat(info.getSupportedVersionsList()).containsExactly("1.0.0");
      kubelet.call(
          KubeletRegistrationService.NOTIFY_STATUS,
          RegistrationStatus.newBuilder().setPluginRegistered(true).build(),
          TIMEOUT);
      assertThat(kubelet.call(CsiMethods.NODE_INFO, NOTHING, TIMEOUT).getNodeId())
          .isEqualTo("gpu-1");

      kubelet.call(
          KubeletRegistrationService.NOTIFY_STATUS,
          RegistrationStatus.newBuilder().setError("no API server").build(),
          TIMEOUT);
      Await.until("the driver to exit", TIMEOUT, () -> !driver.isAlive());
      assertThat(driver.log()).contains("could not register the driver: no API server");
    } finally {
      driver.kill();
    }
  }
}
