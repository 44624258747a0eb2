package io.curvefs.client.meta.bulk;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.DirectoryPage;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.ReadReply;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.NoSuchElementException;
import org.jspecify.annotations.Nullable;

/**
 * Iterates over the pages of one directory, in the order of their names. Each page starts after the
 * last name of the previous one, and is requested only when the caller asks for it. Not
 * thread-safe.
 */
public final class DirectoryPager {
  /** The page with which a source ends a directory, for example one that was removed. */
  public static final ReadReply END = ReadReply.newBuilder().setEnd(true).build();

  private final PageSource source;

  /** Null after the last page. */
  private @Nullable ByteString after;

  /** Requests pages, and decides which failures only end the directory. */
  @FunctionalInterface
  public interface PageSource {
    /** Returns the entries after a name; the empty name means the first page. */
    ReadReply list(ByteString after) throws ErrorCodeException;
  }

  public DirectoryPager(PageSource source) {
    this(ByteString.EMPTY, source);
  }

  /** Starts after a name. */
  public DirectoryPager(ByteString after, PageSource source) {
    this.after = after;
    this.source = source;
  }

  /** Like the constructor, but a directory that does not exist has no more entries. */
  public static DirectoryPager endingIfRemoved(PageSource source) {
    return new DirectoryPager(
        after -> {
          try {
            return source.list(after);
          } catch (ErrorCodeException e) {
            if (e.errorCode() != ErrorCode.ENOENT) {
              throw e;
            }
            return END;
          }
        });
  }

  /** Returns the name after which the page that follows a page starts, or null if there is none. */
  public static @Nullable ByteString resumeAfter(ReadReply page) {
    return new DirectoryPage(page.getEntriesList(), page.getEnd()).resumeAfter();
  }

  /** Sends no request. Even an empty directory has a page. */
  public boolean hasNext() {
    return after != null;
  }

  /** Returns the name after which the next page starts. */
  public ByteString position() {
    if (after == null) {
      throw new NoSuchElementException("the directory has no more pages");
    }
    return after;
  }

  public ReadReply next() throws ErrorCodeException {
    ReadReply page = source.list(position());
    after = resumeAfter(page);
    return page;
  }

  /** Returns the entries of the remaining pages. Use only the result afterwards. */
  public Entries entries() {
    return new Entries();
  }

  /** Yields one entry at a time, and holds at most one page. */
  public final class Entries {
    private final Deque<DirectoryEntry> fetched = new ArrayDeque<>();

    private Entries() {}

    /** Returns the next entry, or null at the end. */
    public @Nullable DirectoryEntry peek() throws ErrorCodeException {
      if (fetched.isEmpty() && hasNext()) {
        fetched.addAll(next().getEntriesList());
      }
      return fetched.peek();
    }

    /** Like {@link #peek}, and advances. */
    public @Nullable DirectoryEntry poll() throws ErrorCodeException {
      return peek() == null ? null : fetched.remove();
    }
  }
}
