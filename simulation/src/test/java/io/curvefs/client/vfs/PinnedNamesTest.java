package io.curvefs.client.vfs;

import static io.curvefs.client.vfs.OnLocalMount.CALLER;
import static io.curvefs.client.vfs.OnLocalMount.name;
import static io.curvefs.client.vfs.OnLocalMount.refusal;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.lease.KernelNameTracker;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.state.MountState;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.error.ErrorCode;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.Timestamp;
import io.curvefs.runtime.simulation.InSimulation;
import io.curvefs.simulation.ScriptedCluster;
import io.curvefs.simulation.VfsMount;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** No change to a name returns while the kernel of another mount may cache that name. */
@Tag("extended")
class PinnedNamesTest {
  private static final Duration SECOND = Duration.ofSeconds(1);
  private static final MetaOptions DEFAULTS = options(1, 1, 0, true);
  private static final InodeId ROOT = InodeId.ROOT;

  @RegisterExtension final InSimulation inSimulation = new InSimulation();

  private ScriptedCluster cluster;
  private int number;
  private VfsMount reader;

  /** Has no leases, like a command. */
  private VfsMount writer;

  private static MetaOptions options(int attributes, int entries, int opens, boolean leases) {
    return new MetaOptions(
        Duration.ofSeconds(attributes),
        Duration.ofSeconds(entries),
        Duration.ZERO,
        Duration.ofSeconds(opens),
        Duration.ofMinutes(1),
        1000,
        leases,
        null);
  }

  @BeforeEach
  void mount() throws Exception {
    cluster = ScriptedCluster.form(inSimulation.simulation(), 3, 2, LocalCluster.SHORT_COOLDOWN);
    reader = new VfsMount(cluster, DEFAULTS);
    writer = new VfsMount(cluster, MetaOptions.DEFAULTS);
  }

  private long now() {
    return cluster.simulation.nanos();
  }

  private Attributes make(InodeId parent, String entry, FileType type) throws IOException {
    return reader.vfs.entries().make(CALLER, parent, name(entry), type, 0755, 0);
  }

  /** Makes a directory whose changes are transactions, because it is not in its parent's group. */
  private String directoryInAnotherGroup() throws IOException {
    while (true) {
      String entry = "d" + ++number;
      if (!reader
          .meta
          .groupOf(make(ROOT, entry, FileType.DIRECTORY).id())
          .equals(reader.meta.groupOf(ROOT))) {
        return entry;
      }
    }
  }

  /** Looks a name up as the kernel does, some seconds after the last change of its directory. */
  private static Duration timeout(VfsMount mount, String entry, int seconds) throws IOException {
    Timestamp now =
        Timestamp.newBuilder()
            .setSeconds(mount.vfs.attributes().get(ROOT).ctimeSeconds() + seconds)
            .build();
    Attributes child = mount.vfs.paths().lookup(ROOT, name(entry));
    return mount.vfs.paths().entryTimeouts(KernelNodes.ROOT, now, false).grant(name(entry), child);
  }

  /** Gives names to the reader's kernel, and returns the time until which it caches them. */
  private long pin(String... entries) throws Exception {
    AtomicLong start = new AtomicLong();
    cluster.until(
        "a timeout for each name",
        () -> {
          start.set(now());
          boolean all = true;
          for (String entry : entries) {
            all &= timeout(reader, entry, 60).equals(SECOND);
          }
          return all;
        });
    return start.get() + SECOND.toNanos();
  }

  @Test
  void every_way_to_remove_a_name_waits_until_it_has_expired() throws Exception {
    for (String file : List.of("removed", "renamed", "replaced", "exchanged", "new", "other")) {
      make(ROOT, file, FileType.REGULAR);
    }
    String removed = directoryInAnotherGroup();
    String moved = directoryInAnotherGroup();
    InodeId target = make(ROOT, "target", FileType.DIRECTORY).id();
    EntryOperations renames = writer.vfs.entries();
    Map<String, LocalCluster.Work<IOException>> changes =
        Map.of(
            "removed",
            () -> writer.vfs.entries().unlink(ROOT, name("removed")),
            "renamed",
            () -> renames.rename(ROOT, name("renamed"), ROOT, name("elsewhere")),
            "replaced",
            () -> renames.rename(ROOT, name("new"), ROOT, name("replaced")),
            "exchanged",
            () -> renames.exchange(ROOT, name("other"), ROOT, name("exchanged")),
            removed,
            () -> writer.vfs.entries().removeDirectory(ROOT, name(removed)),
            moved,
            () -> renames.rename(ROOT, name(moved), target, name(moved)));
    long expiry = pin(changes.keySet().stream().sorted().toArray(String[]::new));
    Map<String, CompletableFuture<Long>> returned = new TreeMap<>();
    for (String entry : new TreeSet<>(changes.keySet())) {
      returned.put(
          entry,
          cluster.start(
              cluster.simulation.driver(),
              () -> {
                changes.get(entry).run();
                return now();
              }));
    }
    for (String entry : changes.keySet()) {
      assertThat(cluster.await(returned.get(entry))).as(entry).isGreaterThan(expiry);
    }
    assertThat(refusal(() -> reader.vfs.paths().lookup(ROOT, name("renamed"))))
        .isEqualTo(ErrorCode.ENOENT);
    assertThat(cluster.nameWaits()).isPositive();
  }

  /** Looks a file up in a directory that counts as unchanged, and returns whether it is pinned. */
  private static boolean pins(VfsMount mount, InodeId directory) throws IOException {
    Timestamp later =
        Timestamp.newBuilder()
            .setSeconds(mount.vfs.attributes().get(directory).ctimeSeconds() + 60)
            .build();
    Attributes file = mount.vfs.paths().lookup(directory, name("data"));
    NameResolver.EntryTimeouts timeouts =
        mount.vfs.paths().entryTimeouts(directory.value(), later, false);
    return !timeouts.grant(name("data"), file).isZero();
  }

  @Test
  void removing_a_tree_that_two_mounts_scan_waits_once() throws Exception {
    List<InodeId> shards = new ArrayList<>();
    for (int shard = 0; shard < 4; shard++) {
      shards.add(make(ROOT, "shard" + shard, FileType.DIRECTORY).id());
      make(shards.get(shard), "data", FileType.REGULAR);
    }
    InodeId kept = make(ROOT, "kept", FileType.DIRECTORY).id();
    InodeId changed = make(kept, "data", FileType.REGULAR).id();
    VfsMount second = new VfsMount(cluster, DEFAULTS);
    cluster.until("a pinned name", () -> pins(reader, kept));
    writer.vfs.attributes().set(SetAttributes.newBuilder().setInode(changed.value()).setMode(0));
    assertThat(reader.namespace.pinName(ROOT, name("kept"), kept, null, () -> {}))
        .as("pinning after a change that removes no name")
        .isTrue();
    for (InodeId shard : shards) {
      cluster.until("pinned names", () -> pins(reader, shard) && pins(second, shard));
    }

    double before = cluster.nameWaits();
    for (InodeId shard : shards) {
      pins(reader, shard);
      pins(second, shard);
      writer.vfs.entries().unlink(shard, name("data"));
    }
    assertThat(cluster.nameWaits() - before).isEqualTo(1);
  }

  @Test
  void replacing_a_file_that_a_mount_polls_does_not_pause_its_pinning() throws Exception {
    InodeId run = make(ROOT, "run", FileType.DIRECTORY).id();
    make(run, "data", FileType.REGULAR);
    make(run, "next", FileType.REGULAR);
    InodeId dataset = make(ROOT, "dataset", FileType.DIRECTORY).id();
    make(dataset, "data", FileType.REGULAR);
    cluster.until("pinned names", () -> pins(reader, run) && pins(reader, dataset));

    writer.vfs.entries().rename(run, name("next"), run, name("data"));

    assertThat(pins(reader, dataset)).isTrue();
  }

  @Test
  void a_mounts_own_transactions_do_not_pause_its_pinning() throws Exception {
    KernelNameTracker tracker = reader.meta.kernelNames();
    String removed = directoryInAnotherGroup();
    String moved = directoryInAnotherGroup();
    InodeId target = reader.namespace.child(ROOT, name(directoryInAnotherGroup()));
    pin(removed, moved);

    reader.vfs.entries().removeDirectory(ROOT, name(removed));
    assertThat(tracker.add(target)).as("after rmdir").isTrue();
    reader.vfs.entries().rename(ROOT, name(moved), target, name(moved));
    assertThat(tracker.add(target)).as("after rename").isTrue();
  }

  @Test
  void other_files_are_opened_from_the_cache_while_a_rename_waits() throws Exception {
    InodeId sample = make(ROOT, "sample", FileType.REGULAR).id();
    VfsMount loader = new VfsMount(cluster, DEFAULTS);
    make(ROOT, "checkpoint", FileType.REGULAR);
    cluster.until("a cached open", () -> opensFromCache(loader, sample));
    pin("checkpoint");
    loader.vfs.paths().lookup(ROOT, name("checkpoint"));
    double waits = cluster.nameWaits();

    CompletableFuture<Boolean> rename =
        cluster.start(
            cluster.simulation.driver(),
            () -> {
              loader.vfs.entries().rename(ROOT, name("checkpoint"), ROOT, name("checkpoint.old"));
              return cluster.nameWaits() > waits;
            });
    while (!rename.isDone()) {
      assertThat(opensFromCache(loader, sample)).isTrue();
      cluster.pause(Duration.ofMillis(10));
    }

    assertThat(cluster.await(rename)).as("the rename has waited").isTrue();
  }

  private static boolean opensFromCache(VfsMount mount, InodeId file) throws IOException {
    double before = mount.requests("OPEN");
    mount.namespace.openCached(file);
    mount.namespace.close(file);
    return mount.requests("OPEN") == before;
  }

  @Test
  void nothing_waits_for_its_own_kernel_or_for_a_name_that_it_keeps() throws Exception {
    make(ROOT, "own", FileType.REGULAR);
    InodeId kept = make(ROOT, "kept", FileType.REGULAR).id();
    make(ROOT, "unused", FileType.REGULAR);
    String directory = directoryInAnotherGroup();
    pin("own", "kept", directory);
    double before = cluster.nameWaits();
    reader.vfs.entries().removeDirectory(ROOT, name(directory));
    reader.vfs.entries().unlink(ROOT, name("own"));
    writer.vfs.entries().unlink(ROOT, name("unused"));
    writer.vfs.entries().link(kept, ROOT, name("second"));
    writer.vfs.attributes().set(SetAttributes.newBuilder().setInode(kept.value()).setMode(0600));
    assertThat(cluster.nameWaits()).isEqualTo(before);
  }

  @Test
  void a_name_stays_pinned_after_a_recall_and_after_a_rename_by_its_own_mount() throws Exception {
    InodeId file = make(ROOT, "file", FileType.REGULAR).id();
    long expiry = pin("file");
    reader.vfs.entries().rename(ROOT, name("file"), ROOT, name("moved"));
    writer.vfs.attributes().set(SetAttributes.newBuilder().setInode(file.value()).setMode(0600));
    writer.vfs.entries().unlink(ROOT, name("moved"));
    assertThat(now()).isGreaterThan(expiry);
  }

  @Test
  void a_new_worker_reports_the_names_of_its_predecessor() throws Exception {
    make(ROOT, "file", FileType.REGULAR);
    long expiry = pin("file");
    MountState left = reader.vfs.state().afterCrash();
    reader.meta.detach();
    reader.meta.close();
    reader = new VfsMount(cluster, DEFAULTS, left);
    writer.vfs.entries().unlink(ROOT, name("file"));
    assertThat(now()).isGreaterThan(expiry);
  }

  @Test
  void a_new_leader_waits_for_the_names_of_earlier_terms() throws Exception {
    make(ROOT, "file", FileType.REGULAR);
    long expiry = pin("file");
    cluster.transferLeadership(reader.meta.groupOf(ROOT));
    assertThat(now()).isLessThan(expiry);
    writer.vfs.entries().unlink(ROOT, name("file"));
    assertThat(now()).isGreaterThan(expiry);
  }

  @Test
  void a_name_in_an_active_directory_is_served_from_the_lease_without_a_timeout() throws Exception {
    make(ROOT, "file", FileType.REGULAR);
    pin("file");
    double before = reader.requests("LOOKUP");
    assertThat(timeout(reader, "file", 5)).isZero();
    assertThat(reader.requests("LOOKUP")).isEqualTo(before);
  }

  @Test
  void a_new_directory_is_pinned_only_by_its_creator_and_after_many_lookups() throws Exception {
    make(ROOT, "own", FileType.DIRECTORY);
    writer.vfs.entries().make(CALLER, ROOT, name("foreign"), FileType.DIRECTORY, 0755, 0);
    for (int i = 0; i < PrivateDirectories.NEW_DIRECTORY_LOOKUPS; i++) {
      assertThat(timeout(reader, "own", 0)).isZero();
      assertThat(timeout(reader, "foreign", 0)).isZero();
    }
    AtomicLong start = new AtomicLong();
    cluster.until(
        "a timeout",
        () -> {
          start.set(now());
          return timeout(reader, "own", 0).equals(SECOND);
        });
    assertThat(timeout(reader, "foreign", 0)).isZero();

    writer.vfs.entries().rename(ROOT, name("own"), ROOT, name("moved"));
    assertThat(now()).isGreaterThan(start.get() + SECOND.toNanos());
  }

  /** Looks a name up just after its directory has changed, and returns whether it is pinned. */
  private boolean looksUp(InodeId directory, String entry) throws IOException {
    return isGranted(directory, entry, reader.vfs.paths().lookup(directory, name(entry)));
  }

  private boolean isGranted(InodeId directory, String entry, Attributes child) throws IOException {
    long changed = reader.vfs.attributes().get(directory).ctimeSeconds();
    Timestamp now = Timestamp.newBuilder().setSeconds(changed).build();
    NameResolver.EntryTimeouts timeouts =
        reader.vfs.paths().entryTimeouts(directory.value(), now, false);
    return !timeouts.grant(name(entry), child).isZero();
  }

  /** Lists a directory as the kernel does, and returns the number of pinned names. */
  private int pinnedByListing(InodeId directory) throws IOException {
    int pinned = 0;
    for (NamespaceClient.EntryWithAttributes entry :
        reader.namespace.listWithAttributes(directory, ByteString.EMPTY).entries()) {
      Attributes child = Objects.requireNonNull(entry.attributes());
      pinned += isGranted(directory, entry.name().toStringUtf8(), child) ? 1 : 0;
    }
    return pinned;
  }

  /** Creates f0, f1 and so on, and waits until the reader has them under leases. */
  private void makeFiles(InodeId directory, int count) throws Exception {
    List<InodeId> inodes = new ArrayList<>(List.of(directory));
    for (int i = 0; i < count; i++) {
      inodes.add(make(directory, "f" + i, FileType.REGULAR).id());
    }
    for (InodeId inode : inodes) {
      awaitLease(inode);
    }
  }

  private void awaitLease(InodeId inode) throws Exception {
    cluster.until(
        "a lease",
        () ->
            reader.namespace.leasedAttributes(reader.namespace.freshAttributes(inode).id())
                != null);
  }

  /** Looks up the files of {@link #makeFiles}, and returns the number of pinned names. */
  private int pinnedByScan(InodeId directory, int count) throws IOException {
    int pinned = 0;
    for (int i = 0; i < count; i++) {
      pinned += looksUp(directory, "f" + i) ? 1 : 0;
    }
    return pinned;
  }

  @Test
  void a_scan_pins_the_names_of_a_private_directory_and_delays_another_host_once()
      throws Exception {
    InodeId first = make(ROOT, "first", FileType.DIRECTORY).id();
    InodeId second = make(ROOT, "second", FileType.DIRECTORY).id();
    makeFiles(first, 6);
    makeFiles(second, 6);
    assertThat(pinnedByListing(first)).isZero();
    AtomicLong start = new AtomicLong();
    cluster.until(
        "pinned names",
        () -> {
          start.set(now());
          return pinnedByScan(second, 6) == 6
              && pinnedByScan(first, 6) == 6
              && pinnedByListing(first) == 6;
        });
    double before = cluster.nameWaits();

    writer.vfs.entries().unlink(first, name("f5"));

    assertThat(now()).isGreaterThan(start.get() + SECOND.toNanos());
    assertThat(refusal(() -> looksUp(first, "f5"))).isEqualTo(ErrorCode.ENOENT);
    for (int left = 5; left > 0; left--) {
      assertThat(pinnedByScan(second, left)).isZero();
      writer.vfs.entries().unlink(second, name("f" + (left - 1)));
    }
    assertThat(cluster.nameWaits() - before).isEqualTo(1);
  }

  /** Each job may have a new private directory, so each would wait otherwise. */
  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void delaying_the_replacement_or_reuse_of_a_name_pauses_private_pins(boolean isReuse)
      throws Exception {
    KernelNameTracker tracker = reader.meta.kernelNames();
    InodeId job = make(ROOT, "job", FileType.DIRECTORY).id();
    double before = cluster.nameWaits();
    make(ROOT, "status", FileType.REGULAR);
    make(ROOT, "status.new", FileType.REGULAR);
    pin("status");

    if (isReuse) {
      reader.vfs.entries().unlink(ROOT, name("status"));
    }
    writer.vfs.entries().rename(ROOT, name("status.new"), ROOT, name("status"));

    assertThat(tracker.addPrivate(job)).as("private pins").isFalse();
    assertThat(cluster.nameWaits()).as("delayed changes").isGreaterThan(before);
    assertThat(tracker.add(job)).as("pins in quiet directories").isTrue();
  }

  @Test
  void the_consumer_of_a_work_queue_never_waits_for_its_producer() throws Exception {
    InodeId staging = make(ROOT, "staging", FileType.DIRECTORY).id();
    InodeId queue = make(ROOT, "queue", FileType.DIRECTORY).id();
    InodeId claimed = make(ROOT, "claimed", FileType.DIRECTORY).id();
    double before = cluster.nameWaits();
    for (int round = 0; round < 2; round++) {
      makeFiles(staging, 6);
      for (int i = 0; i < 6; i++) {
        assertThat(looksUp(staging, "f" + i)).isFalse();
        reader.vfs.entries().rename(staging, name("f" + i), queue, name("f" + i));
      }
      awaitLease(queue);
      assertThat(pinnedByListing(queue) + pinnedByScan(queue, 6)).isZero();
      for (int i = 0; i < 6; i++) {
        writer.vfs.entries().rename(queue, name("f" + i), claimed, name("f" + i));
        writer.vfs.entries().unlink(claimed, name("f" + i));
      }
    }
    InodeId direct = make(ROOT, "direct", FileType.DIRECTORY).id();
    for (int round = 0; round < 3; round++) {
      makeFiles(direct, 6);
      assertThat(pinnedByListing(direct)).isZero();
      if (round > 0) {
        assertThat(pinnedByScan(direct, 6)).as("after the consumer has shown itself").isZero();
      }
      for (int i = 0; i < 6; i++) {
        writer.vfs.entries().unlink(direct, name("f" + i));
      }
    }
    assertThat(cluster.nameWaits()).isEqualTo(before);
  }

  @Test
  void a_checkpoint_that_several_hosts_write_is_renamed_and_removed_without_waiting()
      throws Exception {
    InodeId run = make(ROOT, "run", FileType.DIRECTORY).id();
    InodeId step = make(run, "step.tmp", FileType.DIRECTORY).id();
    makeFiles(step, 6);
    writer.vfs.entries().make(CALLER, step, name("f6"), FileType.REGULAR, 0644, 0);
    awaitLease(step);
    double before = cluster.nameWaits();

    assertThat(looksUp(run, "step.tmp")).isFalse();
    assertThat(pinnedByScan(step, 7)).isZero();
    writer.vfs.entries().rename(run, name("step.tmp"), run, name("step"));
    for (int i = 0; i < 7; i++) {
      writer.vfs.entries().unlink(step, name("f" + i));
    }
    writer.vfs.entries().removeDirectory(run, name("step"));

    assertThat(cluster.nameWaits()).isEqualTo(before);
  }

  @Test
  void an_old_subdirectory_is_pinned_while_its_parent_keeps_changing() throws Exception {
    String dataset = directoryInAnotherGroup();
    cluster.until(
        "a timeout",
        () -> {
          writer
              .vfs
              .attributes()
              .set(SetAttributes.newBuilder().setInode(ROOT.value()).setMode(0755));
          return timeout(reader, dataset, 100).equals(SECOND);
        });
  }

  @ParameterizedTest
  @CsvSource({
    "1,1,0,true,0,0",
    "1,60,0,true,0,0",
    "60,60,0,true,0,60",
    "1,60,0,false,0,60",
    "90,90,60,true,60,90",
    "60,60,60,true,60,60"
  })
  void only_explicit_options_let_a_name_be_stale(
      int attributes, int entries, int opens, boolean leases, int fileSeconds, int directorySeconds)
      throws Exception {
    make(ROOT, "file", FileType.REGULAR);
    make(ROOT, "directory", FileType.DIRECTORY);
    VfsMount mount = new VfsMount(cluster, options(attributes, entries, opens, leases));
    assertThat(timeout(mount, "file", 0)).hasSeconds(fileSeconds);
    assertThat(timeout(mount, "directory", 0)).hasSeconds(directorySeconds);
    writer.vfs.entries().rename(ROOT, name("file"), ROOT, name("moved"));
    if (fileSeconds == 0) {
      assertThat(refusal(() -> timeout(mount, "file", 0))).isEqualTo(ErrorCode.ENOENT);
    }
  }
}
