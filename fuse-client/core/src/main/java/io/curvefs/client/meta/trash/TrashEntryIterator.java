package io.curvefs.client.meta.trash;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.session.RpcFutures;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ReadReply;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Iterates over the trashed entries of one directory in byte order of their names. Merges the
 * listings of all Raft groups, keeping one page of each in memory. Not thread-safe.
 */
public final class TrashEntryIterator {
  private static final Comparator<ByteString> ORDER =
      ByteString.unsignedLexicographicalComparator();

  private final MetaClient meta;
  private final PageSource source;
  private final List<GroupCursor> groups = new ArrayList<>();

  /** Fetches a group's page after a position. An empty position selects the first page. */
  @FunctionalInterface
  interface PageSource {
    CompletableFuture<ReadReply> fetch(RaftGroupId group, ByteString after);
  }

  /** A cursor over the listing of one Raft group. */
  private final class GroupCursor {
    private final RaftGroupId group;
    private final Deque<Inode> buffered = new ArrayDeque<>();

    /** The position before the page in {@link #next}. */
    private ByteString after;

    private @Nullable CompletableFuture<ReadReply> next;

    GroupCursor(RaftGroupId group, ByteString after) {
      this.group = group;
      this.after = after;
      this.next = source.fetch(group, after);
    }

    @Nullable Inode first() throws ErrorCodeException {
      while (buffered.isEmpty() && next != null) {
        ReadReply page = RpcFutures.await(meta.scheduler(), next);
        buffered.addAll(page.getInodesList());
        after = page.getTrashAfter();
        next = after.isEmpty() ? null : source.fetch(group, after);
      }
      return buffered.peek();
    }
  }

  /** Requests the first page of each group. */
  TrashEntryIterator(MetaClient meta, PageSource source) {
    this.meta = meta;
    this.source = source;
    meta.groups().forEach(group -> groups.add(new GroupCursor(group, ByteString.EMPTY)));
  }

  /**
   * Returns all inodes that had the next name, most recently removed first. Empty if there are no
   * more names.
   */
  public List<Inode> next() throws ErrorCodeException {
    ByteString least = null;
    for (int i = 0; i < groups.size(); i++) {
      Inode first = first(i);
      if (first != null && (least == null || ORDER.compare(nameOf(first), least) < 0)) {
        least = nameOf(first);
      }
    }
    List<Inode> same = new ArrayList<>();
    for (int i = 0; i < groups.size(); i++) {
      Inode first = first(i);
      while (first != null && nameOf(first).equals(least)) {
        same.add(groups.get(i).buffered.remove());
        first = first(i);
      }
    }
    same.sort(Comparator.comparingLong((Inode inode) -> inode.getTrashed().getTime()).reversed());
    return same;
  }

  /** Returns the next inode of a cursor. The cursors of a split group's successors replace it. */
  private @Nullable Inode first(int index) throws ErrorCodeException {
    while (true) {
      GroupCursor cursor = groups.get(index);
      try {
        return cursor.first();
      } catch (ErrorCodeException e) {
        List<RaftGroupId> successors = meta.routingSource().successorsAfter(e, cursor.group);
        groups.remove(index);
        successors.forEach(group -> groups.add(index, new GroupCursor(group, cursor.after)));
      }
    }
  }

  private static ByteString nameOf(Inode inode) {
    return inode.getTrashed().getName();
  }
}
