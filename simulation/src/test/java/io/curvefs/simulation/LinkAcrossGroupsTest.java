package io.curvefs.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.MutateRequest;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** The sender of a link to a file of another group ends its own lease, and gets no recall. */
@Tag("extended")
class LinkAcrossGroupsTest {
  private final List<InodeId> files = new ArrayList<>();
  private SimulatedMount mount;
  private NamespaceClient linker;
  private InodeId target;

  private void run(ScriptedCluster.Script script) {
    ScriptedCluster.run(
        1,
        test -> {
          mount = test.mount(test.simulation.driver(), true);
          linker = mount.namespace();
          for (int i = 0; i < 10; i++) {
            files.add(test.create(InodeId.ROOT, "file" + i, FileType.REGULAR));
          }
          for (int i = 0; target == null || isWithRoot(target); i++) {
            target = test.create(InodeId.ROOT, "directory" + i, FileType.DIRECTORY);
          }
          linker.freshAttributes(InodeId.ROOT); // asks for a lease
          test.pause(Duration.ofSeconds(15));
          linker.listWithAttributes(InodeId.ROOT, ByteString.EMPTY);
          script.run(test);
        });
  }

  private boolean isWithRoot(InodeId inode) {
    List<Integer> groups = mount.meta().fileSystem().getPartitionGroupsList();
    return groups.get(inode.partition()).equals(groups.get(InodeId.ROOT.partition()));
  }

  private InodeId link(InodeId file) throws Exception {
    return linker.mutator().link(file, target, ByteString.copyFromUtf8("to" + file)).id();
  }

  @Test
  void the_files_that_are_not_linked_yet_stay_leased() {
    run(
        test -> {
          NamespaceClient other = test.mount(test.simulation.driver(), true).namespace();
          for (InodeId file : files) {
            assertThat(linker.leasedAttributes(file)).isNotNull();
            link(file);
            assertThat(linker.attributes(file).nlink()).isEqualTo(2);
            assertThat(other.attributes(file).nlink()).isEqualTo(2);
          }
        });
  }

  @Test
  void another_holder_is_recalled() {
    run(
        test -> {
          NamespaceClient other = test.mount(test.simulation.driver(), true).namespace();
          other.freshAttributes(InodeId.ROOT);
          test.pause(Duration.ofSeconds(1));
          other.freshAttributes(files.get(0));
          assertThat(other.leasedAttributes(files.get(0))).isNotNull();

          link(files.get(0));

          assertThat(other.leasedAttributes(files.get(0))).isNull();
        });
  }

  @Test
  void the_lease_is_not_used_while_the_response_is_overdue() {
    run(
        test -> {
          CompletableFuture<Boolean> released = new CompletableFuture<>();
          mount.traffic().holdResponses(request -> request instanceof MutateRequest, released);
          CompletableFuture<InodeId> linked = test.start(mount.process(), () -> link(files.get(0)));
          test.pause(Duration.ofMillis(1500));

          assertThat(linker.leasedAttributes(files.get(0))).isNull();
          assertThat(linker.leasedAttributes(files.get(1))).isNotNull();
          released.complete(true);
          test.await(linked);
        });
  }
}
