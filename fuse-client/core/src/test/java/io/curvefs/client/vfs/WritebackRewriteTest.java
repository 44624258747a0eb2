package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.client.meta.session.DeleterScope;
import io.curvefs.client.meta.trash.TrashClient;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Deleter;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeExtras;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.Trashed;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Files that are overwritten in place, in a file system whose trash is off. */
@Tag("extended")
class WritebackRewriteTest extends WritebackFixture {
  private static final byte[] FIRST = random(1, 200_000);
  private static final byte[] SECOND = random(2, 300_000);
  private static final byte[] THIRD = random(3, 250_000);

  private TrashClient trash;
  private InodeId file;

  @BeforeEach
  void saveOnce() throws Exception {
    mount
        .vfs
        .attributes()
        .set(set(InodeId.ROOT).setWriteback(InodeExtras.newBuilder().setWriteback(true)));
    trash = new TrashClient(other.meta);
    file = write("temporary", FIRST);
    mount.vfs.entries().rename(InodeId.ROOT, name("temporary"), InodeId.ROOT, name("last"));
    awaitUploaded();
  }

  private long truncate() throws IOException {
    long handle = mount.vfs.handles().open(file, OpenMode.WRITE).handle();
    DeleterScope.run(
        Deleter.newBuilder().setUid(7).build(),
        () -> mount.vfs.attributes().set(set(file).setLength(0)));
    return handle;
  }

  private void finish(long handle, byte[] content) throws IOException {
    mount.vfs.writes().write(handle, 0, ByteBuffer.wrap(content));
    mount.vfs.writes().flushOnClose(handle);
    mount.vfs.handles().release(handle);
  }

  private List<Inode> kept() throws IOException {
    return trash.named(InodeId.ROOT, name("last"));
  }

  private byte[] restore() throws IOException {
    InodeId old = new InodeId(kept().get(0).getId());
    other.vfs.entries().rename(InodeId.ROOT, name("last"), InodeId.ROOT, name("aside"));
    trash.restore(InodeId.ROOT, List.of(old));
    return read(other, old);
  }

  @Test
  void the_last_complete_content_outlasts_saves_that_are_not_uploaded() throws Exception {
    shut();
    finish(truncate(), SECOND);
    long handle = truncate();
    other.vfs.entries().make(CALLER, InodeId.ROOT, name("later"), FileType.REGULAR, 0644, 0);
    other.vfs.entries().unlink(InodeId.ROOT, name("later"));
    awaitThat("a later removal expires", () -> trash.named(InodeId.ROOT, name("later")).isEmpty());
    finish(handle, THIRD);

    assertThat(kept()).hasSize(1);
    Trashed removal = kept().get(0).getTrashed();
    assertThat(removal.getDeleter().getUid()).isEqualTo(7);
    assertThat(removal.getTime())
        .isGreaterThanOrEqualTo(
            other.namespace.freshAttributes(file).pending().get(0).getAge().getTime());
    assertThat(restore()).isEqualTo(FIRST);
    awaitUploaded();
  }

  @Test
  void the_old_content_expires_after_the_upload() throws Exception {
    long handle = truncate();
    assertThat(kept()).hasSize(1);
    finish(handle, SECOND);
    awaitThat("the old content expires", () -> kept().isEmpty());
    assertThat(read(other, file)).isEqualTo(SECOND);
  }

  @Test
  void a_file_that_is_removed_while_open_stays_the_newest_entry_of_its_name() throws Exception {
    shut();
    write("pending", THIRD);
    long handle = truncate();
    Inode former = kept().get(0);
    mount.vfs.entries().unlink(InodeId.ROOT, name("last"));
    finish(handle, SECOND);

    assertThat(kept())
        .filteredOn(entry -> entry.getId() == former.getId())
        .extracting(entry -> entry.getTrashed().getTime())
        .containsExactly(former.getTrashed().getTime());
    awaitUploaded();
  }

  @Test
  void a_mount_without_a_journal_keeps_the_content_too() throws Exception {
    shut();
    write("pending", SECOND);
    other.vfs.paths().lookup(InodeId.ROOT, name("last"));
    other.vfs.attributes().set(set(file).setLength(0));
    assertThat(restore()).isEqualTo(FIRST);
    awaitUploaded();
  }

  @Test
  void a_waiting_reader_gets_the_next_save_instead_of_an_empty_file() throws Exception {
    shut();
    finish(truncate(), SECOND);
    FutureTask<byte[]> reader = new FutureTask<>(() -> read(other, file));
    new Thread(reader).start();
    awaitThat("the reader waits", () -> other.requests("AWAIT_UPLOADS") >= 2);
    long handle = truncate();
    double polls = other.requests("AWAIT_UPLOADS");
    awaitThat(
        "it has seen the truncation",
        () -> reader.isDone() || other.requests("AWAIT_UPLOADS") > polls);
    finish(handle, THIRD);
    awaitUploaded();
    assertThat(reader.get()).isEqualTo(THIRD);
  }

  @Test
  void only_force_purges_a_held_entry() throws Exception {
    shut();
    long handle = truncate();
    long id = kept().get(0).getId();
    assertThat(trash.emptyUnlessHeld(kept())).containsExactly(id);
    finish(handle, SECOND);
    assertThat(trash.emptyUnlessHeld(kept())).containsExactly(id);
    MutateRequest.Builder ofOldCommand = MutateRequest.newBuilder();
    ofOldCommand.getEmptyTrashBuilder().addInodes(id).setUntil(Long.MAX_VALUE);
    assertThatThrownBy(() -> other.meta.mutations().change(file, ofOldCommand))
        .hasMessageContaining("last complete checkpoints");
    assertThat(kept()).hasSize(1);

    trash.empty(kept());
    assertThat(kept()).isEmpty();
    awaitUploaded();
  }
}
