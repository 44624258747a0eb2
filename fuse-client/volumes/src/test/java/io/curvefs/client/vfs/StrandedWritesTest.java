package io.curvefs.client.vfs;

import static io.curvefs.client.vfs.OnLocalMount.CALLER;
import static io.curvefs.client.vfs.OnLocalMount.name;
import static io.curvefs.client.vfs.OnLocalMount.random;
import static io.curvefs.client.vfs.OnLocalMount.read;
import static io.curvefs.client.vfs.OnLocalMount.refusal;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.testing.FaultyLink;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.client.testing.LocalVolumeMount;
import io.curvefs.error.ErrorCode;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.proto.SetAttributes;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** A live program's data from before a lost session is kept unless it would replace newer data. */
@Timeout(120)
class StrandedWritesTest {
  private static final int PART = 10_000;

  private static LocalCluster cluster;
  private static int number;

  enum Storage {
    BUCKET,
    VOLUME
  }

  private record Host(Vfs vfs, MetaClient meta) {}

  private final List<AutoCloseable> mounts = new ArrayList<>();
  private FaultyLink link;
  private Host stalled;
  private Host successor;
  private SessionId lost;
  private InodeId file;
  private long ours;
  private long theirs;

  @BeforeAll
  static void startCluster(@TempDir Path directory) throws IOException {
    cluster = LocalCluster.start(directory, 1, 1);
  }

  @AfterAll
  static void stopCluster() {
    cluster.close();
  }

  @AfterEach
  void unmount() throws Exception {
    link.heal();
    for (AutoCloseable mount : mounts) {
      mount.close();
    }
    link.close();
  }

  private Host mount(Storage storage, String fileSystem) throws IOException {
    if (storage == Storage.BUCKET) {
      LocalMount mount = new LocalMount(cluster, fileSystem);
      mounts.add(mount);
      return new Host(mount.vfs, mount.meta);
    }
    LocalVolumeMount mount = new LocalVolumeMount(cluster, fileSystem);
    mounts.add(mount);
    return new Host(mount.vfs, mount.meta);
  }

  /** Leaves a file of three parts, the first and last of which the stalled host has overwritten. */
  private void stall(Storage storage) throws IOException {
    open(storage);
    stalled.vfs.writes().writeFully(ours, 0, random(2, PART));
    stalled.vfs.writes().writeFully(ours, 2 * PART, random(2, PART));
    expire();
  }

  private void open(Storage storage) throws IOException {
    String fileSystem = "fs" + ++number;
    if (storage == Storage.BUCKET) {
      cluster.createFileSystem(fileSystem);
    } else {
      cluster.createVolumeFileSystem(fileSystem, 4, 129);
    }
    link = new FaultyLink(cluster);
    cluster.connectThrough(link.address());
    stalled = mount(storage, fileSystem);
    cluster.connectThrough(null);
    successor = mount(storage, fileSystem);
    theirs = successor.vfs.handles().createOpen(CALLER, InodeId.ROOT, name("file"), 0644).handle();
    file = successor.vfs.handles().inodeOf(theirs);
    for (int part = 0; part < 3; part++) {
      syncElsewhere(part, 1);
    }
    ours = stalled.vfs.handles().open(file, OpenMode.WRITE).handle();
  }

  private void expire() throws IOException {
    lost = stalled.meta.session();
    link.fail();
    link.expire(lost, stalled.meta.fileSystem());
  }

  private void resume() throws IOException {
    link.heal();
    stalled.vfs.attributes().set(set(InodeId.ROOT).setMode(0755));
    assertThat(stalled.meta.session()).isNotEqualTo(lost);
  }

  private static SetAttributes.Builder set(InodeId inode) {
    return SetAttributes.newBuilder().setInode(inode.value());
  }

  private void syncElsewhere(int part, int seed) throws IOException {
    successor.vfs.writes().writeFully(theirs, (long) part * PART, random(seed, PART));
    successor.vfs.writes().flush(theirs);
  }

  private void assertDropped() {
    assertThat(refusal(() -> stalled.vfs.writes().flush(ours))).isEqualTo(ErrorCode.EIO);
    assertThat(refusal(() -> stalled.vfs.writes().flushOnClose(ours))).isEqualTo(ErrorCode.EIO);
  }

  private void assertParts(int... seeds) throws IOException {
    ByteBuffer expected = ByteBuffer.allocate(seeds.length * PART);
    for (int seed : seeds) {
      expected.put(random(seed, PART));
    }
    expected.flip();
    for (Host host : List.of(successor, stalled)) {
      assertThat(read(host.vfs, file, 0, 6 * PART).mismatch(expected)).isEqualTo(-1);
    }
  }

  @ParameterizedTest
  @EnumSource
  void all_of_it_is_dropped_if_another_host_has_written_one_of_its_ranges(Storage storage)
      throws IOException {
    stall(storage);
    syncElsewhere(2, 3);
    link.heal(); // in a bucket, the mount learns of the expiry from its commit
    if (storage == Storage.VOLUME) {
      resume(); // a real lease has run out by now, which stops overwrites in place
    }

    assertDropped();
    assertParts(1, 1, 3);
  }

  @ParameterizedTest
  @EnumSource
  void it_does_not_extend_a_file_that_another_host_has_truncated(Storage storage)
      throws IOException {
    stall(storage);
    successor.vfs.attributes().set(set(file).setLength(2 * PART));
    resume();

    assertDropped();
    assertParts(1, 1);
  }

  @ParameterizedTest
  @EnumSource
  void it_is_kept_beside_the_writes_of_another_host(Storage storage) throws IOException {
    stall(storage);
    syncElsewhere(1, 3);
    syncElsewhere(3, 4);
    resume();
    stalled.vfs.writes().flush(ours);

    assertParts(2, 3, 2, 4);
  }

  @ParameterizedTest
  @EnumSource
  void it_is_kept_if_another_host_has_only_raised_the_length(Storage storage) throws IOException {
    stall(storage);
    successor.vfs.attributes().set(set(file).setLength(4 * PART));
    syncElsewhere(3, 4);
    resume();
    stalled.vfs.writes().flush(ours);

    assertParts(2, 1, 2, 4);
  }

  @ParameterizedTest
  @EnumSource
  void appends_follow_the_data_of_another_host(Storage storage) throws IOException {
    open(storage);
    stalled.vfs.writes().append(ours, random(2, PART));
    expire();
    syncElsewhere(3, 3);
    resume();
    stalled.vfs.writes().flush(ours);

    assertParts(1, 1, 1, 3, 2);
  }

  @ParameterizedTest
  @EnumSource
  void it_is_kept_in_an_unchanged_file_although_the_leader_is_new(Storage storage)
      throws IOException {
    stall(storage);
    cluster.restart();
    resume();
    stalled.vfs.writes().flush(ours);

    assertParts(2, 1, 2);
  }

  @ParameterizedTest
  @EnumSource
  void a_new_leader_does_not_hide_a_change(Storage storage) throws IOException {
    stall(storage);
    syncElsewhere(0, 3);
    cluster.restart();
    resume();

    assertDropped();
    assertParts(3, 1, 1);
  }
}
