package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.client.testing.FaultyLink;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.client.testing.LossySegments;
import io.curvefs.id.InodeId;
import io.curvefs.id.ServerId;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.fault.FaultyObjectStore.Operation;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.Extent;
import io.curvefs.proto.StagedBlocks;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** What is committed after a crash, a failed disk or a lost answer: everything once. */
class WritebackRecoveryTest extends WritebackFixture {
  @Test
  @Tag("extended")
  void what_was_uploaded_before_a_crash_leaves_no_objects_behind() throws Exception {
    objects.failNth(Operation.PUT, 3, ObjectStoreException.Kind.UNREACHABLE);
    InodeId file = write("file", random(1, 20 << 20));
    awaitThat("one has failed", () -> staged().failures() > 0);
    crash(false);
    awaitUploaded();
    assertThat(read(other, file)).isEqualTo(random(1, 20 << 20));
    assertThat(
            objects.list(ObjectKeys.data(mount.meta.fileSystem().getUuid()), null, 100).objects())
        .hasSize(5);
  }

  @Test
  void after_a_crash_the_next_mount_shows_what_was_acknowledged_and_uploads_it() throws Exception {
    InodeId old = write("old", random(1, 100_000));
    awaitUploaded();
    shut();
    byte[] content = random(2, 9_000_000);
    InodeId file = write("file", content);
    overwrite(old, 50_000, random(3, 20_000));
    byte[] expected = read(mount, old);

    crash(true);
    assertThat(read(mount, file)).isEqualTo(content);
    assertThat(read(mount, old)).isEqualTo(expected);
    assertThat(mount.vfs.attributes().get(file).length()).isEqualTo(9_000_000);
    assertThat(lengthElsewhere(file)).isEqualTo(9_000_000);
    crash(true);
    assertThat(read(mount, file)).isEqualTo(content);

    awaitUploaded();
    assertThat(read(other, file)).isEqualTo(content);
    assertThat(read(other, old)).isEqualTo(expected);
    mount.dropCaches();
    assertThat(read(mount, file)).isEqualTo(content);
  }

  @Test
  void a_damaged_block_is_an_error_where_it_belongs_and_holds_up_nothing_else() throws Exception {
    shut();
    byte[] content = random(1, 9_000_000);
    int block = 4 << 20;
    InodeId file = write("file", content);
    InodeId whole = write("whole", random(2, 1000));
    LossySegments damaged = segments.copy();
    damaged.flip(Arrays.copyOfRange(content, block + 100, block + 120));

    crashBackTo(damaged);
    awaitUploaded();
    assertThat(read(other, whole)).isEqualTo(random(2, 1000));
    assertThat(staged().failure()).isNull();
    assertThat(staged().damaged()).hasSize(1);
    assertThat(staged().damaged().get(0))
        .contains("bytes " + block + " to " + 2 * block + " of inode " + file);
    for (LocalMount where : List.of(mount, other)) {
      assertThat(read(where, file, 0, block)).isEqualTo(Arrays.copyOf(content, block));
      assertThat(read(where, file, 2L * block, 9_000_000 - 2 * block))
          .isEqualTo(Arrays.copyOfRange(content, 2 * block, 9_000_000));
      assertThatThrownBy(() -> read(where, file, block + 500, 10)).isInstanceOf(IOException.class);
    }

    overwrite(file, block, Arrays.copyOfRange(content, block, 2 * block));
    awaitUploaded();
    assertThat(read(other, file)).isEqualTo(content);
  }

  @Test
  void what_was_committed_before_the_crash_is_not_committed_again() throws Exception {
    byte[] content = random(1, 5_000_000);
    shut();
    InodeId file = write("file", content);
    LossySegments before = segments.copy();
    awaitUploaded();
    // Another mount changes the file; then this host comes back with a journal that does not know.
    OpenResult opened = other.vfs.handles().open(file, OpenMode.WRITE);
    byte[] news = random(2, 1000);
    other.vfs.writes().write(opened.handle(), 10, ByteBuffer.wrap(news));
    other.vfs.writes().flush(opened.handle());
    other.vfs.handles().release(opened.handle());
    System.arraycopy(news, 0, content, 10, news.length);
    mount.crash();
    segments = before;
    mount = mounted(false);
    awaitUploaded();

    assertThat(staged().blocks()).isZero();
    mount.dropCaches();
    other.dropCaches();
    assertThat(read(mount, file)).isEqualTo(content);
    assertThat(read(other, file)).isEqualTo(content);
  }

  @Test
  void what_was_truncated_away_does_not_come_back_after_a_crash() throws Exception {
    shut();
    byte[] content = random(1, 5_000_000);
    InodeId file = write("file", content);
    segments.hang(true); // the journal does not hear that the blocks are committed
    objects.heal();
    awaitThat("the commit", () -> other.namespace.freshAttributes(file).length() == content.length);
    awaitThat("its end here", () -> staged().files() == 0);

    mount.vfs.attributes().set(set(file).setLength(1_000_000));
    crash(false);
    awaitUploaded();
    assertThat(mount.vfs.attributes().get(file).length()).isEqualTo(1_000_000);
    assertThat(read(mount, file)).isEqualTo(Arrays.copyOf(content, 1_000_000));
  }

  @Test
  void what_was_cut_away_does_not_come_back_when_the_journals_disk_has_failed() throws Exception {
    shut();
    byte[] content = random(1, 5_000_000);
    InodeId cut = write("cut", content);
    InodeId holed = write("holed", content);
    LossySegments before = segments.copy();
    failJournalsDisk();
    awaitUploaded();
    mount.vfs.attributes().set(set(cut).setLength(1_000_000));
    OpenResult opened = mount.vfs.handles().open(holed, OpenMode.WRITE);
    mount.vfs.space().punchHole(opened.handle(), 0, 5_000_000);
    mount.vfs.handles().release(opened.handle());

    crashBackTo(before);
    awaitUploaded();
    assertThat(read(mount, cut)).isEqualTo(Arrays.copyOf(content, 1_000_000));
    assertThat(read(mount, holed)).isEqualTo(new byte[5_000_000]);
  }

  @Test
  void what_was_dropped_is_not_committed_when_the_journals_disk_has_failed() throws Exception {
    shut();
    InodeId file = write("file", random(1, 5_000_000));
    LossySegments before = segments.copy();
    failJournalsDisk();
    mount.vfs.attributes().set(set(file).setLength(0));

    crashBackTo(before);
    awaitUploaded();
    assertThat(read(mount, file)).isEmpty();
    assertThat(read(other, file)).isEmpty();
  }

  @Test
  @Tag("extended")
  void nothing_of_a_file_is_shown_before_it_is_known_what_of_it_was_committed_or_dropped()
      throws Exception {
    shut();
    for (int i = 0; i < 200; i++) {
      write("before" + i, random(i, 10)); // they have their turn before the last one
    }
    InodeId last = write("last", random(1, 1000));
    LossySegments before = segments.copy();
    mount.vfs.attributes().set(set(last).setLength(0));

    crashBackTo(before);
    assertThat(read(mount, last)).isEmpty();
  }

  @Test
  void what_went_past_a_failed_journal_is_not_sent_again_from_what_is_left_there()
      throws Exception {
    write("first", random(1, 1000));
    awaitUploaded();
    failJournalsDisk();
    InodeId file = write("file", random(2, 100_000)); // its record is there, although not forced
    mount.vfs.attributes().set(set(file).setLength(0));

    crashBackTo(segments.copy());
    awaitUploaded();
    assertThat(read(mount, file)).isEmpty();
  }

  @Test
  void what_another_mount_has_truncated_since_is_not_sent_again() throws Exception {
    shut();
    byte[] content = random(1, 5_000_000);
    InodeId file = write("file", content);
    LossySegments before = segments.copy();
    awaitUploaded();
    other.vfs.attributes().set(set(file).setLength(1_000_000));

    crashBackTo(before);
    awaitUploaded();
    assertThat(read(mount, file)).isEqualTo(Arrays.copyOf(content, 1_000_000));
  }

  @Test
  void what_another_mount_has_hidden_since_is_not_sent_again_when_it_is_compacted_away()
      throws Exception {
    shut();
    InodeId file = write("file", random(1, 5_000_000));
    LossySegments before = segments.copy();
    awaitUploaded();
    Set<Long> hidden = slices(file);
    byte[] news = random(2, 5_000_000);
    OpenResult opened = other.vfs.handles().open(file, OpenMode.WRITE);
    other.vfs.writes().write(opened.handle(), 0, ByteBuffer.wrap(news));
    other.vfs.writes().flush(opened.handle());
    other.vfs.handles().release(opened.handle());
    awaitThat("compaction", () -> Collections.disjoint(slices(file), hidden));

    crashBackTo(before);
    awaitUploaded();
    assertThat(read(mount, file)).isEqualTo(news);
    assertThat(read(other, file)).isEqualTo(news);
  }

  private Set<Long> slices(InodeId file) throws IOException {
    return other.meta.reads().chunks(file, 0, 1).getChunks(0).getChunk().getExtentsList().stream()
        .map(Extent::getSlice)
        .collect(Collectors.toSet());
  }

  @Test
  void a_commit_that_was_carried_out_although_its_answer_was_lost_is_not_made_again()
      throws Exception {
    byte[] content = random(1, 1000);
    InodeId file = write("file", content);
    awaitUploaded();
    objects.hold(Operation.PUT);
    overwrite(file, 0, random(2, 1000));
    long writer = other.meta.reads().chunks(file, 0, 1).getInodes(0).getJournalMarks(0).getWriter();
    other
        .namespace
        .content()
        .commit( // as the one on its way will say; its bytes would tell it from that
            CommitExtents.newBuilder()
                .setInode(file.value())
                .addStaged(StagedBlocks.newBuilder().setWriter(writer).setLast(1000)));
    awaitUploaded();
    assertThat(read(mount, file)).isEqualTo(content);
    assertThat(staged().failure()).isNull();
  }

  @Test
  @Tag("extended")
  void a_clone_keeps_its_data_when_a_commit_loses_its_response_and_the_file_is_removed()
      throws Exception {
    byte[] content = random(1, 1_000_000);
    InodeId clone;
    try (FaultyLink link = new FaultyLink(cluster)) {
      mount.close();
      cluster.connectThrough(link.address());
      try {
        mount = mounted(false, SHORT_META, LONG);
      } finally {
        cluster.connectThrough(null);
      }
      link.loseCommitReplies();
      InodeId file = write("file", content);
      mount.meta.opens().reportNow(); // that it is closed
      awaitThat("the commit", () -> other.namespace.freshAttributes(file).length() > 0);
      clone = cloneOnOtherMount(file, content.length);
      other.vfs.entries().unlink(other.vfs.root(), name("file"));
      awaitThat("a failed commit", () -> staged().failures() > 0);
      link.heal();
      awaitUploaded();
      write("later", content); // its upload follows any deletion that the mount has started
      awaitUploaded();
      mount.close();
      mount = mounted(false);
    }
    assertThat(read(mount, clone)).isEqualTo(content);
  }

  private InodeId cloneOnOtherMount(InodeId file, int length) throws IOException {
    Vfs vfs = other.vfs;
    long source = vfs.handles().open(file, OpenMode.READ).handle();
    long target = vfs.handles().createOpen(CALLER, vfs.root(), name("clone"), 0644).handle();
    InodeId clone = vfs.handles().inodeOf(target);
    assertThat(vfs.clones().copy(source, 0, target, 0, length)).isEqualTo(length);
    vfs.handles().release(source);
    vfs.handles().release(target);
    return clone;
  }

  @Test
  @Tag("extended")
  void a_commit_that_finds_no_metaserver_is_made_later() throws Exception {
    mount.close();
    mount = mounted(false, SHORT_META, LONG);
    byte[] content = random(1, 5_000_000);
    objects.hold(Operation.PUT);
    InodeId file = write("file", content);
    ServerId server = cluster.running().get(0);
    cluster.stop(server);
    try {
      objects.heal();
      awaitThat("a failed commit", () -> staged().failures() > 0);
      assertThat(staged().bytes()).isEqualTo(5_000_000);
    } finally {
      cluster.start(server);
    }
    awaitUploaded();
    assertThat(read(mount, file)).isEqualTo(content);
    assertThat(read(other, file)).isEqualTo(content);
  }

  @Test
  @Tag("extended")
  void a_commit_that_finds_another_cluster_is_made_when_the_right_one_is_back() throws Exception {
    mount.close();
    mount = mounted(false, SHORT_META, LONG);
    byte[] content = random(1, 5_000_000);
    objects.hold(Operation.PUT);
    InodeId file = write("file", content);
    ServerId server = cluster.running().get(0);
    Path disk = directory.resolve("server-" + server);
    cluster.stop(server);
    Files.move(disk, directory.resolve("disk"));
    cluster.start(server); // as when the disk is not mounted
    try {
      cluster.createFileSystem(fileSystem);
      objects.heal();
      awaitThat("a failed commit", () -> staged().failures() > 0);
      assertThatThrownBy(() -> mount.namespace.freshAttributes(file))
          .hasMessageContaining(
              "a different cluster now responds at " + cluster.addresses().get(0));
      assertThat(staged().bytes()).isEqualTo(5_000_000);
    } finally {
      cluster.stop(server);
      Files.move(disk, directory.resolve("below"));
      Files.move(directory.resolve("disk"), disk);
      cluster.start(server);
    }
    awaitUploaded();
    assertThat(read(mount, file)).isEqualTo(content);
    assertThat(read(other, file)).isEqualTo(content);
  }
}
