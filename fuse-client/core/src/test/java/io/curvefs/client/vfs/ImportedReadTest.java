package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.client.file.SliceUploader.SliceUpload;
import io.curvefs.client.file.object.FileBlockLister;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.testing.ImportedDataset;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.client.testing.LossySegments;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.testing.LoggedS3Request;
import io.curvefs.objectstore.testing.MemoryObject;
import io.curvefs.objectstore.testing.MemoryS3Server.Quirk;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileType;
import io.curvefs.proto.ReplaceExtents;
import io.curvefs.proto.SetAttributes;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.testing.TestSeed;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.UnaryOperator;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Reads of imported files, by a mount that is older than their source. */
@Timeout(120)
class ImportedReadTest extends OnLocalMount {
  private static final int MIB = 1 << 20;

  private ImportedDataset dataset;

  @BeforeEach
  void registerSource() throws IOException {
    dataset = new ImportedDataset(cluster, fileSystem);
  }

  @AfterEach
  void closeSource() throws IOException {
    dataset.close();
  }

  private MemoryObject put(String name, long size, long seed) {
    return dataset.objects.putGenerated(ImportedDataset.PREFIX + name, size, seed);
  }

  private static byte[] bytes(Vfs vfs, InodeId file, long offset, int length) throws IOException {
    return ByteString.copyFrom(read(vfs, file, offset, length)).toByteArray();
  }

  private long sourceReads() {
    return dataset.s3.requests().stream().filter(LoggedS3Request::isObjectRead).count();
  }

  @Test
  void a_stream_fetches_each_block_once_and_ahead_of_its_reader() throws IOException {
    MemoryObject object = put("shard", 18 * MIB, 1);
    long handle = vfs.handles().open(dataset.add(object), OpenMode.READ).handle();
    for (long at = 0; at < object.size(); at += MIB / 8) {
      ByteBuffer piece = ByteBuffer.allocate(MIB / 8);
      vfs.reads().read(handle, at, piece);
      assertThat(piece.flip()).isEqualTo(ByteBuffer.wrap(object.read(at, MIB / 8)));
    }
    vfs.handles().release(handle);
    assertThat(mount.cacheStatistics().prefetchesIssued()).isPositive();
    assertThat(mount.objects.metrics().snapshot().bytesReceived()).isBetween(18L * MIB, 19L * MIB);
  }

  @Test
  void ranges_across_chunks_and_beyond_5_GiB_are_read() throws IOException {
    MemoryObject object = put("huge", (6L << 30) + 7, 2);
    InodeId file = dataset.add(object);
    for (long offset : List.of(ChunkLayout.CHUNK_BYTES - 500L, 5L << 30, object.size() - 1000)) {
      assertThat(bytes(vfs, file, offset, 1000)).isEqualTo(object.read(offset, 1000));
    }
  }

  private List<MemoryObject> smallFiles(int count) throws IOException {
    List<MemoryObject> objects =
        IntStream.range(0, count).mapToObj(i -> put("d/f%04d".formatted(i), 3000, i)).toList();
    dataset.addAll(objects);
    return objects;
  }

  @Test
  void small_files_that_are_read_in_listing_order_are_prefetched() throws IOException {
    List<MemoryObject> objects = smallFiles(200);
    dataset.s3.beforeRequest(request -> Thread.sleep(20));
    List<InodeId> files = new ArrayList<>();
    long directory = vfs.directories().open(root);
    vfs.directories()
        .read(
            directory, 0, (name, file, type, next) -> type != FileType.REGULAR || files.add(file));
    vfs.directories().release(directory);
    for (int i = 0; i < objects.size(); i++) {
      assertThat(bytes(vfs, files.get(i), 0, 4096)).isEqualTo(objects.get(i).bytes());
    }
    assertThat(sourceReads()).isEqualTo(objects.size());
    assertThat(mount.cacheStatistics().prefetchesIssued()).isGreaterThan(objects.size() / 2);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void writes_holes_and_truncation_apply_on_top_of_the_object(boolean writeBack)
      throws IOException {
    MemoryObject object = put("edited", 5 * MIB, 3);
    InodeId file = dataset.add(object);
    byte[] expected = object.bytes();
    try (LocalMount writer =
        new LocalMount(
            cluster,
            fileSystem,
            MetaOptions.DEFAULTS,
            32 << 20,
            UnaryOperator.identity(),
            writeBack ? new LossySegments() : null,
            Duration.ofSeconds(30))) {
      long handle = writer.vfs.handles().open(file, OpenMode.WRITE).handle();
      writer.vfs.writes().write(handle, 4 * MIB - 100, random(4, 300));
      random(4, 300).get(expected, 4 * MIB - 100, 300);
      assertThat(bytes(writer.vfs, file, 0, 6 * MIB)).as("dirty").isEqualTo(expected);
      writer.vfs.writes().flush(handle);
      assertThat(bytes(writer.vfs, file, 0, 6 * MIB)).as("flushed").isEqualTo(expected);

      writer.vfs.space().punchHole(handle, 1000, 9000);
      Arrays.fill(expected, 1000, 10_000, (byte) 0);
      for (int length : new int[] {4 * MIB + 5000, 5 * MIB}) {
        writer
            .vfs
            .attributes()
            .set(SetAttributes.newBuilder().setInode(file.value()).setLength(length));
        expected = Arrays.copyOf(expected, length);
      }
      writer.vfs.handles().release(handle);
      writer.vfs.trees().drain(file);
    }
    assertThat(bytes(vfs, file, 0, 6 * MIB)).isEqualTo(expected);

    List<SliceBlockId> forWarmup =
        new FileBlockLister(mount.namespace, mount.meta, false)
            .partFrom(file, 0, (inode, chunk) -> true)
            .blocks();
    assertThat(forWarmup).doesNotHaveDuplicates();
    assertThat(forWarmup).filteredOn(block -> block.imported() != null).hasSize(2);
  }

  @Test
  void a_clone_reads_nothing_and_outlives_the_original() throws IOException {
    MemoryObject object = put("original", 70 * MIB, 5);
    long original = vfs.handles().open(dataset.add(object), OpenMode.READ).handle();
    long copy = vfs.handles().createOpen(CALLER, root, name("copy"), 0644).handle();
    InodeId file = vfs.handles().inodeOf(copy);
    InodeId source = vfs.handles().inodeOf(original);
    assertThat(vfs.trees().cloneRange(source, file, 0, 1000)).isEqualTo(1000);
    assertThat(vfs.trees().cloneRange(source, file, 1000, 1L << 30))
        .isEqualTo(object.size() - 1000);
    vfs.handles().release(original);
    vfs.handles().release(copy);
    vfs.entries().unlink(root, name("original"));
    assertThat(sourceReads()).isZero();
    for (long offset : List.of(500L, ChunkLayout.CHUNK_BYTES - 500L)) {
      assertThat(bytes(vfs, file, offset, 1000)).isEqualTo(object.read(offset, 1000));
    }
  }

  @Test
  void copy_file_range_shares_only_ranges_without_imported_bytes() throws IOException {
    long original =
        vfs.handles().open(dataset.add(put("edited", 1000, 5)), OpenMode.WRITE).handle();
    vfs.writes().writeFully(original, 0, ByteBuffer.allocate(100));
    vfs.writes().writeFully(original, 1000, ByteBuffer.allocate(50));
    vfs.writes().flush(original);
    long copy = vfs.handles().createOpen(CALLER, root, name("copy"), 0644).handle();

    assertThat(refusal(() -> vfs.clones().copy(original, 0, copy, 0, 101)))
        .isEqualTo(ErrorCode.EOPNOTSUPP);
    assertThat(vfs.clones().copy(original, 0, copy, 0, 100)).isEqualTo(100);
    assertThat(refusal(() -> vfs.clones().copy(original, 999, copy, 999, 2)))
        .isEqualTo(ErrorCode.EOPNOTSUPP);
    assertThat(vfs.clones().copy(original, 1000, copy, 1000, 1L << 30)).isEqualTo(50);
    assertThat(vfs.clones().copy(original, 1050, copy, 1050, 1L << 30)).isZero();
    vfs.handles().release(original);
    vfs.handles().release(copy);
  }

  @Test
  void a_changed_or_deleted_object_fails_with_the_command_that_refreshes_it() throws IOException {
    InodeId file = dataset.add(put("it's here/a\u001b.bin", 100, 6));
    put("it's here/a\u001b.bin", 100, 7);
    assertThat(refusal(() -> read(vfs, file, 0, 100))).isEqualTo(ErrorCode.ESTALE);
    assertThatThrownBy(() -> read(vfs, file, 0, 100))
        .hasMessageContaining("s3://datasets/set/it's here/a\\x1b.bin has changed")
        .hasMessageContaining("`curvefs import 's3://datasets/set/it'\\''s here/' DIRECTORY`");
    dataset.objects.delete("set/it's here/a\u001b.bin");
    assertThat(refusal(() -> read(vfs, file, 0, 100))).isEqualTo(ErrorCode.ESTALE);
    assertThatThrownBy(() -> read(vfs, file, 0, 100)).hasMessageContaining("DIRECTORY --delete`");
  }

  @Test
  void replaced_keys_are_used_by_the_next_read() throws IOException {
    MemoryObject object = put("file", 100, 8);
    InodeId file = dataset.add(object);
    S3Credentials.StaticKeys rotated = S3Credentials.of("rotated", "rotated-secret");
    dataset.s3.requireKeys(rotated);
    assertThatThrownBy(() -> read(vfs, file, 0, 100))
        .isNotInstanceOf(ErrorCodeException.class)
        .hasMessageContaining("`curvefs source set " + fileSystem + " s3://datasets/set/`")
        .hasMessageNotContaining("source-secret");
    dataset.register(rotated);
    assertThat(bytes(vfs, file, 0, 100)).isEqualTo(object.bytes());
  }

  @Test
  void a_file_of_an_unregistered_source_fails_with_the_fix() throws IOException {
    InodeId file = dataset.add(put("file", 100, 9));
    dataset.unregister();
    mount.meta.refreshFileSystem();
    assertThatThrownBy(() -> read(vfs, file, 0, 100))
        .hasMessageContaining("`curvefs source list " + fileSystem + "`");
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void an_open_file_survives_being_materialized_and_losing_its_source(boolean unregisters)
      throws IOException {
    MemoryObject object = put("file", 1000, 10);
    InodeId file = dataset.add(object);
    long handle = vfs.handles().open(file, OpenMode.READ).handle();
    try (LocalMount other = new LocalMount(cluster, fileSystem)) {
      SliceUpload copy =
          other.data.sliceUploader().upload(new ByteArrayInputStream(object.bytes()), 1000);
      copy.stored().join();
      List<Extent> before =
          other.meta.reads().chunks(file, 0, 1).getChunks(0).getChunk().getExtentsList();
      other
          .namespace
          .content()
          .compact(
              ReplaceExtents.newBuilder()
                  .setInode(file.value())
                  .addAllBefore(before)
                  .addAfter(copy.extent()),
              other.meta.session());
    }
    dataset.objects.delete(object.key());
    if (unregisters) {
      dataset.unregister();
    }
    ByteBuffer data = ByteBuffer.allocate(1000);
    vfs.reads().read(handle, 0, data);
    vfs.handles().release(handle);
    assertThat(data.array()).isEqualTo(object.bytes());
  }

  enum StoreKind {
    PLAIN,
    IGNORES_IF_MATCH,
    VERSIONED
  }

  @ParameterizedTest
  @EnumSource
  @Tag("extended")
  void a_handle_reads_the_version_that_it_opened_or_fails_while_the_source_changes(StoreKind store)
      throws IOException {
    switch (store) {
      case PLAIN -> {}
      case IGNORES_IF_MATCH -> dataset.s3.enable(Quirk.IGNORES_IF_MATCH);
      case VERSIONED -> dataset.objects.enableVersioning();
    }
    ChangingSourceModel model = new ChangingSourceModel(store == StoreKind.VERSIONED);
    model.run(TestSeed.get(), 1000);
    assertThat(model.readsAfterRefresh).as("reads of replaced files").isPositive();
    assertThat(model.staleReads > 0).isEqualTo(store != StoreKind.VERSIONED);
    assertThat(dataset.s3.requests())
        .filteredOn(request -> !request.method().equals("HEAD"))
        .allMatch(get -> get.headers().containsKey("if-match"));
  }

  /** Interleaves changes of objects, refreshes, opens and reads at random. */
  private final class ChangingSourceModel {
    private static final List<String> NAMES = List.of("a", "b", "c");
    private static final int[] SIZES = {9000, 9000, 600_000, 600_000, 4 * MIB + 70_000};

    private record ImportedFile(String name, InodeId inode, MemoryObject version) {}

    private record OpenFile(ImportedFile file, long handle) {}

    private final boolean keepsVersions;
    private final Map<String, ImportedFile> imported = new HashMap<>();
    private final List<OpenFile> open = new ArrayList<>();
    private final AtomicInteger versions = new AtomicInteger();

    /** Whether the object of the next GET is overwritten while that request is in flight. */
    private final AtomicBoolean overwritesInFlight = new AtomicBoolean();

    private int staleReads;
    private int readsAfterRefresh;

    ChangingSourceModel(boolean keepsVersions) {
      this.keepsVersions = keepsVersions;
    }

    void run(long seed, int steps) throws IOException {
      dataset.s3.beforeRequest(
          request -> {
            if (overwritesInFlight.getAndSet(false)) {
              overwrite(request.key());
            }
          });
      Random random = new Random(seed);
      try {
        for (int i = 0; i < steps; i++) {
          step(random);
        }
      } catch (AssertionError | IOException e) {
        throw new AssertionError("with seed " + seed, e);
      } finally {
        for (OpenFile file : open) {
          vfs.handles().release(file.handle);
        }
      }
    }

    private void step(Random random) throws IOException {
      String name = NAMES.get(random.nextInt(NAMES.size()));
      switch (random.nextInt(20)) {
        case 0 -> overwrite(ImportedDataset.PREFIX + name);
        case 1, 2 -> put(name, SIZES[random.nextInt(SIZES.length)], versions.incrementAndGet());
        case 3 -> dataset.objects.delete(ImportedDataset.PREFIX + name);
        case 4 -> overwritesInFlight.set(true);
        case 5 -> mount.dropCaches();
        case 6, 7, 8 -> refresh(name);
        case 9, 10 -> open(name);
        case 11 -> refreshUnderReader(name, random);
        default -> {
          if (!open.isEmpty()) {
            check(open.get(random.nextInt(open.size())), random);
          }
        }
      }
    }

    private void overwrite(String key) {
      dataset
          .objects
          .get(key)
          .ifPresent(
              old -> dataset.objects.putGenerated(key, old.size(), versions.incrementAndGet()));
    }

    private MemoryObject current(String name) {
      return dataset.objects.get(ImportedDataset.PREFIX + name).orElse(null);
    }

    private void refresh(String name) throws IOException {
      MemoryObject now = current(name);
      ImportedFile old = imported.get(name);
      if (now == null) {
        if (imported.remove(name) != null) {
          dataset.remove(name);
        }
      } else if (old == null) {
        imported.put(name, new ImportedFile(name, dataset.add(now), now));
      } else if (!old.version.equals(now)) {
        imported.put(name, new ImportedFile(name, dataset.replace(old.inode, now), now));
      }
    }

    private void open(String name) throws IOException {
      ImportedFile file = imported.get(name);
      if (file != null) {
        InodeId found = mount.namespace.fetchChild(root, name(name));
        open.add(new OpenFile(file, vfs.handles().open(found, OpenMode.READ).handle()));
      }
      if (open.size() > 4) {
        vfs.handles().release(open.remove(0).handle);
      }
    }

    /** Replaces a file that was just read and is still open, which random steps rarely line up. */
    private void refreshUnderReader(String name, Random random) throws IOException {
      put(name, random.nextBoolean() ? SIZES[0] : SIZES[2], versions.incrementAndGet());
      refresh(name);
      open(name);
      OpenFile reader = open.get(open.size() - 1);
      check(reader, random);
      overwrite(ImportedDataset.PREFIX + name);
      refresh(name);
      open(name);
      check(open.get(open.size() - 1), random);
      check(reader, random);
    }

    private void check(OpenFile reader, Random random) throws IOException {
      MemoryObject version = reader.file.version;
      long offset = random.nextBoolean() ? 0 : random.nextLong(version.size());
      int length = (int) Math.min(128 << 10, version.size() - offset);
      ByteBuffer data = ByteBuffer.allocate(128 << 10);
      try {
        vfs.reads().read(reader.handle, offset, data);
      } catch (ErrorCodeException e) {
        assertThat(e.errorCode()).as(e.getMessage()).isEqualTo(ErrorCode.ESTALE);
        assertThat(keepsVersions).isFalse();
        assertThat(current(reader.file.name)).isNotEqualTo(version);
        staleReads++;
        return;
      }
      assertThat(data.flip()).isEqualTo(ByteBuffer.wrap(version.read(offset, length)));
      readsAfterRefresh += reader.file.equals(imported.get(reader.file.name)) ? 0 : 1;
    }
  }
}
