package io.curvefs.client.inspect;

import com.google.protobuf.ByteString;
import io.curvefs.client.job.InodeBitmap;
import io.curvefs.client.job.JobReservation;
import io.curvefs.client.job.MemoryAllowance;
import io.curvefs.client.meta.bulk.DirectoryPager;
import io.curvefs.client.meta.bulk.PagedTreeWalker;
import io.curvefs.client.meta.bulk.PagedTreeWalker.Cursor;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ListDirectory;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.SumUsage;
import io.curvefs.proto.UsageRecord;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Lists all directories of a tree, several in parallel. Not a snapshot: an entry that is moved
 * concurrently may be seen twice or not at all. Not thread-safe.
 *
 * @param <T> the visitor's handle for a directory
 */
public final class ParallelTreeLister<T> {
  private static final int PAGES_AT_ONCE = 16;
  private static final int NAMES_PER_PAGE = 2048;
  private static final int PAGE_BYTES = 512 << 10;

  private final UncachedInodeReader reads;
  private final TreeVisitor<T> visitor;
  private final TaskProgressListener progress;

  /** The heap that {@link #linked} has added during the current page. */
  private long linkedGrowth;

  /** The hard-linked files seen so far. */
  private final InodeBitmap linked = InodeBitmap.exact(bytes -> linkedGrowth += bytes);

  private final JobReservation reservation;

  /** Receives everything below the top directory. */
  public interface TreeVisitor<T> {
    T directory(T parent, ByteString name);

    /**
     * Receives a directory's inode as of the first page of its listing, also that of the top.
     *
     * @return whether to visit its entries
     */
    default boolean enter(T directory, Inode inode) throws IOException {
      return true;
    }

    /** Whether to visit an entry, and everything below it. */
    default boolean includes(InodeId directory, ByteString name) {
      return true;
    }

    /**
     * Returns how the metaservers may add up files, or null if the visitor needs each one. The
     * other methods do not see such files.
     */
    default @Nullable SumUsage sumRule() {
      return null;
    }

    /** Receives the sum of some files of one owner. */
    default void summed(T parent, UsageRecord sum) throws IOException {}

    /** Receives the entries of a page, just before {@link #files} receives their inodes. */
    default void listed(List<DirectoryEntry> entries) {}

    /**
     * Receives a batch of non-directory inodes. A hard-linked inode is reported only for the first
     * link seen.
     */
    void files(T parent, List<Inode> files) throws IOException;
  }

  private record Directory<T>(T handle, InodeId id) {}

  private record PendingPage<T>(Cursor<Directory<T>> page, CompletableFuture<ReadReply> answer) {}

  public ParallelTreeLister(
      UncachedInodeReader reads,
      TreeVisitor<T> visitor,
      TaskProgressListener progress,
      JobReservation reservation) {
    this.reservation = reservation;
    this.reads = reads;
    this.visitor = visitor;
    this.progress = progress;
  }

  public void walk(InodeId top, T handle) throws IOException {
    long total = top.equals(InodeId.ROOT) ? reads.count() : 0;
    long names = 0;
    Deque<PendingPage<T>> asked = new ArrayDeque<>();
    PagedTreeWalker<Directory<T>> walker =
        new PagedTreeWalker<>(new Directory<>(handle, top), ByteString.EMPTY);
    try (MemoryAllowance pages = reservation.allowance(PAGE_BYTES);
        MemoryAllowance links = reservation.allowance(PAGE_BYTES / 8)) {
      while (walker.hasNext() || !asked.isEmpty()) {
        while (walker.hasNext() && asked.size() < PAGES_AT_ONCE && pages.tryAdd(PAGE_BYTES)) {
          asked.add(requestPage(walker.next()));
        }
        names += processPage(walker, asked.remove());
        pages.remove(PAGE_BYTES);
        links.require(linkedGrowth);
        linkedGrowth = 0;
        progress.show("listing names", names, total);
      }
    }
  }

  private PendingPage<T> requestPage(Cursor<Directory<T>> page) throws IOException {
    return new PendingPage<>(
        page, reads.reader().read(reads.groupOf(page.directory().id), request(page)));
  }

  private ReadRequest.Builder request(Cursor<Directory<T>> page) {
    ListDirectory.Builder list =
        ListDirectory.newBuilder()
            .setInode(page.directory().id.value())
            .setAfter(page.after())
            .setLimit(NAMES_PER_PAGE);
    SumUsage rule = visitor.sumRule();
    return ReadRequest.newBuilder().setListDirectory(rule == null ? list : list.setSum(rule));
  }

  private ReadReply await(PendingPage<T> asked) throws IOException {
    try {
      return reads.await(asked.answer);
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.WRONG_GROUP) {
        throw e;
      }
      return reads.read(asked.page.directory().id, request(asked.page));
    }
  }

  /** Processes a response, and returns its number of entries. */
  private long processPage(PagedTreeWalker<Directory<T>> walker, PendingPage<T> asked)
      throws IOException {
    ReadReply reply;
    try {
      reply = await(asked);
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ENOENT) {
        throw e;
      }
      return 0; // removed concurrently
    }
    T handle = asked.page.directory().handle;
    if (asked.page.after().isEmpty() && !visitor.enter(handle, reply.getInodes(0))) {
      return 0;
    }
    List<Directory<T>> subdirectories = new ArrayList<>();
    List<Inode> files = new ArrayList<>();
    List<Long> elsewhere = new ArrayList<>();
    List<DirectoryEntry> entries =
        reply.getEntriesList().stream()
            .filter(entry -> visitor.includes(asked.page.directory().id, entry.getName()))
            .toList();
    for (DirectoryEntry entry : entries) {
      Dentry dentry = entry.getDentry();
      if (dentry.getType() == FileType.DIRECTORY) {
        subdirectories.add(
            new Directory<>(
                visitor.directory(handle, entry.getName()), new InodeId(dentry.getChild())));
      } else if (entry.getInode().isEmpty()) {
        elsewhere.add(dentry.getChild());
      } else {
        files.add(Inode.parseFrom(entry.getInode()));
      }
    }
    Collections.reverse(subdirectories); // the order decides where a hard-linked file counts
    walker.listed(asked.page, DirectoryPager.resumeAfter(reply), subdirectories);
    files.addAll(reads.inodes(elsewhere));
    files.removeIf(file -> file.getNlink() > 1 && !linked.add(file.getId()));
    visitor.listed(entries);
    visitor.files(handle, files);
    long names = reply.getEntriesCount();
    for (UsageRecord sum : reply.getUsageList()) {
      visitor.summed(handle, sum);
      names += sum.getFiles();
    }
    return names;
  }
}
