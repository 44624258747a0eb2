package io.curvefs.client.testing;

import com.google.protobuf.ByteString;
import io.curvefs.client.file.RangeCloner;
import io.curvefs.client.vfs.CallerIdentity;
import io.curvefs.id.InodeId;
import io.curvefs.proto.HeldJournal;
import io.curvefs.proto.MarkPending;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.StagedBlocks;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Objects;

/** Acts as the write-back journal of a mount, and uploads only when it is told to. */
public final class ManualJournal {
  private static final long WRITER = 77;

  private final LocalMount mount;
  private final Deque<Version> marked = new ArrayDeque<>();
  private long sequence;

  private record Version(InodeId file, long sequence, ByteBuffer content) {}

  public ManualJournal(LocalMount mount) {
    this.mount = mount;
    setMounted(true);
  }

  public void setMounted(boolean isMounted) {
    HeldJournal.Builder journal = HeldJournal.newBuilder().setAcceptsWrites(true);
    HeldJournal held = (isMounted ? journal.addWriters(WRITER) : journal).build();
    do {
      mount.meta.pendingWrites().hold(() -> held);
    } while (!mount.meta.pendingWrites().isAvailable());
  }

  /** Acknowledges new content for a whole file, as fsync does. */
  public void mark(InodeId file, byte[] content) throws IOException {
    marked.add(new Version(file, ++sequence, ByteBuffer.wrap(content)));
    MarkPending.Builder mark = MarkPending.newBuilder().setInode(file.value());
    mark.getWriteBuilder()
        .setWriter(WRITER)
        .setSequence(sequence)
        .setLength(content.length)
        .setHost("gpu7")
        .setMountPoint("/mnt/train");
    Objects.requireNonNull(mount.namespace.content().markPending(mark));
  }

  /** Commits the oldest marked content, with the objects of a scratch file. */
  public void uploadNext() throws IOException {
    Version next = marked.remove();
    ByteString name = ByteString.copyFromUtf8("scratch" + next.sequence);
    long handle =
        mount.vfs.handles().createOpen(new CallerIdentity(0, 0), InodeId.ROOT, name, 0600).handle();
    InodeId scratch = mount.vfs.handles().inodeOf(handle);
    mount.vfs.writes().write(handle, 0, next.content.duplicate());
    mount.vfs.handles().release(handle);
    ReadReply chunks = mount.meta.reads().chunks(scratch, 0, 1);
    mount
        .namespace
        .content()
        .commit(
            RangeCloner.commit(chunks, 0, next.content.limit())
                .setInode(next.file.value())
                .addStaged(StagedBlocks.newBuilder().setWriter(WRITER).setLast(next.sequence)));
  }
}
