package io.curvefs.csi;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

import io.curvefs.csi.proto.Csi.VolumeCapability;
import io.grpc.Status;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Mount options and parameters of volumes. */
class CsiVolumeAccessTest {
  private static CsiVolumeAccess access(VolumeCapability.AccessMode.Mode mode, String... flags)
      throws IOException {
    VolumeCapability.Builder capability = VolumeCapability.newBuilder();
    capability.getAccessModeBuilder().setMode(mode);
    capability.getMountBuilder().addAllMountFlags(List.of(flags));
    return CsiVolumeAccess.of(capability.build());
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "subdir=/",
        "noatime,subdir=/",
        "log_file=/x",
        "token_file=/x",
        "noauth",
        "cache_dir=/x",
        "remount",
        "x-a\nb",
        "nonsense",
        "memory_cache=1M"
      })
  void options_that_lead_elsewhere_or_that_no_mount_takes_are_refused(String flag) {
    CsiException refusal =
        catchThrowableOfType(
            CsiException.class,
            () -> access(VolumeCapability.AccessMode.Mode.SINGLE_NODE_WRITER, flag));
    assertThat(CsiException.status(refusal).getCode()).isEqualTo(Status.Code.INVALID_ARGUMENT);
  }

  @Test
  void readers_get_a_read_only_mount_whatever_the_options_say() throws IOException {
    assertThat(
            access(
                    VolumeCapability.AccessMode.Mode.MULTI_NODE_READER_ONLY,
                    "rw,writeback,allow_writeback",
                    "cache_size=2G")
                .mergedWith(List.of("cache_size=1G", "rw")))
        .containsExactly("cache_size=1G", "cache_size=2G", "ro");
    assertThat(access(VolumeCapability.AccessMode.Mode.MULTI_NODE_MULTI_WRITER, "ro").readOnly())
        .isTrue();
  }

  @Test
  void an_immutable_volume_is_read_only_on_a_node_with_writeback() throws IOException {
    CsiVolumeAccess access =
        access(VolumeCapability.AccessMode.Mode.MULTI_NODE_MULTI_WRITER, "immutable");

    assertThat(access.mergedWith(List.of("writeback"))).containsExactly("immutable", "ro");
  }

  @Test
  void parameters_have_defaults_and_wrong_ones_are_named() throws IOException {
    assertThat(
            StorageClassParameters.of(
                Map.of("fileSystem", "train", "csi.storage.k8s.io/pvc/name", "x")))
        .isEqualTo(new StorageClassParameters("train", "/kubernetes", 0777, 0, 0, 0));
    assertThatThrownBy(() -> StorageClassParameters.of(Map.of()))
        .hasMessageContaining("fileSystem");
    assertThatThrownBy(() -> StorageClassParameters.of(Map.of("meta", "x")))
        .hasMessageContaining("unknown parameter 'meta'");
    assertThatThrownBy(() -> StorageClassParameters.of(Map.of("fileSystem", "t", "mode", "789")))
        .hasMessageContaining("0 to 7777");
  }
}
