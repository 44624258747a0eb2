package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.client.file.volume.RegisteredVolumeOpener;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalVolumeMount;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.SetXattr;
import io.curvefs.proto.SpaceCheck;
import io.curvefs.proto.Timestamp;
import io.curvefs.proto.Volume;
import io.curvefs.space.BlockRange;
import io.curvefs.space.VolumeLayout;
import io.curvefs.space.device.BlockDevice;
import io.curvefs.space.device.DeviceOptions;
import io.curvefs.space.device.fault.FaultyDevice;
import io.curvefs.space.device.open.BlockDeviceFactory;
import io.curvefs.space.format.VolumeHeaderOperations;
import io.curvefs.space.format.VolumeRejectedException;
import io.curvefs.testing.TestSeed;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.SplittableRandom;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Files on volumes. */
@Timeout(120)
class VolumeVfsTest {
  private static final CallerIdentity CALLER = new CallerIdentity(1000, 1000);
  private static final int QUARANTINE_SECONDS = 4;
  private static LocalCluster cluster;
  private static int number;

  private LocalVolumeMount mount;
  private Vfs vfs;
  private InodeId root;
  private String fileSystem;

  @BeforeAll
  static void startCluster(@TempDir Path directory) throws IOException {
    cluster = LocalCluster.start(directory, 1, 3);
  }

  @AfterAll
  static void stopCluster() {
    cluster.close();
  }

  @BeforeEach
  void mount() throws IOException {
    fileSystem = "fs" + ++number;
    cluster.createVolumeFileSystem(fileSystem, QUARANTINE_SECONDS, 385, 129);
    mount = new LocalVolumeMount(cluster, fileSystem);
    vfs = mount.vfs;
    root = vfs.root();
  }

  @AfterEach
  void unmount() throws IOException {
    assertThat(vfs.openHandles()).isZero();
    mount.close();
    for (SpaceCheck check : cluster.checkSpace(fileSystem)) {
      assertThat(check.getProblemsList()).isEmpty();
      assertThat(check.getLeaked() + check.getDoublyOwned() + check.getUnmarked()).isZero();
      assertThat(check.getSet())
          .isEqualTo(check.getUsed() + check.getReserved() + check.getQuarantined());
    }
  }

  /** Mounts another file system instead, on volumes of these sizes. */
  private void mountAnother(int... mebibytes) throws IOException {
    unmount();
    fileSystem = "fs" + ++number;
    cluster.createVolumeFileSystem(fileSystem, QUARANTINE_SECONDS, mebibytes);
    mount = new LocalVolumeMount(cluster, fileSystem);
    vfs = mount.vfs;
  }

  private static ByteString name(String text) {
    return ByteString.copyFromUtf8(text);
  }

  private static byte[] random(long seed, int bytes) {
    byte[] content = new byte[bytes];
    new SplittableRandom(seed).nextBytes(content);
    return content;
  }

  private InodeId write(String file, byte[] content) throws IOException {
    OpenResult opened = vfs.handles().createOpen(CALLER, root, name(file), 0644);
    InodeId inode = vfs.handles().inodeOf(opened.handle());
    try {
      vfs.writes().write(opened.handle(), 0, ByteBuffer.wrap(content));
      vfs.writes().flush(opened.handle());
      return inode;
    } finally {
      vfs.handles().release(opened.handle());
    }
  }

  @Test
  void attributes_set_behind_a_write_go_with_its_commit() throws IOException {
    long handle = vfs.handles().createOpen(CALLER, root, name("f"), 0600).handle();
    InodeId file = vfs.handles().inodeOf(handle);
    vfs.writes().write(handle, 0, ByteBuffer.wrap(random(1, 1000)));
    Timestamp byHand = Timestamp.newBuilder().setSeconds(1_000_000).build();
    vfs.attributes()
        .set(
            SetAttributes.newBuilder()
                .setInode(file.value())
                .setMode(0444)
                .setAtime(byHand)
                .setMtime(byHand));
    Attributes shown = vfs.attributes().get(file);
    vfs.writes().flushOnClose(handle);
    vfs.handles().release(handle);
    assertThat(mount.requests("SET_ATTRIBUTES")).isZero();
    for (Attributes each : List.of(shown, mount.namespace.freshAttributes(file))) {
      assertThat(each.length()).isEqualTo(1000);
      assertThat(each.mode()).isEqualTo(0444);
      assertThat(each.atimeSeconds()).isEqualTo(1_000_000);
      assertThat(each.mtimeSeconds()).isEqualTo(1_000_000);
      assertThat(each.ctimeNanos()).isEqualTo(shown.ctimeNanos());
    }
  }

  /** Mounts the file system again, and returns its volumes in the order of their numbers. */
  private List<FaultyDevice> remountWithFaults() throws IOException {
    mount.close();
    Map<String, FaultyDevice> first = Collections.synchronizedMap(new LinkedHashMap<>());
    mount =
        new LocalVolumeMount(
            cluster,
            fileSystem,
            device -> {
              FaultyDevice faulty = new FaultyDevice(device);
              first.putIfAbsent(device.name(), faulty); // later ones are probes
              return faulty;
            });
    vfs = mount.vfs;
    return List.copyOf(first.values());
  }

  @ParameterizedTest
  @EnumSource(names = {"WRITE", "FLUSH"})
  void new_data_goes_to_the_other_volume_when_the_one_in_use_fails(FaultyDevice.Operation failing)
      throws IOException {
    List<FaultyDevice> volumes = remountWithFaults();
    InodeId early = write("early", random(0, 1 << 16)); // leaves reserved blocks on its volume
    FaultyDevice failed = volumes.get(volumeOf(early) - 1);
    failed.failAll(failing);

    overwrite(early, 1 << 16, random(1, 1 << 16));
    InodeId late = write("late", random(2, 4 << 20));

    assertThat(failed.fired(failing)).isPositive();
    assertThat(volumeOf(late)).isNotEqualTo(volumeOf(early));
    assertSame(read(vfs, late, 4 << 20), random(2, 4 << 20), "late");
    assertThat(read(vfs, early, 2 << 16))
        .startsWith(random(0, 1 << 16))
        .endsWith(random(1, 1 << 16));
  }

  @Test
  void a_volume_that_had_an_error_is_used_when_the_other_is_full() throws IOException {
    mountAnother(17, 17);
    List<FaultyDevice> volumes = remountWithFaults();
    InodeId early = write("early", random(0, 1 << 16));
    volumes.get(volumeOf(early) - 1).failNth(FaultyDevice.Operation.WRITE, 1);
    write("moved", random(1, 1 << 16));

    byte[] large = random(2, 20 << 20);
    assertSame(read(vfs, write("large", large), large.length), large, "large");
  }

  private int volumeOf(InodeId file) throws IOException {
    long address =
        mount.namespace.chunks(file, 0, 1).getChunks(0).getChunk().getBlocks(0).getAddress();
    return new BlockRange(address, 1).volume().value();
  }

  private void overwrite(InodeId inode, long offset, byte[] content) throws IOException {
    long handle = vfs.handles().open(inode, OpenMode.WRITE).handle();
    vfs.writes().write(handle, offset, ByteBuffer.wrap(content));
    vfs.writes().flush(handle);
    vfs.handles().release(handle);
  }

  private void truncate(InodeId inode, long length) throws IOException {
    vfs.attributes().set(SetAttributes.newBuilder().setInode(inode.value()).setLength(length));
  }

  private static byte[] read(Vfs vfs, InodeId inode, int bytes) throws IOException {
    long handle = vfs.handles().open(inode, OpenMode.READ).handle();
    try {
      ByteBuffer dst = ByteBuffer.allocate(bytes);
      while (dst.hasRemaining() && vfs.reads().read(handle, dst.position(), dst) > 0) {}
      return Arrays.copyOf(dst.array(), dst.position());
    } finally {
      vfs.handles().release(handle);
    }
  }

  /** Says where bytes differ, rather than showing all of them. */
  private static void assertSame(byte[] actual, byte[] expected, String what) {
    int at = Arrays.mismatch(actual, expected);
    if (at >= 0) {
      throw new AssertionError(
          what
              + ": differs from byte "
              + at
              + ": "
              + Arrays.toString(Arrays.copyOfRange(actual, at, Math.min(actual.length, at + 8)))
              + " of "
              + actual.length
              + ", not "
              + Arrays.toString(Arrays.copyOfRange(expected, at, Math.min(expected.length, at + 8)))
              + " of "
              + expected.length);
    }
  }

  private void assertOnAnotherMount(InodeId inode, byte[] expected) throws IOException {
    try (LocalVolumeMount other = new LocalVolumeMount(cluster, fileSystem)) {
      assertSame(read(other.vfs, inode, expected.length + 10), expected, "another mount");
    }
  }

  @Test
  void what_is_written_is_read_back_here_and_on_another_mount() throws IOException {
    for (int bytes : new int[] {1, 4095, 4096, 4097, 70_000, 9_000_001}) {
      byte[] content = random(bytes, bytes);
      InodeId inode = write("f" + bytes, content);
      assertSame(read(vfs, inode, bytes + 10), content, "this mount");
      assertOnAnotherMount(inode, content);
      assertThat(mount.namespace.freshAttributes(inode).allocated())
          .isEqualTo((bytes + 4095) / 4096 * 4096L);
    }
  }

  @Test
  void an_overwrite_keeps_its_blocks_and_needs_none() throws IOException {
    byte[] content = random(1, 200_000);
    InodeId inode = write("f", content);
    double reserves = mount.requests("RESERVE");
    long allocated = mount.namespace.freshAttributes(inode).allocated();

    byte[] change = random(2, 50_000);
    overwrite(inode, 70_001, change);

    System.arraycopy(change, 0, content, 70_001, change.length);
    assertOnAnotherMount(inode, content);
    assertThat(mount.requests("RESERVE")).isEqualTo(reserves);
    assertThat(mount.namespace.freshAttributes(inode).allocated()).isEqualTo(allocated);
  }

  @Test
  void holes_are_zeros_and_take_no_space() throws IOException {
    InodeId inode = write("f", new byte[0]);
    overwrite(inode, 10_000_000, new byte[] {7});
    byte[] expected = new byte[10_000_001];
    expected[10_000_000] = 7;
    assertSame(read(vfs, inode, 10_000_010), expected, "this mount");
    assertOnAnotherMount(inode, expected);
    assertThat(mount.namespace.freshAttributes(inode).allocated()).isEqualTo(4096);
  }

  @Test
  void what_a_truncate_cut_off_never_comes_back() throws IOException {
    byte[] content = random(3, 20_000);
    for (int way = 0; way < 3; way++) {
      InodeId inode = write("f" + way, content);
      truncate(inode, 5_000);
      byte[] expected = Arrays.copyOf(content, 5_000);
      switch (way) {
        case 0 -> truncate(inode, 20_000);
        case 1 -> overwrite(inode, 19_999, new byte[] {1});
        default -> overwrite(inode, 7_000, new byte[] {1});
      }
      expected = Arrays.copyOf(expected, way == 2 ? 7_001 : 20_000);
      if (way > 0) {
        expected[expected.length - 1] = 1;
      }
      assertSame(read(vfs, inode, 30_000), expected, "way " + way);
      assertOnAnotherMount(inode, expected);
    }
  }

  @Test
  void a_file_that_replaces_another_while_it_is_open_is_whole_for_other_mounts()
      throws IOException {
    write("f", random(1, 10_000));
    OpenResult opened = vfs.handles().createOpen(CALLER, root, name("new"), 0644);
    byte[] content = random(2, 20_000);
    vfs.writes().write(opened.handle(), 0, ByteBuffer.wrap(content));
    vfs.entries().rename(root, name("new"), root, name("f"));
    assertOnAnotherMount(vfs.handles().inodeOf(opened.handle()), content);
    vfs.handles().release(opened.handle());
  }

  @Test
  void small_files_share_a_request_for_space() throws IOException {
    double before = mount.requests("RESERVE");
    for (int i = 0; i < 100; i++) {
      write("f" + i, random(i, 3_000));
    }
    assertThat(mount.requests("RESERVE") - before).isLessThanOrEqualTo(6);
    assertThat(mount.requests("COMMIT_BLOCKS")).isEqualTo(100);
  }

  /** Writes a piece again and again until there is no room. */
  private InodeId fill(String file, byte[] piece) throws IOException {
    OpenResult opened = vfs.handles().createOpen(CALLER, root, name(file), 0644);
    InodeId inode = vfs.handles().inodeOf(opened.handle());
    long written = 0;
    try {
      while (true) {
        int from = (int) (written % piece.length); // a write may end short
        ByteBuffer rest = ByteBuffer.wrap(piece, from, piece.length - from);
        written += vfs.writes().write(opened.handle(), written, rest);
      }
    } catch (ErrorCodeException e) {
      assertThat(e.errorCode()).isEqualTo(ErrorCode.ENOSPC);
    }
    vfs.writes().flush(opened.handle());
    vfs.handles().release(opened.handle());
    assertThat(mount.namespace.freshAttributes(inode).length()).isEqualTo(written);
    return inode;
  }

  private void assertRepeats(InodeId inode, byte[] piece, int length) throws IOException {
    long handle = vfs.handles().open(inode, OpenMode.READ).handle();
    try {
      for (int at = 0; at < length; at += piece.length) {
        ByteBuffer dst = ByteBuffer.allocate(Math.min(piece.length, length - at));
        while (dst.hasRemaining() && vfs.reads().read(handle, at + dst.position(), dst) > 0) {}
        assertSame(dst.array(), Arrays.copyOf(piece, dst.capacity()), "from " + at);
      }
    } finally {
      vfs.handles().release(handle);
    }
  }

  /** A piece that does not fit evenly, so that there is room for a part of the last. */
  private static byte[] piece() {
    return random(4, (1 << 20) + 5_000);
  }

  @Test
  @Tag("extended")
  void a_full_volume_takes_bytes_to_its_last_block_and_again_after_a_delete() throws IOException {
    mountAnother(129, 33);
    InodeId inode = fill("fill", piece());
    assertThat(mount.namespace.freshAttributes(inode).allocated()).isEqualTo(128 + 32 << 20);

    assertThatThrownBy(() -> write("more", new byte[1])).isInstanceOf(ErrorCodeException.class);
    mount.meta.opens().reportNow();
    vfs.entries().unlink(root, name("fill"));
    byte[] content = random(5, 5_000_000);
    cluster.inHaste(() -> write("again", content));
    assertOnAnotherMount(vfs.paths().child(root, name("again")), content);
  }

  /** Mounts another file system, which has one volume of 33 MiB, and makes a second one for it. */
  private Volume mountWithoutSecond(Path second) throws IOException {
    mountAnother(33);
    String uuid = mount.meta.fileSystem().getUuid();
    return LocalCluster.newVolume(second, uuid, 2, "default", 129);
  }

  @Test
  @Tag("extended")
  void what_is_written_while_an_added_volume_is_not_reached_goes_to_the_others(
      @TempDir Path directory) throws Exception {
    Path file = directory.resolve("second");
    Path elsewhere = directory.resolve("elsewhere");
    Volume second = mountWithoutSecond(file);
    Files.move(file, elsewhere);
    cluster.addVolume(fileSystem, second);
    byte[] piece = piece();
    InodeId inode = fill("fill", piece);
    assertThat(mount.namespace.freshAttributes(inode).allocated()).isEqualTo(32 << 20);
    mount.contents.forgetCached();
    assertRepeats(inode, piece, 32 << 20);

    Files.move(elsewhere, file);
    InodeId later = null;
    while (later == null) {
      try {
        later = write("later", piece);
      } catch (ErrorCodeException e) {
        assertThat(e.errorCode()).isEqualTo(ErrorCode.ENOSPC);
        vfs.entries().unlink(root, name("later"));
        Thread.sleep(200); // until the volume is tried again; the test's timeout bounds it
      }
    }
    assertThat(volumesOf(later)).containsExactly(2);
    assertOnAnotherMount(later, piece);
  }

  @Test
  void a_volume_that_is_added_to_a_full_file_system_is_used_at_once(@TempDir Path directory)
      throws IOException {
    Volume second = mountWithoutSecond(directory.resolve("second"));
    fill("fill", piece());
    cluster.addVolume(fileSystem, second);
    assertThat(volumesOf(write("more", piece()))).containsExactly(2);
  }

  private List<Integer> volumesOf(InodeId inode) throws IOException {
    return mount.meta.reads().chunks(inode, 0, 1).getChunksList().stream()
        .flatMap(chunk -> chunk.getChunk().getBlocksList().stream())
        .map(extent -> (int) (extent.getAddress() >>> 48))
        .distinct()
        .toList();
  }

  private void setPoolSet(InodeId inode, String poolSet) throws IOException {
    vfs.xattrs()
        .set(
            null,
            SetXattr.newBuilder()
                .setInode(inode.value())
                .setName(name("curvefs.poolset"))
                .setValue(name(poolSet)));
  }

  @Test
  void new_files_take_their_blocks_from_the_pool_set_of_their_directory() throws IOException {
    unmount();
    fileSystem = "fs" + ++number;
    cluster.createVolumeFileSystem(
        fileSystem, QUARANTINE_SECONDS, volume -> volume == 1 ? "hdd" : "ssd", 385, 385);
    mount = new LocalVolumeMount(cluster, fileSystem);
    vfs = mount.vfs;
    assertThat(volumesOf(write("plain", random(1, 10_000)))).containsExactly(1);

    InodeId fast = vfs.entries().make(CALLER, root, name("fast"), FileType.DIRECTORY, 0755, 0).id();
    setPoolSet(fast, "ssd");
    InodeId below =
        vfs.entries().make(CALLER, fast, name("below"), FileType.DIRECTORY, 0755, 0).id();
    OpenResult opened = vfs.handles().createOpen(CALLER, below, name("f"), 0644);
    vfs.writes().write(opened.handle(), 0, ByteBuffer.wrap(random(2, 10_000)));
    vfs.writes().flush(opened.handle());
    InodeId file = vfs.handles().inodeOf(opened.handle());
    vfs.handles().release(opened.handle());
    assertThat(volumesOf(file)).containsExactly(2);
    assertThat(vfs.xattrs().get(null, below, name("curvefs.poolset")).toStringUtf8())
        .isEqualTo("ssd");

    assertThatThrownBy(() -> setPoolSet(fast, "tape")).isInstanceOf(ErrorCodeException.class);
    assertThatThrownBy(() -> setPoolSet(file, "hdd"))
        .as("it has blocks")
        .isInstanceOf(ErrorCodeException.class);
  }

  @Test
  void random_changes_read_like_the_same_changes_in_memory() throws IOException {
    long seed = TestSeed.get();
    Random random = new Random(seed);
    byte[] model = new byte[0];
    InodeId inode = write("f", model);
    long handle = vfs.handles().open(inode, OpenMode.WRITE).handle();
    for (int step = 0; step < 300; step++) {
      String at = "seed " + seed + ", step " + step;
      switch (random.nextInt(8)) {
        case 0 -> {
          int length = random.nextInt(600_000);
          truncate(inode, length);
          model = Arrays.copyOf(model, length);
        }
        case 1 -> vfs.writes().flush(handle);
        case 2 -> {
          vfs.writes().flush(handle);
          vfs.handles().release(handle);
          handle = vfs.handles().open(inode, OpenMode.WRITE).handle();
        }
        case 3 -> {
          ByteBuffer dst = ByteBuffer.allocateDirect(200_000);
          int offset = random.nextInt(700_000);
          int count = vfs.reads().read(handle, offset, dst);
          byte[] expected =
              offset >= model.length
                  ? new byte[0]
                  : Arrays.copyOfRange(model, offset, Math.min(model.length, offset + 200_000));
          byte[] actual = new byte[count];
          dst.flip().get(actual);
          assertSame(actual, expected, at);
        }
        default -> {
          int offset = random.nextInt(600_000);
          byte[] bytes = new byte[1 + random.nextInt(random.nextBoolean() ? 9_000 : 150_000)];
          random.nextBytes(bytes);
          vfs.writes().write(handle, offset, ByteBuffer.wrap(bytes));
          model = Arrays.copyOf(model, Math.max(model.length, offset + bytes.length));
          System.arraycopy(bytes, 0, model, offset, bytes.length);
        }
      }
    }
    vfs.writes().flush(handle);
    vfs.handles().release(handle);
    assertSame(read(vfs, inode, 800_000), model, "seed " + seed);
    assertOnAnotherMount(inode, model);
  }

  private long bytesOnDisk() throws IOException, InterruptedException {
    long blocks = 0;
    for (var volume : mount.meta.fileSystem().getVolumeStorage().getVolumesList()) {
      Process stat =
          new ProcessBuilder("stat", "-c", "%b", volume.getUri().substring("file://".length()))
              .start();
      blocks += Long.parseLong(new String(stat.getInputStream().readAllBytes()).trim());
      stat.waitFor();
    }
    return blocks * 512;
  }

  private void awaitBytesOnDisk(long most) throws IOException, InterruptedException {
    while (bytesOnDisk() > most) {
      mount.contents.discardSoon();
      Thread.sleep(50); // the test's timeout bounds it
    }
  }

  @Test
  @Tag("extended")
  void the_backing_file_shrinks_after_a_delete() throws Exception {
    long before = bytesOnDisk();
    byte[] content = random(6, 32 << 20);
    InodeId kept = write("kept", content);
    write("gone", random(7, 32 << 20));
    assertThat(bytesOnDisk() - before).isGreaterThanOrEqualTo(64L << 20);
    mount.meta.opens().reportNow();
    vfs.entries().unlink(root, name("gone"));
    cluster.inHaste(() -> awaitBytesOnDisk(before + (34L << 20)));
    var discarded = mount.registry.get("curvefs.volume.bytes.discarded").functionCounter();
    // The file shrinks during a discard, which is counted when it returns.
    WritebackFixture.awaitThat("the last discard", () -> discarded.count() >= 32 << 20);
    assertThat(discarded.count()).isEqualTo(32 << 20);
    assertOnAnotherMount(kept, content);
  }

  @Test
  @Tag("extended")
  void what_was_deleted_before_the_last_unmount_is_discarded_by_the_next_mount() throws Exception {
    // A round of the metaserver, and they have rested.
    cluster.inHaste(() -> isDiscardedByTheNextMount(Duration.ofMillis(1500)));
  }

  @Test
  @Tag("long")
  void what_has_rested_for_long_before_somebody_mounts_is_discarded_too() throws Exception {
    // They have rested, and were given to whoever might come for them.
    isDiscardedByTheNextMount(Duration.ofSeconds(QUARANTINE_SECONDS + 5 + 15 + 3));
  }

  private void isDiscardedByTheNextMount(Duration later) throws Exception {
    long before = bytesOnDisk();
    write("gone", random(7, 32 << 20));
    vfs.entries().unlink(root, name("gone"));
    mount.close();
    Thread.sleep(later.toMillis());
    assertThat(bytesOnDisk() - before).isGreaterThanOrEqualTo(32L << 20);
    mount = new LocalVolumeMount(cluster, fileSystem);
    vfs = mount.vfs;
    awaitBytesOnDisk(before + (2L << 20));
  }

  @Test
  void a_volume_that_is_another_one_since_it_was_opened_is_left_alone() throws IOException {
    Volume volume = mount.meta.fileSystem().getVolumeStorage().getVolumes(0);
    ByteBuffer block = ByteBuffer.allocateDirect(BlockDevice.BLOCK_BYTES);
    ByteBuffer header = ByteBuffer.allocateDirect(VolumeLayout.HEADER_BYTES);
    try (BlockDevice device =
            new RegisteredVolumeOpener(mount.meta).open(1, Duration.ofSeconds(10));
        BlockDevice beneath = BlockDeviceFactory.open(volume.getUri(), DeviceOptions.DEFAULT)) {
      beneath.read(header, 0);
      VolumeHeaderOperations.wipe(beneath);
      assertThatThrownBy(() -> device.read(block, device.size())).isInstanceOf(IOException.class);
      assertThatThrownBy(() -> device.write(block, VolumeLayout.HEADER_BYTES))
          .isInstanceOf(VolumeRejectedException.class)
          .hasMessageContainingAll(volume.getUri(), volume.getUuid());
      beneath.write(header, 0);
      device.write(block, VolumeLayout.HEADER_BYTES);
    }
  }

  @Test
  void df_shows_the_size_of_the_volumes_and_what_is_used() throws IOException {
    assertThat(vfs.usage(root).bytesMax()).isEqualTo(512L << 20);
    long before = vfs.usage(root).bytes();
    write("f", random(8, 5_000_000));
    assertThat(vfs.usage(root).bytes() - before).isGreaterThanOrEqualTo(5_000_000);
    assertThat(vfs.usage(root).bytes()).isLessThan(200 << 20);
  }

  @Test
  void df_of_a_directory_is_about_its_own_pool_set_and_costs_no_more() throws IOException {
    unmount();
    fileSystem = "fs" + ++number;
    cluster.createVolumeFileSystem(
        fileSystem, QUARANTINE_SECONDS, volume -> volume == 1 ? "hdd" : "ssd", 385, 129);
    mount = new LocalVolumeMount(cluster, fileSystem);
    vfs = mount.vfs;
    InodeId fast = vfs.entries().make(CALLER, root, name("fast"), FileType.DIRECTORY, 0755, 0).id();
    setPoolSet(fast, "ssd");
    assertThat(vfs.usage(root).bytesMax()).isEqualTo(384L << 20);
    double asked = mount.requests("GET_INODES");
    assertThat(vfs.usage(fast).bytesMax()).isEqualTo(128L << 20);
    assertThat(mount.requests("GET_INODES")).isEqualTo(asked);
  }

  @Test
  void a_hole_frees_its_blocks_and_reads_as_zeros_everywhere() throws IOException {
    byte[] content = random(9, 300_000);
    InodeId inode = write("f", content);
    long handle = vfs.handles().open(inode, OpenMode.WRITE).handle();
    vfs.space().punchHole(handle, 10_000, 200_000);
    vfs.handles().release(handle);
    Arrays.fill(content, 10_000, 210_000, (byte) 0);
    assertSame(read(vfs, inode, 400_000), content, "this mount");
    assertOnAnotherMount(inode, content);
    assertThat(mount.namespace.freshAttributes(inode).allocated()).isEqualTo((74 - 48) * 4096);
  }
}
