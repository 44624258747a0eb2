package io.curvefs.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.vfs.OpenMode;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.session.LeasePeriods;
import io.curvefs.proto.FileType;
import io.curvefs.runtime.simulation.SimulatedProcess;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * The metadata requests of a shuffled epoch with many readers, on a mount that has just started.
 */
@Tag("extended")
class FirstEpochTest {
  private static final int FILES = 2_000;
  private static final int CLASSES = 4;
  private static final int READERS = 32;

  private static List<InodeId> children(NamespaceClient namespace, InodeId directory)
      throws IOException {
    return namespace.list(directory, ByteString.EMPTY, namespace.beginListing()).entries().stream()
        .map(entry -> new InodeId(entry.getDentry().getChild()))
        .toList();
  }

  private static int requests(SimulatedMount mount) {
    return mount.requests(
        "LOOKUP", "OPEN", "GET_INODES", "GET_FILES", "GET_CHUNKS", "LIST_DIRECTORY");
  }

  private static int openAll(Vfs vfs, List<InodeId> files, int reader) throws IOException {
    for (int i = reader; i < files.size(); i += READERS) {
      vfs.handles().release(vfs.handles().open(files.get(i), OpenMode.READ).handle());
    }
    return reader;
  }

  @Test
  void the_first_epoch_after_a_listing_sends_one_request_for_a_hundred_files() {
    ScriptedCluster.run(
        1,
        test -> {
          DataMount writer = new DataMount(test.observer);
          for (int i = 0; i < CLASSES; i++) {
            InodeId directory = test.create(InodeId.ROOT, "class" + i, FileType.DIRECTORY);
            for (int file = 0; file < FILES / CLASSES; file++) {
              InodeId created = test.create(directory, "n" + file, FileType.REGULAR);
              if (file % 25 == 0) {
                writer.overwrite(created, 0, DataMount.content(file, 50));
              }
            }
          }
          test.pause(LeasePeriods.DEFAULT.cooldown());

          SimulatedProcess host = test.simulation.driver();
          SimulatedMount mount = test.mount(host, true);
          Vfs vfs = new DataMount(mount).vfs();
          List<InodeId> files = new ArrayList<>();
          for (InodeId directory : children(mount.namespace(), InodeId.ROOT)) {
            files.addAll(children(mount.namespace(), directory));
          }
          assertThat(files).hasSize(FILES);
          Collections.shuffle(files, new Random(1));
          int before = requests(mount);

          List<CompletableFuture<Integer>> readers = new ArrayList<>();
          for (int i = 0; i < READERS; i++) {
            int reader = i;
            readers.add(test.start(host, () -> openAll(vfs, files, reader)));
          }
          for (CompletableFuture<Integer> reader : readers) {
            test.await(reader);
          }

          assertThat(mount.namespace().filesToPrefetch(files)).hasSize(FILES);
          assertThat(requests(mount) - before).isLessThanOrEqualTo(FILES / 100);
        });
  }
}
