package io.curvefs.client.meta.namespace;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.OpenedInode;
import io.curvefs.client.meta.cache.MetadataCache;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.state.MountState;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.InodeRanges;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.session.LeasePeriods;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.Create;
import io.curvefs.proto.CreateBatch;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.NewEntry;
import io.curvefs.proto.ReplaceExtents;
import io.curvefs.proto.SetAttributes;
import io.curvefs.runtime.simulation.InSimulation;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.simulation.ScriptedCluster;
import io.curvefs.simulation.SimulatedMount;
import io.curvefs.testing.TestSeed;
import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.MeterRegistry;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Random;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

/** A mount that has lost its leases keeps what is unchanged, and sees everything that changed. */
@Tag("extended")
class RevalidationTest {
  private static final Duration NONE = Duration.ZERO;
  private static final MetaOptions LEASES_ONLY =
      new MetaOptions(NONE, NONE, NONE, NONE, Duration.ofMinutes(1), 100_000, true, null);

  @RegisterExtension final InSimulation inSimulation = new InSimulation();

  private ScriptedCluster cluster;
  private MeterRegistry registry;
  private final Random random = new Random(TestSeed.get());
  private final Map<Name, File> model = new HashMap<>();
  private MetaClient meta;
  private MetaClient writerMeta;
  private NamespaceClient reader;
  private NamespaceClient writer;

  /** While set, no recall reaches the reader's cache, as when its lease has lapsed. */
  private volatile boolean isDisconnected;

  private int slices;

  private record Name(InodeId directory, ByteString name) {}

  private record File(InodeId id, int mode, List<Extent> extents) {}

  @BeforeEach
  void connect() throws Exception {
    cluster =
        ScriptedCluster.form(
            inSimulation.simulation(),
            1,
            2,
            LeasePeriods.DEFAULT.withCooldown(Duration.ofMillis(1)));
    SimulatedProcess driver = cluster.simulation.driver();
    SimulatedMount mount = cluster.mount(LEASES_ONLY, MountState.inMemory());
    meta = mount.meta();
    registry = mount.registry();
    MetadataCache cache =
        new MetadataCache(LEASES_ONLY, meta.leases(), driver::nanoTime, meta.scheduler());
    meta.addLeaseListener(
        (inode, isRecall) -> {
          if (!isDisconnected) {
            cache.endLease(inode, isRecall);
          }
        });
    reader = new NamespaceClient(meta, LEASES_ONLY, cache);
    writerMeta = cluster.mount(MetaOptions.DEFAULTS, MountState.inMemory()).meta();
    writer = new NamespaceClient(writerMeta, MetaOptions.DEFAULTS);
    for (RaftGroupId group : meta.groups()) {
      meta.use(group);
      await(() -> meta.leases().hasLease(group));
    }
  }

  @Test
  void an_epoch_after_a_leader_change_costs_under_a_hundredth_of_a_cold_one() throws Exception {
    List<InodeId> directories = directories(6);
    List<Name> names = names(directories, 1010);
    for (InodeId directory : directories) {
      createFiles(directory, 1000);
    }
    long cold = verify(directories, names);
    await(() -> verify(directories, names) == 0);

    Map<RaftGroupId, Long> before = new HashMap<>();
    meta.groups().forEach(group -> before.put(group, meta.leases().stamp(group).lease()));
    cluster.restart();
    for (Map.Entry<RaftGroupId, Long> old : before.entrySet()) {
      await(
          () ->
              meta.leases().stamp(old.getKey()).lease() > old.getValue()
                  && meta.leases().hasLease(old.getKey()));
    }

    long revalidated = verify(directories, names);
    System.out.println("requests: cold " + cold + ", after a leader change " + revalidated);
    assertThat(revalidated)
        .isLessThanOrEqualTo(meta.groups().size())
        .isLessThanOrEqualTo(cold / 100);
    assertThat(verify(directories, names)).isZero();
  }

  @Test
  void every_change_during_a_lost_lease_is_seen() throws Exception {
    List<InodeId> directories = directories(8);
    List<Name> names = names(directories, 8);
    for (InodeId directory : directories) {
      createFiles(directory, 5);
    }
    for (int round = 0; round < 60; round++) {
      change(random.nextBoolean() ? reader : writer, names);
      verify(some(directories), some(names));
      isDisconnected = true;
      for (int changes = random.nextInt(4); changes > 0; changes--) {
        change(writer, names);
      }
      reconnect();
      if (random.nextInt(4) == 0) {
        change(reader, names);
      }
      verify(some(directories), some(names));
    }
    verify(directories, names);
    assertThat(registry.counter("curvefs.meta.requests", "operation", "GET_VERSIONS").count())
        .isGreaterThan(30);
  }

  @Test
  void a_call_waits_for_one_request_although_its_group_needs_several() throws Exception {
    List<InodeId> sample = new ArrayList<>();
    for (InodeId directory : directories(400)) {
      if (sample.size() < 400 && meta.groupOf(directory).equals(meta.groups().get(0))) {
        createFiles(directory, 4 * InodeRanges.SIZE);
        for (int range = 0; range < 4; range++) {
          sample.add(model.get(new Name(directory, name(range * InodeRanges.SIZE))).id);
        }
      }
    }
    Callable<Long> statAll =
        () -> {
          long before = requests();
          for (InodeId file : sample) {
            reader.attributes(file);
          }
          return requests() - before;
        };
    await(() -> statAll.call() == 0);
    reconnect();
    long before = requests();

    reader.attributes(sample.get(0));

    assertThat(requests() - before).isEqualTo(1);
    assertThat(statAll.call()).as("at most one for each partition").isBetween(1L, 24L);
  }

  @Test
  void a_missing_name_in_an_unlisted_directory_stays_cached_until_it_is_created() throws Exception {
    Name name = new Name(InodeId.ROOT, name(0));
    reader.attributes(InodeId.ROOT);
    assertThat(verify(List.of(), List.of(name))).isEqualTo(1);

    reconnect();
    reader.attributes(InodeId.ROOT);
    assertThat(verify(List.of(), List.of(name))).isZero();

    isDisconnected = true;
    createFiles(InodeId.ROOT, 1);
    reconnect();
    assertThat(lookup(name)).isNotNull();
  }

  @Test
  void extents_that_were_compacted_meanwhile_are_dropped_when_a_read_refetches_them()
      throws Exception {
    File file = append(writer, create(writer, new Name(InodeId.ROOT, name(0))));
    await(() -> !extents(file.id).isEmpty() && reader.leasedAttributes(file.id) != null);
    isDisconnected = true;
    Extent compacted = extent(writer, 0);
    writer
        .content()
        .compact(
            ReplaceExtents.newBuilder()
                .setInode(file.id.value())
                .addAllBefore(file.extents)
                .addAfter(compacted),
            writerMeta.session());
    reconnect();
    extents(file.id);

    reader.chunks(file.id, 0, 1);

    assertThat(extents(file.id)).containsExactly(compacted);
  }

  /** Starts new epochs, as a new lease or a replayed reply does. */
  private void reconnect() {
    isDisconnected = false;
    meta.leases().invalidateAll();
  }

  private void change(NamespaceClient client, List<Name> names) throws IOException {
    Name name = names.get(random.nextInt(names.size()));
    File file = model.remove(name);
    if (file == null) {
      model.put(name, create(client, name));
      return;
    }
    switch (random.nextInt(4)) {
      case 0 -> client.mutator().unlink(name.directory, name.name);
      case 1 -> {
        Name to = names.get(random.nextInt(names.size()));
        client.mutator().rename(name.directory, name.name, to.directory, to.name);
        model.put(to, file);
      }
      case 2 -> {
        int mode = random.nextInt(0777);
        client.setAttributes(SetAttributes.newBuilder().setInode(file.id.value()).setMode(mode));
        model.put(name, new File(file.id, mode, file.extents));
      }
      default -> model.put(name, append(client, file));
    }
  }

  /** Compares the reader's view with the model, and returns the number of its requests. */
  private long verify(List<InodeId> directories, List<Name> names) throws IOException {
    long before = requests();
    for (Name name : names) {
      InodeId id = lookup(name);
      File seen = id == null ? null : new File(id, reader.attributes(id).mode(), extents(id));
      assertThat(seen).isEqualTo(model.get(name));
    }
    for (InodeId directory : directories) {
      List<DirectoryEntry> entries =
          reader.list(directory, ByteString.EMPTY, reader.beginListing()).entries();
      assertThat(entries.stream().map(entry -> entry.getName().toStringUtf8()).toList())
          .isEqualTo(
              model.keySet().stream()
                  .filter(name -> name.directory.equals(directory))
                  .map(name -> name.name.toStringUtf8())
                  .sorted()
                  .toList());
    }
    return requests() - before;
  }

  private @Nullable InodeId lookup(Name name) {
    try {
      return reader.child(name.directory, name.name);
    } catch (ErrorCodeException e) {
      assertThat(e.errorCode()).isEqualTo(ErrorCode.ENOENT);
      return null;
    }
  }

  private List<Extent> extents(InodeId file) throws IOException {
    OpenedInode opened = reader.openCached(file);
    reader.close(file);
    return opened.chunks().getChunksList().stream()
        .flatMap(chunk -> chunk.getChunk().getExtentsList().stream())
        .toList();
  }

  private long requests() {
    return (long)
        List.of("LOOKUP", "LIST_DIRECTORY", "GET_INODES", "GET_FILES", "OPEN", "GET_VERSIONS")
            .stream()
            .map(operation -> registry.counter("curvefs.meta.requests", "operation", operation))
            .mapToDouble(Counter::count)
            .sum();
  }

  private List<InodeId> directories(int count) throws IOException {
    List<InodeId> directories = new ArrayList<>();
    for (int i = 0; i < count; i++) {
      Create.Builder create = creation(new Name(InodeId.ROOT, name(i)), FileType.DIRECTORY);
      directories.add(writer.mutator().create(create).id());
    }
    return directories;
  }

  private void createFiles(InodeId directory, int count) throws IOException {
    CreateBatch.Builder batch = CreateBatch.newBuilder().setParent(directory.value());
    for (int i = 0; i < count; i++) {
      batch.addEntries(
          NewEntry.newBuilder()
              .setName(name(i))
              .setInode(Inode.newBuilder().setType(FileType.REGULAR)));
    }
    long first = Objects.requireNonNull(writer.batches().create(batch.build())).value();
    for (int i = 0; i < count; i++) {
      model.put(new Name(directory, name(i)), new File(new InodeId(first + i), 0, List.of()));
    }
  }

  private static File create(NamespaceClient client, Name name) throws IOException {
    return new File(client.mutator().create(creation(name, FileType.REGULAR)).id(), 0, List.of());
  }

  private static Create.Builder creation(Name name, FileType type) {
    return Create.newBuilder().setParent(name.directory.value()).setName(name.name).setType(type);
  }

  private File append(NamespaceClient client, File file) throws IOException {
    Extent added = extent(client, file.extents.size());
    List<Extent> extents = new ArrayList<>(file.extents);
    extents.add(added);
    client
        .content()
        .commit(
            CommitExtents.newBuilder()
                .setInode(file.id.value())
                .setLength(extents.size())
                .addChunks(ChunkExtents.newBuilder().addExtents(added)));
    return new File(file.id, file.mode, extents);
  }

  private Extent extent(NamespaceClient client, int offset) throws IOException {
    slices++;
    return Extent.newBuilder()
        .setChunkOffset(offset)
        .setLength(1)
        .setSlice(
            ((long) (client == writer ? writerMeta : meta).session().value() << Integer.SIZE)
                + slices)
        .setSliceLength(1)
        .build();
  }

  private List<Name> names(List<InodeId> directories, int perDirectory) {
    List<Name> names = new ArrayList<>();
    for (InodeId directory : directories) {
      for (int i = 0; i < perDirectory; i++) {
        names.add(new Name(directory, name(i)));
      }
    }
    Collections.shuffle(names, random);
    return names;
  }

  private <T> List<T> some(List<T> all) {
    double share = random.nextDouble();
    return all.stream().filter(each -> random.nextDouble() < share).toList();
  }

  private static ByteString name(int number) {
    return ByteString.copyFromUtf8("n" + number);
  }

  private void await(Callable<Boolean> condition) throws Exception {
    cluster.until("the reader has its leases", condition);
  }
}
