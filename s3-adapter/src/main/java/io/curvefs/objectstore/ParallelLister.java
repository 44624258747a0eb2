package io.curvefs.objectstore;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.objectstore.PrefixListing.Page;
import io.curvefs.objectstore.PrefixListing.Position;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * Lists a prefix with several requests in flight, whether its keys form directories or not.
 *
 * <p>One cursor starts at the beginning. An idle thread guesses a key ahead of a cursor and probes
 * for the object after it; if no cursor has listed that object, a new cursor starts there. A cursor
 * ends only at the end of the listing, or at the very key with which another cursor began a page.
 * Completeness therefore depends neither on the guesses nor on how the store orders its keys. An
 * object is reported twice only if the store does not sort by key, or objects change meanwhile.
 *
 * <p>Keeps two keys per page in memory. Single use.
 */
public final class ParallelLister {
  /** Receives pages in any order, from several threads. It may block. */
  @FunctionalInterface
  public interface PageConsumer {
    void accept(List<SourceObject> page) throws IOException;
  }

  /** A sequential listing. All its fields are guarded by the lister. */
  private static final class Cursor {
    String last = "";

    /** Other threads take care of the keys after this one. Null if there is no such key. */
    @Nullable String ceiling;

    /** See {@link KeyRangeSplitter#learn}. */
    int sharedLength = -1;
  }

  /** A page that a cursor has listed, without its first key. */
  private record ListedRange(Cursor cursor, String last) {}

  /** The work of one thread: a new cursor, and the key after which it starts. */
  private record Start(Cursor cursor, String after) {}

  /** These bound the requests that bad guesses cost. */
  private static final int PROBES_PER_THREAD = 16;

  private static final int OBJECTS_PER_PROBE = 500;

  private final PrefixListing listing;
  private final int prefixLength;
  private final int threads;

  @GuardedBy("this")
  private final KeyRangeSplitter splitter = new KeyRangeSplitter();

  /** By first key. */
  @GuardedBy("this")
  private final TreeMap<String, ListedRange> listed = new TreeMap<>();

  /** The cursors that are probing or listing, the least recently split first. */
  @GuardedBy("this")
  private final Deque<Cursor> active = new ArrayDeque<>();

  @GuardedBy("this")
  private long objectsListed;

  @GuardedBy("this")
  private long probes;

  @GuardedBy("this")
  private boolean hasReachedEnd;

  @GuardedBy("this")
  private @Nullable Throwable failure;

  private volatile boolean rejectsProbes;

  /**
   * Creates the lister.
   *
   * @param prefix that of the listing
   * @param threads the maximum number of requests in flight
   */
  public ParallelLister(PrefixListing listing, String prefix, int threads) {
    this.listing = listing;
    this.prefixLength = prefix.length();
    this.threads = threads;
  }

  /** Returns when the consumer has accepted all objects, or throws the first failure. */
  public void run(PageConsumer consumer) throws IOException {
    Start first = new Start(new Cursor(), "");
    synchronized (this) {
      active.add(first.cursor);
    }
    List<Thread> workers = new ArrayList<>();
    for (int i = 0; i < threads; i++) {
      Start start = i == 0 ? first : null;
      Thread worker = new Thread(() -> work(start, consumer), "lister");
      worker.setDaemon(true);
      worker.start();
      workers.add(worker);
    }
    try {
      for (Thread worker : workers) {
        worker.join();
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      fail(ObjectStoreException.interrupted("listing", e));
    }
    requireComplete();
  }

  private synchronized void requireComplete() throws IOException {
    if (failure instanceof IOException known) {
      throw known;
    }
    if (failure != null) {
      throw new IllegalStateException("the listing failed unexpectedly", failure);
    }
    if (!hasReachedEnd) {
      throw repeating();
    }
  }

  private static ObjectStoreException repeating() {
    return new ObjectStoreException(
        ObjectStoreException.Kind.REJECTED,
        "the listing does not advance: the store reports more results but repeats earlier ones");
  }

  private void work(@Nullable Start first, PageConsumer consumer) {
    try {
      for (Start start = first != null ? first : split(); start != null; start = split()) {
        if (start.after.isEmpty()) {
          follow(start.cursor, List.of(), Position.after(""), consumer);
        } else {
          probe(start, consumer);
        }
        end(start.cursor);
      }
    } catch (IOException | InterruptedException | RuntimeException | Error e) {
      fail(e);
    }
  }

  /** Waits until part of a cursor's range can be taken over. Returns null if none is left. */
  private synchronized @Nullable Start split() throws InterruptedException {
    while (failure == null && !active.isEmpty()) {
      long probesMax = (long) PROBES_PER_THREAD * threads + objectsListed / OBJECTS_PER_PROBE;
      for (int i = rejectsProbes || probes >= probesMax ? 0 : active.size(); i > 0; i--) {
        Cursor cursor = active.remove();
        active.add(cursor);
        String guess =
            splitter.between(cursor.last, cursor.ceiling, prefixLength, cursor.sharedLength);
        if (guess != null) {
          Cursor upper = new Cursor();
          upper.ceiling = cursor.ceiling;
          cursor.ceiling = guess;
          active.add(upper);
          probes++;
          return new Start(upper, guess);
        }
      }
      wait();
    }
    return null;
  }

  private void probe(Start start, PageConsumer consumer) throws IOException {
    Page page;
    try {
      page = listing.list(Position.after(start.after), 1);
    } catch (ObjectStoreException e) {
      if (e.kind() != ObjectStoreException.Kind.REJECTED) {
        throw e;
      }
      rejectsProbes = true; // the first cursor lists everything, or fails too
      return;
    }
    List<SourceObject> found = claimProbed(start.cursor, page);
    if (!found.isEmpty()) {
      follow(
          start.cursor, found, found.size() < page.objects().size() ? null : page.next(), consumer);
    }
  }

  /**
   * Lists until the cursor meets another one.
   *
   * @param claimed objects to report together with the first page
   */
  private void follow(
      Cursor cursor, List<SourceObject> claimed, @Nullable Position from, PageConsumer consumer)
      throws IOException {
    List<SourceObject> objects = new ArrayList<>(claimed);
    Position position = from;
    do {
      if (position != null) {
        Page page = listing.list(position, PrefixListing.PAGE_OBJECTS_MAX);
        if (position.equals(page.next())) {
          throw repeating();
        }
        List<SourceObject> fresh = claim(cursor, page);
        objects.addAll(fresh);
        position = fresh.size() < page.objects().size() ? null : page.next();
      }
      if (!objects.isEmpty()) {
        consumer.accept(objects);
        objects = new ArrayList<>();
      }
    } while (position != null && !hasFailed());
  }

  /** Like {@link #claim}, for a page that may start within what another cursor has listed. */
  private synchronized List<SourceObject> claimProbed(Cursor cursor, Page page) throws IOException {
    if (page.objects().isEmpty()) {
      return List.of();
    }
    String key = page.objects().get(0).key();
    Map.Entry<String, ListedRange> before = listed.floorEntry(key);
    return before != null && before.getValue().last.compareTo(key) >= 0
        ? List.of()
        : claim(cursor, page);
  }

  /** Returns the objects of a page up to the first that another cursor has listed. */
  private synchronized List<SourceObject> claim(Cursor cursor, Page page) throws IOException {
    List<SourceObject> objects = page.objects();
    int count = 0;
    for (; count < objects.size(); count++) {
      ListedRange other = listed.get(objects.get(count).key());
      if (other != null && other.cursor != cursor) {
        break;
      }
    }
    hasReachedEnd |= count == objects.size() && page.next() == null;
    objectsListed += count;
    if (count > 0) {
      String first = objects.get(0).key();
      cursor.last = objects.get(count - 1).key();
      ListedRange range = new ListedRange(cursor, cursor.last);
      if (range.equals(listed.put(first, range)) && page.next() != null) {
        throw repeating();
      }
      if (cursor.ceiling != null && cursor.last.compareTo(cursor.ceiling) >= 0) {
        cursor.ceiling = listed.higherKey(cursor.last); // no other cursor took over there
      }
      cursor.sharedLength = count > 2 && count == objects.size() ? splitter.learn(objects) : -1;
      notifyAll();
    }
    return objects.subList(0, count);
  }

  private synchronized void end(Cursor cursor) {
    active.remove(cursor);
    notifyAll();
  }

  private synchronized void fail(Throwable cause) {
    if (failure == null) {
      failure = cause;
    }
    notifyAll();
  }

  private synchronized boolean hasFailed() {
    return failure != null;
  }
}
