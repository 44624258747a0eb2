package io.curvefs.csi;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

import io.grpc.Status;
import java.io.IOException;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Ids of volumes, and where they cannot lead. */
class CsiVolumeHandleTest {
  @ParameterizedTest
  @ValueSource(
      strings = {
        "train/",
        "train/sets/image net",
        "team-a:train/sets",
        "dynamic:train/k/pvc-1",
        "train/a:b",
        "train/..."
      })
  void an_id_is_written_as_it_was_read(String id) throws IOException {
    assertThat(CsiVolumeHandle.parse(id)).hasToString(id);
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "train",
        "/etc",
        "../x",
        "train/..",
        "train/a/../..",
        "train/./a",
        "train/a,subdir=/",
        "train/a\nb",
        "train/a\0b",
        "-o/x",
        "host:6700/train/../x",
        "a,b:train/x",
        "dynamic:train/",
        "dynamic:train//",
        "dynamic:train/k/.."
      })
  void what_leads_upward_or_into_options_names_no_volume(String id) {
    CsiException refusal =
        catchThrowableOfType(CsiException.class, () -> CsiVolumeHandle.parse(id));
    assertThat(CsiException.status(refusal).getCode()).isEqualTo(Status.Code.NOT_FOUND);
  }

  @Test
  void any_name_becomes_one_directory_of_its_own_with_a_short_id() throws IOException {
    List<String> names =
        List.of(
            "pvc-1", "..", ".", "../x", "a/b", "a,b", "a-b", "ü", "x".repeat(128), "x".repeat(127));
    Set<String> ids = new HashSet<>();
    for (String name : names) {
      CsiVolumeHandle handle = CsiVolumeHandle.dynamic("train", "/k/", name);
      assertThat(handle.names()).hasSize(2).startsWith("k");
      assertThat(CsiVolumeHandle.parse(handle.toString())).isEqualTo(handle);
      ids.add(handle.toString());
    }
    assertThat(ids).hasSameSizeAs(names).contains("dynamic:train/k/pvc-1");
  }

  @Test
  void snapshot_ids_fit_the_size_limit_with_any_file_system_name() throws IOException {
    String name = "snapshot-0f215370-c7ca-3eee-f4ab-7028824d3bc6";
    for (int length = 1; length <= 63; length++) {
      String id = CsiSnapshotStore.idOf("f".repeat(length), name).toString();
      assertThat(id)
          .hasSizeLessThanOrEqualTo(128)
          .endsWith(
              "/"
                  + (length <= 51 ? name : "+1d3e9b2cfba33afd95bc3a55409323db")
                  + ".snapshots/data");
      assertThat(CsiSnapshotStore.isDynamic(CsiVolumeHandle.parse(id))).isTrue();
    }
  }

  @Test
  void a_class_cannot_lead_upward_or_make_ids_too_long() {
    assertThatThrownBy(() -> CsiVolumeHandle.dynamic("train", "/k/..", "v"))
        .hasMessageContaining("'..'");
    assertThatThrownBy(() -> CsiVolumeHandle.dynamic("train/x", "/k", "v"))
        .hasMessageContaining("fileSystem");
    assertThatThrownBy(() -> CsiVolumeHandle.dynamic("train", "k".repeat(120), "v"))
        .hasMessageContaining("shorter directory");
  }
}
