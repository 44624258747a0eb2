package io.curvefs.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.SetXattr;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

@Tag("extended")
class XattrRequestsTest {
  private static final int FILES = 20;
  private static final ByteString NAME = ByteString.copyFromUtf8("user.label");

  @ParameterizedTest
  @CsvSource({"true, true", "true, false", "false, false"})
  void one_request_answers_for_leased_files_until_one_gets_an_attribute(
      boolean hasLeases, boolean isOwnChange) {
    ScriptedCluster.run(
        1,
        cluster -> {
          List<InodeId> files = new ArrayList<>();
          for (int i = 0; i < FILES; i++) {
            files.add(cluster.create(InodeId.ROOT, "file" + i, FileType.REGULAR));
          }
          SimulatedMount mount = cluster.mount(cluster.simulation.driver(), hasLeases);
          NamespaceClient here = mount.namespace();
          NamespaceClient there = cluster.mount(cluster.simulation.driver(), true).namespace();
          cluster.pause(Duration.ofSeconds(5));
          here.listWithAttributes(InodeId.ROOT, ByteString.EMPTY);

          for (InodeId file : files) {
            assertThat(here.xattrs().names(file)).isEmpty();
          }
          assertThat(mount.requests("LIST_XATTRS")).isEqualTo(hasLeases ? 1 : FILES);

          InodeId file = files.get(7);
          (isOwnChange ? here : there)
              .setXattr(SetXattr.newBuilder().setInode(file.value()).setName(NAME).setValue(NAME));
          assertThat(here.xattrs().names(file)).containsExactly(NAME);
          cluster.pause(Duration.ofSeconds(5));
          here.attributes(file); // leased again
          assertThat(here.xattrs().names(file)).containsExactly(NAME);
          assertThat(here.xattrs().value(file, NAME)).isEqualTo(NAME);
          assertThat(here.xattrs().names(files.get(8))).isEmpty();
        });
  }
}
