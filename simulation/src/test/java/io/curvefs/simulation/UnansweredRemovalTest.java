package io.curvefs.simulation;

import static io.curvefs.simulation.ScriptedCluster.name;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.namespace.NamespaceMutator;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.runtime.simulation.SimulatedProcess;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** A host removes a name, and another host reuses it before the first has its response. */
@Tag("extended")
class UnansweredRemovalTest {
  private static final InodeId ROOT = InodeId.ROOT;
  private static final ByteString NAME = name("file");

  enum Removal {
    UNLINK,
    RENAME,
    RENAME_TO_NEW
  }

  private static void remove(NamespaceMutator mutator, Removal removal) throws ErrorCodeException {
    switch (removal) {
      case UNLINK -> mutator.unlink(ROOT, NAME);
      case RENAME -> mutator.rename(ROOT, NAME, ROOT, name("new"));
      case RENAME_TO_NEW -> mutator.renameNoReplace(ROOT, NAME, ROOT, name("new"));
    }
  }

  @ParameterizedTest
  @EnumSource
  void the_lease_on_the_former_inode_does_not_cover_the_name(Removal removal) {
    ScriptedCluster.run(
        1,
        test -> {
          NamespaceClient observer = test.observer.namespace();
          InodeId old = test.create(ROOT, "file", FileType.REGULAR);
          InodeId kept = test.create(ROOT, "kept", FileType.REGULAR);
          SimulatedProcess host = test.simulation.newProcess("remover", 0);
          NamespaceClient remover = test.mount(host, true).namespace();
          test.await(test.start(host, () -> remover.freshAttributes(old))); // asks for a lease
          test.pause(Duration.ofSeconds(15));
          test.create(ROOT, "recent", FileType.REGULAR); // so that the directory is not leased
          test.await(test.start(host, () -> remover.child(ROOT, NAME)));
          test.await(test.start(host, () -> remover.child(ROOT, name("kept"))));
          assertThat(remover.isLeased(ROOT, NAME)).isTrue(); // a pin would delay the reuse

          test.cluster
              .servers()
              .forEach(server -> test.cluster.network().block(server.name(), host.name()));
          long start = test.simulation.nanos();
          CompletableFuture<Removal> removed =
              test.start(
                  host,
                  () -> {
                    remove(remover.mutator(), removal);
                    return removal;
                  });
          test.until(
              "the removal is applied", () -> !old.equals(observer.fetchChildOrNull(ROOT, NAME)));
          InodeId reused = test.create(ROOT, "temporary", FileType.REGULAR);
          observer.mutator().rename(ROOT, name("temporary"), ROOT, NAME);

          assertThat(removed).isNotDone();
          assertThat(Duration.ofNanos(test.simulation.nanos() - start))
              .as("the removal is not yet overdue")
              .isLessThan(Duration.ofSeconds(1));
          CompletableFuture<InodeId> found = test.start(host, () -> remover.child(ROOT, NAME));
          boolean isPinned = remover.pinName(ROOT, NAME, old, null, () -> {});
          assertThat(remover.pinName(ROOT, name("kept"), kept, null, () -> {})).isTrue();
          assertThat(remover.isLeased(ROOT, name("kept"))).isTrue();
          test.cluster.network().heal();
          assertThat(test.await(found)).isEqualTo(reused);
          assertThat(isPinned).isFalse();
          test.await(removed);
        });
  }
}
