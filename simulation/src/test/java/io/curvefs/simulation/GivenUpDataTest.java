package io.curvefs.simulation;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.client.vfs.OpenMode;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.proto.FileType;
import io.curvefs.proto.ReadRequest;
import io.curvefs.runtime.simulation.SimulatedProcess;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A host returns, whose session has ended between the upload of a block and its commit. */
class GivenUpDataTest {
  private static final byte[] CONTENT = DataMount.content(1, 300_000);
  private static final String HOST = "absent";

  /** The writer of one file. Its constructor returns when the session has ended. */
  private static final class AbsentHost {
    final ScriptedCluster test;
    final InodeId file;
    final SimulatedProcess process;
    final DataMount data;
    final long handle;
    final CompletableFuture<Boolean> synced;
    final List<String> givenUp = new ArrayList<>();

    AbsentHost(ScriptedCluster test, @Nullable JournalDisk disk) throws Exception {
      this.test = test;
      file = test.create(InodeId.ROOT, "file", FileType.REGULAR);
      process = test.simulation.newProcess(HOST);
      SimulatedMount mount = test.mount(process, false);
      data = call(() -> disk == null ? new DataMount(mount) : DataMount.withJournal(mount, disk));
      handle = call(() -> data.vfs().handles().open(file, OpenMode.WRITE).handle());
      if (disk != null) {
        disk.congestUplink(Duration.ofSeconds(2));
      }
      synced =
          test.start(
              process,
              () -> {
                data.vfs().writes().writeFully(handle, 0, ByteBuffer.wrap(CONTENT));
                return sync();
              });
      if (disk != null) {
        test.await(synced);
      }
      test.cluster.network().block(HOST, test.cluster.servers().get(0).name());
      test.pause(Duration.ofMinutes(1));
      assertThat(objects()).hasSize(1);
    }

    <T> T call(Callable<T> call) throws Exception {
      return test.await(test.start(process, call));
    }

    boolean sync() throws IOException {
      data.vfs().writes().flush(handle);
      return true;
    }

    void comeBack() {
      test.cluster.network().heal();
      test.pause(Duration.ofMinutes(1));
    }

    GcRun gc() {
      return new GcRun(test.cluster.bucket(), test.observer).withListener(givenUp::add);
    }

    List<String> objects() {
      return test.cluster.bucket().keys().stream()
          .filter(key -> ObjectKeys.parseBlock(key).isPresent())
          .toList();
    }

    byte[] stored() throws IOException {
      return new DataMount(test.observer).read(file);
    }
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void a_commit_of_given_up_data_fails_also_after_a_restart_or_a_split(boolean splits) {
    ScriptedCluster.run(
        1,
        test -> {
          AbsentHost host = new AbsentHost(test, null);

          host.gc().run();
          test.until("the object is deleted", () -> host.objects().isEmpty());
          if (splits) {
            new Splits(test.cluster, test.admin).splitWithChance(1);
          } else {
            test.restart();
          }
          host.comeBack();

          assertThat(host.synced).isCompletedExceptionally();
          assertThatThrownBy(() -> host.call(host::sync)).hasCauseInstanceOf(IOException.class);
          assertThat(host.stored()).isEmpty();
        });
  }

  @Test
  void a_young_upload_can_still_be_committed() {
    ScriptedCluster.run(
        1,
        test -> {
          AbsentHost host = new AbsentHost(test, null);

          host.gc().withOld(key -> false).run();
          host.comeBack();

          assertThat(host.call(host::sync)).isTrue();
          assertThat(host.stored()).isEqualTo(CONTENT);
        });
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void a_commit_during_gc_either_precedes_the_fence_or_fails(boolean precedes) {
    ScriptedCluster.run(
        1,
        test -> {
          AbsentHost host = new AbsentHost(test, null);
          ReadRequest.KindCase step =
              precedes
                  ? ReadRequest.KindCase.FENCE_SLICES
                  : ReadRequest.KindCase.QUEUE_LEAKED_OBJECTS;

          host.gc()
              .withInterruption(
                  (group, request) -> {
                    if (request.getKindCase() == step) {
                      host.comeBack();
                    }
                  })
              .run();
          test.pause(Duration.ofMinutes(1));

          assertThat(host.stored()).isEqualTo(precedes ? CONTENT : new byte[0]);
          assertThat(host.objects()).hasSize(precedes ? 1 : 0);
        });
  }

  @Test
  void a_claim_keeps_the_upload_of_a_journal() {
    ScriptedCluster.run(
        1,
        test -> {
          AbsentHost host = new AbsentHost(test, new JournalDisk(test.simulation, "disk"));
          List<String> uploaded = host.objects();

          host.gc().run();
          host.comeBack();

          assertThat(host.stored()).isEqualTo(CONTENT);
          assertThat(host.objects()).isEqualTo(uploaded);
        });
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void a_journal_that_was_declared_lost_uploads_its_data_again(boolean hasCrashed) {
    ScriptedCluster.run(
        1,
        test -> {
          JournalDisk disk = new JournalDisk(test.simulation, "disk");
          AbsentHost host = new AbsentHost(test, disk);

          host.gc().withLostJournals(session -> true).run();
          test.until("the object is deleted", () -> host.objects().isEmpty());
          if (hasCrashed) {
            host.process.kill();
            DataMount.withJournal(test.mount(test.simulation.driver(), false), disk);
          }
          host.comeBack();

          assertThat(host.stored()).isEqualTo(CONTENT);
          assertThat(hasCrashed || host.call(host::sync)).isTrue();
          host.gc().withLostJournals(session -> true).run();
          test.until("only the new object is left", () -> host.objects().size() == 1);
          assertThat(host.objects()).doesNotContainAnyElementsOf(host.givenUp);
        });
  }
}
