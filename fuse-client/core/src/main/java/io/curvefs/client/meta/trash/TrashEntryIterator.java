package io.curvefs.client.meta.trash;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.session.RpcFutures;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ReadReply;
import io.curvefs.runtime.time.Scheduler;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Iterates over the trashed entries of one directory in byte order of their names. Merges the
 * listings of all Raft groups, keeping one page of each in memory. Not thread-safe.
 */
public final class TrashEntryIterator {
  private static final Comparator<ByteString> ORDER =
      ByteString.unsignedLexicographicalComparator();

  private final List<GroupCursor> groups;

  /** A cursor over the listing of one Raft group. */
  static final class GroupCursor {
    private final Scheduler scheduler;
    private final Function<ByteString, CompletableFuture<ReadReply>> source;
    private final Deque<Inode> buffered = new ArrayDeque<>();
    private @Nullable CompletableFuture<ReadReply> next;

    /**
     * Requests the first page.
     *
     * @param source fetches the page after a position; an empty position selects the first page
     */
    GroupCursor(Scheduler scheduler, Function<ByteString, CompletableFuture<ReadReply>> source) {
      this.scheduler = scheduler;
      this.source = source;
      this.next = source.apply(ByteString.EMPTY);
    }

    @Nullable Inode first() throws ErrorCodeException {
      while (buffered.isEmpty() && next != null) {
        ReadReply page = RpcFutures.await(scheduler, next);
        buffered.addAll(page.getInodesList());
        next = page.getTrashAfter().isEmpty() ? null : source.apply(page.getTrashAfter());
      }
      return buffered.peek();
    }
  }

  TrashEntryIterator(List<GroupCursor> groups) {
    this.groups = groups;
  }

  /**
   * Returns all inodes that had the next name, most recently removed first. Empty if there are no
   * more names.
   */
  public List<Inode> next() throws ErrorCodeException {
    ByteString least = null;
    for (GroupCursor group : groups) {
      Inode first = group.first();
      if (first != null && (least == null || ORDER.compare(nameOf(first), least) < 0)) {
        least = nameOf(first);
      }
    }
    List<Inode> same = new ArrayList<>();
    for (GroupCursor group : groups) {
      Inode first = group.first();
      while (first != null && nameOf(first).equals(least)) {
        same.add(group.buffered.remove());
        first = group.first();
      }
    }
    same.sort(Comparator.comparingLong((Inode inode) -> inode.getTrashed().getTime()).reversed());
    return same;
  }

  private static ByteString nameOf(Inode inode) {
    return inode.getTrashed().getName();
  }
}
