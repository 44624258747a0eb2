package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.runtime.simulation.InSimulation;
import io.curvefs.simulation.ScriptedCluster;
import io.curvefs.simulation.VfsMount;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.stream.IntStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Counts the metadata requests of shuffled epochs under leases, with the default timeouts. */
@Tag("extended")
class ShuffledEpochsTest {
  private static final CallerIdentity CALLER = new CallerIdentity(0, 0);
  private static final int FILES = 2_000;
  private static final int CLASSES = 4;

  /** Few files have data, because uploads would take most of the test's time. */
  private static final int FILES_PER_UPLOAD = 25;

  @RegisterExtension final InSimulation inSimulation = new InSimulation();

  private ScriptedCluster cluster;
  private final Random random = new Random(1);

  @BeforeEach
  void writeDataset() throws Exception {
    cluster = ScriptedCluster.form(inSimulation.simulation(), 1, 1, LocalCluster.SHORT_COOLDOWN);
    Vfs vfs = new VfsMount(cluster, MetaOptions.DEFAULTS).vfs;
    List<InodeId> classes = new ArrayList<>();
    for (int i = 0; i < CLASSES; i++) {
      classes.add(
          vfs.entries().make(CALLER, vfs.root(), name(i), FileType.DIRECTORY, 0755, 0).id());
    }
    for (int file = 0; file < FILES; file++) {
      long handle =
          vfs.handles().createOpen(CALLER, classes.get(file % CLASSES), name(file), 0644).handle();
      if (file % FILES_PER_UPLOAD == 0) {
        vfs.writes().write(handle, 0, name(file).asReadOnlyByteBuffer());
        vfs.writes().flush(handle);
      }
      vfs.handles().release(handle);
    }
    // An inode that has just changed is not leased.
    cluster.pause(LocalCluster.SHORT_COOLDOWN.cooldown().multipliedBy(2));
  }

  private static ByteString name(int number) {
    return ByteString.copyFromUtf8("n01440764_" + number + "_of_a_dataset_with_long_names.JPEG");
  }

  private VfsMount mount(int knownFiles) throws Exception {
    Duration second = Duration.ofSeconds(1);
    MetaOptions options =
        new MetaOptions(
            second,
            second,
            Duration.ZERO,
            Duration.ZERO,
            Duration.ofMinutes(1),
            knownFiles,
            true,
            null);
    VfsMount mount = new VfsMount(cluster, options);
    while (!mount.namespace.isLeased(InodeId.ROOT, name(0))) {
      mount.namespace.fetchChild(InodeId.ROOT, name(0));
      cluster.pause(Duration.ofMillis(10));
    }
    return mount;
  }

  private static InodeId lookUp(Vfs vfs, InodeId parent, ByteString name) throws IOException {
    var found = vfs.paths().lookup(parent, name);
    return found.id();
  }

  private static double requests(VfsMount mount) {
    return mount.requests(
        "LOOKUP", "OPEN", "GET_INODES", "GET_FILES", "GET_CHUNKS", "LIST_DIRECTORY");
  }

  /** Opens and reads all files as the kernel would, and returns the requests for each. */
  private List<Integer> epoch(VfsMount mount) throws IOException {
    Vfs vfs = mount.vfs;
    List<Integer> files = new ArrayList<>(IntStream.range(0, FILES).boxed().toList());
    Collections.shuffle(files, random);
    List<Integer> costs = new ArrayList<>();
    for (int file : files) {
      double before = requests(mount);
      InodeId inode = lookUp(vfs, lookUp(vfs, vfs.root(), name(file % CLASSES)), name(file));
      long handle = vfs.handles().open(inode, OpenMode.READ).handle();
      ByteBuffer data = ByteBuffer.allocate(100);
      vfs.reads().read(handle, 0, data);
      vfs.handles().release(handle);
      assertThat(ByteString.copyFrom(data.flip()))
          .isEqualTo(file % FILES_PER_UPLOAD == 0 ? name(file) : ByteString.EMPTY);
      costs.add((int) (requests(mount) - before));
    }
    return costs;
  }

  @Test
  void the_second_epoch_over_a_dataset_that_fits_sends_no_request() throws Exception {
    VfsMount mount = mount(2 * FILES);
    assertThat(epoch(mount).stream().mapToInt(cost -> cost).sum()).isLessThan(FILES / 5);
    cluster.pause(Duration.ofMillis(1_100)); // only leases may serve the next epoch
    assertThat(epoch(mount)).containsOnly(0);
  }

  @Test
  void a_miss_in_a_dataset_that_does_not_fit_costs_one_request_and_no_prefetch() throws Exception {
    int knownFiles = FILES * 2 / 5;
    VfsMount mount = mount(knownFiles);
    epoch(mount);
    epoch(mount);
    double prefetches = mount.requests("GET_FILES") + mount.requests("LIST_DIRECTORY");
    for (int i = 0; i < 2; i++) {
      List<Integer> costs = epoch(mount);
      assertThat(costs).containsOnly(0, 1);
      assertThat(Collections.frequency(costs, 0)).isGreaterThan(knownFiles * 9 / 10);
    }
    assertThat(mount.requests("GET_FILES") + mount.requests("LIST_DIRECTORY"))
        .isEqualTo(prefetches);
  }
}
