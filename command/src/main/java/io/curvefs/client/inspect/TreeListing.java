package io.curvefs.client.inspect;

import com.google.protobuf.ByteString;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ListDirectory;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;

/**
 * Lists all directories of a tree, several at once. It is no picture of one moment: what is moved
 * meanwhile may be seen twice, or not at all. For one thread.
 *
 * @param <T> what the visitor knows a directory by
 */
public final class TreeListing<T> {
  private static final int PAGES_AT_ONCE = 16;
  private static final int NAMES_PER_PAGE = 2048;

  private final InodeReads reads;
  private final Visitor<T> visitor;
  private final WorkProgress progress;

  /** The deepest first, so that few wait. */
  private final Deque<Page<T>> waiting = new ArrayDeque<>();

  /** Files with several names that were seen. */
  private final Set<Long> linked = new HashSet<>();

  /** Hears of all that is below the top. */
  public interface Visitor<T> {
    T directory(T parent, ByteString name);

    /** Some of what is no directory. What has several names comes with the first that is seen. */
    void files(T parent, List<Inode> files) throws IOException;
  }

  private record Page<T>(T known, InodeId directory, ByteString after) {}

  private record Asked<T>(Page<T> page, CompletableFuture<ReadReply> answer) {}

  public TreeListing(InodeReads reads, Visitor<T> visitor, WorkProgress progress) {
    this.reads = reads;
    this.visitor = visitor;
    this.progress = progress;
  }

  public void walk(InodeId top, T known) throws IOException {
    long total = top.equals(InodeId.ROOT) ? reads.count() : 0;
    long names = 0;
    Deque<Asked<T>> asked = new ArrayDeque<>();
    waiting.push(new Page<>(known, top, ByteString.EMPTY));
    while (!waiting.isEmpty() || !asked.isEmpty()) {
      while (!waiting.isEmpty() && asked.size() < PAGES_AT_ONCE) {
        asked.add(ask(waiting.pop()));
      }
      names += take(asked.remove());
      progress.show("listing names", names, total);
    }
  }

  private Asked<T> ask(Page<T> page) throws IOException {
    ListDirectory.Builder list =
        ListDirectory.newBuilder()
            .setInode(page.directory.value())
            .setAfter(page.after)
            .setLimit(NAMES_PER_PAGE);
    return new Asked<>(
        page,
        reads
            .reader()
            .read(reads.groupOf(page.directory), ReadRequest.newBuilder().setListDirectory(list)));
  }

  /** Returns how many names there were. */
  private int take(Asked<T> asked) throws IOException {
    ReadReply reply;
    try {
      reply = InodeReads.await(asked.answer);
    } catch (RefusedException e) {
      if (e.refusal() != Refusal.ENOENT) {
        throw e;
      }
      return 0; // removed meanwhile
    }
    Page<T> page = asked.page;
    if (!reply.getEnd()) {
      waiting.push(
          new Page<>(
              page.known, page.directory, reply.getEntries(reply.getEntriesCount() - 1).getName()));
    }
    List<Inode> files = new ArrayList<>();
    List<Long> elsewhere = new ArrayList<>();
    for (DirectoryEntry entry : reply.getEntriesList()) {
      Dentry dentry = entry.getDentry();
      if (dentry.getType() == FileType.DIRECTORY) {
        waiting.push(
            new Page<>(
                visitor.directory(page.known, entry.getName()),
                new InodeId(dentry.getChild()),
                ByteString.EMPTY));
      } else if (entry.getInode().isEmpty()) {
        elsewhere.add(dentry.getChild());
      } else {
        files.add(Inode.parseFrom(entry.getInode()));
      }
    }
    files.addAll(reads.inodes(elsewhere));
    files.removeIf(file -> file.getNlink() > 1 && !linked.add(file.getId()));
    visitor.files(page.known, files);
    return reply.getEntriesCount();
  }
}
