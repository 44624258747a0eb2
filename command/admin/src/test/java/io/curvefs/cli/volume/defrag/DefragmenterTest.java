package io.curvefs.cli.volume.defrag;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.client.file.volume.RegisteredVolumeOpener;
import io.curvefs.client.file.volume.VolumeDefragmenter;
import io.curvefs.client.file.volume.VolumeOpener;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalVolumeMount;
import io.curvefs.client.vfs.CallerIdentity;
import io.curvefs.client.vfs.OpenMode;
import io.curvefs.client.vfs.OpenResult;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.id.InodeId;
import io.curvefs.proto.BlockExtent;
import io.curvefs.proto.CloseSessionRequest;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.FileType;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.SpaceCheck;
import io.curvefs.runtime.flow.ByteRateLimiter;
import io.curvefs.space.device.BlockDevice;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.io.IOException;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.concurrent.locks.LockSupport;
import java.util.function.ToLongFunction;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Defragmenting a file system on volumes that is mounted beside. */
@Timeout(120)
class DefragmenterTest {
  private static final CallerIdentity CALLER = new CallerIdentity(1000, 1000);
  private static final int QUARANTINE_SECONDS = 4;
  private static final int MIB = 1 << 20;
  private static LocalCluster cluster;
  private static int number;

  private LocalVolumeMount mount;
  private Vfs vfs;
  private InodeId root;
  private String fileSystem;
  private MetaClient meta;
  private final SimpleMeterRegistry registry = new SimpleMeterRegistry();
  private NamespaceClient namespace;

  /** Runs when copied blocks are flushed: between copy and commit. */
  private Hook whileFlushing = () -> {};

  private final List<DefragResult> ends = new ArrayList<>();

  private interface Hook {
    void run() throws IOException;
  }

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
    mount(385);
  }

  private void mount(int mebibytes) throws IOException {
    fileSystem = "fs" + ++number;
    cluster.createVolumeFileSystem(fileSystem, QUARANTINE_SECONDS, mebibytes);
    mount = new LocalVolumeMount(cluster, fileSystem);
    vfs = mount.vfs;
    root = vfs.root();
    meta = cluster.connect(fileSystem, MetaOptions.DEFAULTS, registry);
    namespace = new NamespaceClient(meta, MetaOptions.DEFAULTS);
  }

  @AfterEach
  void unmount() throws IOException {
    meta.close();
    mount.close();
    for (SpaceCheck check : cluster.checkSpace(fileSystem)) {
      assertThat(check.getProblemsList()).isEmpty();
      assertThat(check.getLeaked() + check.getDoublyOwned() + check.getUnmarked()).isZero();
      assertThat(check.getSet())
          .isEqualTo(check.getUsed() + check.getReserved() + check.getQuarantined());
    }
  }

  private static ByteString name(String text) {
    return ByteString.copyFromUtf8(text);
  }

  private static byte[] random(long seed, int bytes) {
    byte[] content = new byte[bytes];
    new SplittableRandom(seed).nextBytes(content);
    return content;
  }

  /** Written alternately, so that the pieces of both lie between each other's. */
  private InodeId fragmented(InodeId directory, String file, int pieces, int bytes)
      throws IOException {
    byte[] content = random(pieces, pieces * bytes);
    OpenResult one = vfs.handles().createOpen(CALLER, directory, name(file), 0644);
    OpenResult two = vfs.handles().createOpen(CALLER, directory, name(file + ".other"), 0644);
    InodeId inode = vfs.handles().inodeOf(one.handle());
    for (int i = pieces - 1; i >= 0; i--) {
      vfs.writes()
          .write(one.handle(), (long) i * bytes, ByteBuffer.wrap(content, i * bytes, bytes));
      vfs.writes().flush(one.handle());
      vfs.writes().write(two.handle(), i * 4096L, ByteBuffer.wrap(random(1, 4096)));
      vfs.writes().flush(two.handle());
    }
    vfs.handles().release(one.handle());
    vfs.handles().release(two.handle());
    vfs.entries().unlink(directory, name(file + ".other"));
    mount.meta.opens().reportNow();
    assertThat(extents(inode)).as("pieces of the first chunk").isGreaterThan(pieces / 2);
    return inode;
  }

  private List<BlockExtent> chunk(InodeId inode, int index) throws IOException {
    return mount.meta.reads().chunks(inode, index, 1).getChunksList().stream()
        .flatMap(chunk -> chunk.getChunk().getBlocksList().stream())
        .toList();
  }

  private int extents(InodeId inode) throws IOException {
    return chunk(inode, 0).size();
  }

  private byte[] read(Vfs from, InodeId inode, int bytes) throws IOException {
    long handle = from.handles().open(inode, OpenMode.READ).handle();
    try {
      ByteBuffer dst = ByteBuffer.allocate(bytes);
      while (dst.hasRemaining() && from.reads().read(handle, dst.position(), dst) > 0) {}
      return Arrays.copyOf(dst.array(), dst.position());
    } finally {
      from.handles().release(handle);
    }
  }

  private void overwrite(InodeId inode, long offset, byte[] content) throws IOException {
    long handle = vfs.handles().open(inode, OpenMode.WRITE).handle();
    vfs.writes().write(handle, offset, ByteBuffer.wrap(content));
    vfs.writes().flush(handle);
    vfs.handles().release(handle);
    mount.meta.opens().reportNow();
  }

  private void assertContent(InodeId inode, byte[] expected) throws IOException {
    assertThat(Arrays.mismatch(read(vfs, inode, expected.length + 10), expected))
        .as("first difference")
        .isEqualTo(-1);
    try (LocalVolumeMount other = new LocalVolumeMount(cluster, fileSystem)) {
      assertThat(Arrays.mismatch(read(other.vfs, inode, expected.length + 10), expected))
          .as("first difference on another mount")
          .isEqualTo(-1);
    }
  }

  private FragmentationTotals survey() throws IOException, InterruptedException {
    return new Defragmenter(namespace, meta).survey();
  }

  private FragmentationTotals defragment() throws IOException, InterruptedException {
    RegisteredVolumeOpener volumes = new RegisteredVolumeOpener(meta);
    VolumeOpener hooked =
        (volume, bound) -> hooked(volumes.open(volume, LocalVolumeMount.DEVICE_TIMEOUT));
    ends.clear();
    try (VolumeDefragmenter mover =
        VolumeDefragmenter.open(
            namespace, meta, hooked, volumes.numbers(), ByteRateLimiter.of(0))) {
      return new Defragmenter(namespace, meta)
          .run(
              mover,
              new DefragListener() {
                @Override
                public void fileFinished(DefragResult end) {
                  ends.add(end);
                }

                @Override
                public void copied(long bytes) {}
              });
    }
  }

  private BlockDevice hooked(BlockDevice device) {
    return (BlockDevice)
        Proxy.newProxyInstance(
            BlockDevice.class.getClassLoader(),
            new Class<?>[] {BlockDevice.class},
            (proxy, method, arguments) -> {
              try {
                Object result = method.invoke(device, arguments);
                if (method.getName().equals("flushSince")) {
                  whileFlushing.run();
                }
                return result;
              } catch (InvocationTargetException e) {
                throw e.getCause();
              }
            });
  }

  private void remount() throws IOException {
    mount.close();
    mount = new LocalVolumeMount(cluster, fileSystem);
    vfs = mount.vfs;
  }

  /**
   * Remounts, and returns the number of Raft entries. A mount that has written returns its spare
   * blocks a few seconds later, which would add an entry.
   */
  private double entriesAfterRemount() throws IOException {
    remount();
    return entries();
  }

  /** Counts the defragmenter's requests. The renewals of its write intents depend on its speed. */
  private double requests(String operation) {
    return registry.get("curvefs.meta.requests").tag("operation", operation).counter().count();
  }

  private static double entries() {
    return cluster.counted("curvefs.raft.entries", "kind", "MUTATION");
  }

  @Test
  @Tag("extended")
  void a_file_in_pieces_becomes_one_and_nothing_else_changes() throws Exception {
    InodeId directory =
        vfs.entries().make(CALLER, root, name("d"), FileType.DIRECTORY, 0755, 0).id();
    InodeId inode = fragmented(directory, "f", 20, 40_000);
    vfs.entries().link(inode, root, name("same"));
    byte[] content = random(20, 800_000);
    Attributes before = mount.namespace.freshAttributes(inode);
    FragmentationTotals found = survey();
    assertThat(found.files()).isEqualTo(1);
    assertThat(found.fragmentedFiles()).isEqualTo(1);
    assertThat(found.extents()).isGreaterThanOrEqualTo(20);
    assertThat(found.bytesToMove()).isEqualTo(196 * 4096).isEqualTo(found.bytes());

    remount();
    FragmentationTotals after = defragment();
    assertThat(List.of(requests("RESERVE"), requests("COMMIT_BLOCKS"))).containsOnly(1.0);
    assertThat(ends)
        .singleElement()
        .satisfies(
            end -> {
              assertThat(end.kind()).isEqualTo(DefragResult.DefragOutcome.MOVED);
              assertThat(end.path()).isIn("/d/f", "/same");
            });
    assertThat(after.extents()).isEqualTo(1);
    assertThat(after.bytesToMove()).isZero();
    assertThat(extents(inode)).isEqualTo(1);
    assertThat(mount.namespace.freshAttributes(inode))
        .usingRecursiveComparison()
        .ignoringFields("version", "dataVersion", "previousDataVersion")
        .isEqualTo(before);
    assertContent(inode, content);

    byte[] change = random(5, 10_000);
    overwrite(inode, 123_456, change);
    System.arraycopy(change, 0, content, 123_456, change.length);
    assertThat(extents(inode)).isEqualTo(1);
    assertContent(inode, content);
    assertThat(survey()).isEqualTo(after);
    awaitRested(196);
  }

  /** Waits until nothing but a file's blocks is in use. */
  private void awaitRested(long blocks) throws Exception {
    mount.contents.flushAll();
    awaitNothingRests();
    assertThat(used()).isEqualTo(blocks);
  }

  private void awaitNothingRests() throws Exception {
    cluster.inHaste(
        () -> {
          while (blocks(SpaceCheck::getQuarantined) > 0) {
            mount.contents.discardSoon();
            Thread.sleep(20); // the timeout bounds it
          }
        });
  }

  private long used() throws IOException {
    return blocks(SpaceCheck::getUsed);
  }

  private long blocks(ToLongFunction<SpaceCheck> kind) throws IOException {
    return cluster.checkSpace(fileSystem).stream().mapToLong(kind).sum();
  }

  @Test
  void what_is_freed_is_discarded_without_a_mount_beside() throws Exception {
    SimpleMeterRegistry registry = new SimpleMeterRegistry();
    try (MetaClient own = cluster.connect(fileSystem, MetaOptions.DEFAULTS, registry)) {
      NamespaceClient names = new NamespaceClient(own, MetaOptions.DEFAULTS);
      VolumeDefragmenter mover =
          VolumeDefragmenter.open(
              names, own, new RegisteredVolumeOpener(own), List.of(1), ByteRateLimiter.of(0));
      try {
        while (registry.find("curvefs.meta.requests").tag("operation", "GET_DISCARDS").counter()
            == null) {
          Thread.sleep(20); // the timeout bounds it
        }
      } finally {
        mover.close();
      }
    }
  }

  @Test
  void a_plan_changes_nothing() throws Exception {
    InodeId inode = fragmented(root, "f", 5, 40_000);
    List<BlockExtent> before = chunk(inode, 0);
    double entries = entriesAfterRemount();
    assertThat(survey().fragmentedFiles()).isEqualTo(1);
    assertThat(entries()).isEqualTo(entries);
    assertThat(chunk(inode, 0)).isEqualTo(before);
  }

  @Test
  void an_open_file_is_skipped_and_named_until_it_is_closed() throws Exception {
    InodeId inode = fragmented(root, "f", 5, 40_000);
    byte[] content = random(5, 200_000);
    double entries = entriesAfterRemount();
    long handle = vfs.handles().open(inode, OpenMode.WRITE).handle();
    FragmentationTotals after = defragment();
    assertThat(ends)
        .containsExactly(
            new DefragResult(
                "/f", DefragResult.DefragOutcome.SKIPPED, "it is open, or was a moment ago"));
    assertThat(after.fragmentedFiles()).isEqualTo(1);
    assertThat(entries() - entries).as("the end of the intents").isEqualTo(1);

    vfs.writes().write(handle, 10, ByteBuffer.wrap(new byte[] {1, 2, 3}));
    vfs.writes().flush(handle);
    System.arraycopy(new byte[] {1, 2, 3}, 0, content, 10, 3);
    vfs.handles().release(handle);
    mount.meta.opens().reportNow();
    assertThat(defragment().fragmentedFiles()).isZero();
    assertContent(inode, content);
  }

  @Test
  void a_file_that_is_opened_between_copy_and_commit_stays_where_it_is() throws Exception {
    InodeId inode = fragmented(root, "f", 5, 40_000);
    byte[] content = random(5, 200_000);
    Map<String, Long> handles = new HashMap<>();
    whileFlushing = () -> handles.put("f", vfs.handles().open(inode, OpenMode.WRITE).handle());
    defragment();
    assertThat(ends)
        .extracting(DefragResult::kind)
        .containsExactly(DefragResult.DefragOutcome.SKIPPED);
    assertThat(extents(inode)).isGreaterThanOrEqualTo(5);

    long handle = handles.get("f");
    vfs.writes().write(handle, 0, ByteBuffer.wrap(new byte[] {7}));
    vfs.writes().flush(handle);
    vfs.handles().release(handle);
    content[0] = 7;
    assertContent(inode, content);
  }

  @Test
  void a_change_between_copy_and_commit_is_in_the_file_that_was_moved() throws Exception {
    InodeId inode = fragmented(root, "f", 5, 40_000);
    byte[] content = random(5, 200_000);
    byte[] change = random(6, 50_000);
    System.arraycopy(change, 0, content, 70_000, change.length);
    whileFlushing =
        () -> {
          whileFlushing = () -> {};
          overwrite(inode, 70_000, change);
        };
    assertThat(defragment().extents()).isEqualTo(1);
    assertThat(ends)
        .extracting(DefragResult::kind)
        .containsExactly(DefragResult.DefragOutcome.MOVED);
    assertContent(inode, content);
  }

  @Test
  void what_a_truncate_cut_off_stays_cut_off_whenever_the_file_grows() throws Exception {
    byte[] content = Arrays.copyOf(Arrays.copyOf(random(5, 200_000), 101_000), 150_000);
    InodeId early = fragmented(root, "early", 5, 40_000);
    truncate(early, 101_000);
    whileFlushing =
        () -> {
          whileFlushing = () -> {};
          truncate(early, 150_000);
        };
    assertThat(defragment().fragmentedFiles()).isZero();
    assertContent(early, content);

    InodeId late = fragmented(root, "late", 5, 40_000);
    truncate(late, 101_000);
    assertThat(defragment().fragmentedFiles()).isZero();
    truncate(late, 150_000);
    assertContent(late, content);
  }

  private void truncate(InodeId inode, long length) throws IOException {
    vfs.attributes().set(SetAttributes.newBuilder().setInode(inode.value()).setLength(length));
  }

  @Test
  @Tag("extended")
  void the_chunks_of_a_long_file_lie_one_behind_the_other() throws Exception {
    byte[] content = random(70, 70 * MIB);
    OpenResult file = vfs.handles().createOpen(CALLER, root, name("f"), 0644);
    InodeId inode = vfs.handles().inodeOf(file.handle());
    for (int at = 65 * MIB; at >= 0; at -= 5 * MIB) { // so no piece lies behind the one before it
      vfs.writes().write(file.handle(), at, ByteBuffer.wrap(content, at, 5 * MIB));
      vfs.writes().flush(file.handle());
    }
    vfs.handles().release(file.handle());
    mount.meta.opens().reportNow();
    assertThat(chunk(inode, 1)).as("pieces of the second chunk").hasSizeGreaterThan(1);
    remount();
    FragmentationTotals after = defragment();
    assertThat(ends).containsExactly(new DefragResult("/f", DefragResult.DefragOutcome.MOVED, ""));
    assertThat(List.of(requests("RESERVE"), requests("COMMIT_BLOCKS"))).containsOnly(2.0);
    assertThat(after.extents()).isEqualTo(1);
    assertThat(chunk(inode, 1)).hasSize(1);
    assertContent(inode, content);
  }

  @Test
  @Tag("extended")
  void without_a_long_free_range_a_file_is_left_and_the_reason_named() throws Exception {
    unmount();
    mount(33);
    InodeId inode = fragmented(root, "f", 3, MIB);
    byte[] content = random(3, 3 * MIB);
    List<String> fillers = new ArrayList<>();
    awaitNothingRests(); // else it is waited for when the volume is full
    try {
      while (true) {
        String filler = "filler" + fillers.size();
        OpenResult opened = vfs.handles().createOpen(CALLER, root, name(filler), 0644);
        fillers.add(filler);
        try {
          vfs.writes().write(opened.handle(), 0, ByteBuffer.wrap(random(1, MIB)));
          vfs.writes().flush(opened.handle());
        } finally {
          vfs.handles().release(opened.handle());
        }
      }
    } catch (IOException e) {
      // It is full.
    }
    long used = used();
    for (int i = 10; i < 20; i += 2) {
      vfs.entries().unlink(root, name(fillers.get(i)));
    }
    mount.meta.opens().reportNow();
    while (used() > used - 5 * MIB / 4096) {
      Thread.sleep(20); // the timeout bounds it
    }
    awaitNothingRests();
    defragment();
    assertThat(ends)
        .contains(
            new DefragResult("/f", DefragResult.DefragOutcome.SKIPPED, "no contiguous space"));
    assertContent(inode, content);
  }

  @Test
  @Tag("extended")
  void a_session_that_is_lost_moves_nothing_and_leaves_nothing() throws Exception {
    InodeId inode = fragmented(root, "f", 5, 40_000);
    List<BlockExtent> before = chunk(inode, 0);
    whileFlushing = this::endSession;
    assertThatThrownBy(this::defragmentOrFail).isInstanceOf(IOException.class);
    assertThat(chunk(inode, 0)).isEqualTo(before);
    assertContent(inode, random(5, 200_000));
    awaitRested(49);
  }

  /** Returns when the raft groups know as well. */
  private void endSession() throws IOException {
    cluster.coordinate(
        CoordinateRequest.newBuilder()
            .setCloseSession(CloseSessionRequest.newBuilder().setSession(meta.session().value())));
    while (cluster.checkSpace(fileSystem).stream().anyMatch(check -> check.getReserved() > 0)) {
      LockSupport.parkNanos(10_000_000);
    }
  }

  /** A failed file is an exception. */
  private void defragmentOrFail() throws IOException, InterruptedException {
    defragment();
    for (DefragResult end : ends) {
      if (end.kind() == DefragResult.DefragOutcome.FAILED) {
        throw new IOException(end.reason());
      }
    }
  }
}
