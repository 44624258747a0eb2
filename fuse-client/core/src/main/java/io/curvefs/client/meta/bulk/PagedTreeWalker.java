package io.curvefs.client.meta.bulk;

import com.google.protobuf.ByteString;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Walks a directory tree depth first, page by page and without recursion. The caller takes a cursor
 * with {@link #next}, lists that page and reports it with {@link #listed}; an unreported page ends
 * its directory. A page's subdirectories come before the next page, so only one page per level is
 * in memory. Several cursors may be outstanding. Not thread-safe.
 *
 * @param <D> the caller's description of a directory
 */
public final class PagedTreeWalker<D> {
  private final Deque<Cursor<D>> waiting = new ArrayDeque<>();

  /** The page of a directory that starts after a name; the empty name means the first page. */
  public record Cursor<D>(D directory, ByteString after) {}

  public PagedTreeWalker(D top, ByteString after) {
    waiting.push(new Cursor<>(top, after));
  }

  public boolean hasNext() {
    return !waiting.isEmpty();
  }

  public Cursor<D> next() {
    return waiting.pop();
  }

  /** Returns up to this many of the cursors that are known to come next. */
  public List<Cursor<D>> upcoming(int countMax) {
    return waiting.stream().limit(countMax).toList();
  }

  /**
   * @param resumeAfter the page's last name, or null if the directory has no more pages
   * @param subdirectories are walked next, in this order
   */
  public void listed(Cursor<D> page, @Nullable ByteString resumeAfter, List<D> subdirectories) {
    if (resumeAfter != null) {
      waiting.push(new Cursor<>(page.directory, resumeAfter));
    }
    for (int i = subdirectories.size() - 1; i >= 0; i--) {
      waiting.push(new Cursor<>(subdirectories.get(i), ByteString.EMPTY));
    }
  }
}
