package io.curvefs.client.warmup;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.BlockId;
import io.curvefs.cache.CacheTier;
import io.curvefs.cache.LastingTiers;
import io.curvefs.id.InodeId;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Runs ahead of somebody who reads files in a known order: what is warmed and not read yet, with
 * what was read and not evicted yet, is at most a window of bytes. Room is made by evicting what
 * was read, since its next turn comes last of all. How far the reader is, opens and closes tell. It
 * may have many workers, each of which reads a batch of files that follow each other, as a PyTorch
 * DataLoader's do; one open far ahead may be anybody's. Thread-safe.
 */
final class OrderedWindow {
  /**
   * So many opens one after the other show where each worker is: what comes before all of them is
   * not read any more.
   */
  static final int WORKERS_OPENS = 1024;

  /** The same of so many that are all ahead of the window: its readers are faster. */
  static final int FASTER_OPENS = 16;

  /** How near each other a lost reader's files are. */
  private static final int NEAR_FILES = 64;

  /** Files ahead of the window that a reader is recognised at when it is faster. */
  private static final int UPCOMING_MAX = 50_000;

  /** So many files near each other are opened by the reader, not by somebody else. */
  private static final int READER_FILES = 4;

  private static final int OPENED_MAX = 10_000;

  private static final int PAGE_BYTES = 1 << 20;

  /** Files in the window, read ones too, whatever their size. */
  static final int FILES_MAX = 100_000;

  private static final long LOOK_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

  /** Who has opened nothing that is known for so long may be elsewhere in the order. */
  private static final long LOST_NANOS = TimeUnit.SECONDS.toNanos(10);

  /** Whoever has not read for so long does not come back: others need the room. */
  static final Duration READER_MAX = Duration.ofHours(3);

  private final int job;
  private final long bytesMax;
  private final LastingTiers tiers;
  private final CacheTier tier;
  private final Path manifest;
  private final Stop stop;
  private final LongSupplier nanoTime;

  /** Files that are warmed or being warmed, by their place in the order. */
  @GuardedBy("this")
  private final Map<Long, Ahead> ahead = new LinkedHashMap<>();

  @GuardedBy("this")
  private final Map<InodeId, TreeSet<Long>> places = new HashMap<>();

  /** Files that were read and of which no block is on its way any more: they make room. */
  @GuardedBy("this")
  private final Deque<Ahead> read = new ArrayDeque<>();

  /** Files in the window: ahead, read, or in between. */
  @GuardedBy("this")
  private int files;

  /** First place of files that are not in the window yet. */
  @GuardedBy("this")
  private final Map<InodeId, Long> upcoming = new HashMap<>();

  @GuardedBy("this")
  private long bytes;

  @GuardedBy("this")
  private long admitted;

  @GuardedBy("this")
  private long looked;

  /** Offset in the manifest; -1: its end is reached. */
  @GuardedBy("this")
  private long lookAt;

  /** Places that were opened before they were in the window. */
  @GuardedBy("this")
  private final TreeSet<Long> opened = new TreeSet<>();

  /** The last places that were opened, in a ring. */
  @GuardedBy("this")
  private final long[] lastOpened = new long[WORKERS_OPENS];

  @GuardedBy("this")
  private long opens;

  /** Of the last opens, those that were ahead of the window without one within it. */
  @GuardedBy("this")
  private int opensAhead;

  /** What is before this place is not read any more. */
  @GuardedBy("this")
  private long passedTo;

  /** Files that were opened lately and are not among those that are known. */
  @GuardedBy("this")
  private final Set<InodeId> strangers = new LinkedHashSet<>();

  /** When a file that is known was last opened or closed. */
  @GuardedBy("this")
  private long readAt;

  /** When the whole order was last looked through. */
  @GuardedBy("this")
  private long soughtAt;

  private volatile boolean abandoned;

  /** A file in the window; its fields are guarded by the window. */
  static final class Ahead {
    private final InodeId inode;
    private final long length;
    private final List<BlockId> blocks = new ArrayList<>();

    /** No block of it is on its way: it can be evicted without one that comes later. */
    private boolean settled;

    private boolean passed;

    private Ahead(InodeId inode, long length) {
      this.inode = inode;
      this.length = length;
    }
  }

  /**
   * @param job whose holds end when a file was read
   * @param manifest the files in their order, as an {@link EntryFile}
   */
  OrderedWindow(
      int job,
      long bytesMax,
      LastingTiers tiers,
      CacheTier tier,
      Path manifest,
      Stop stop,
      LongSupplier nanoTime) {
    this.job = job;
    this.bytesMax = bytesMax;
    this.tiers = tiers;
    this.tier = tier;
    this.manifest = manifest;
    this.stop = stop;
    this.nanoTime = nanoTime;
    this.readAt = nanoTime.getAsLong();
    this.soughtAt = readAt;
  }

  /**
   * Waits until the next file of the order has room, and makes room. A file that is longer than the
   * window comes alone.
   *
   * @return to be told of with {@link #named} and {@link #settled}; null: its reader was faster
   */
  @Nullable Ahead admit(Parts.Target target) throws InterruptedException {
    long place;
    synchronized (this) {
      place = admitted++;
    }
    lookAhead();
    synchronized (this) {
      if (place == upcoming.getOrDefault(target.inode(), -1L)) {
        upcoming.remove(target.inode());
      }
    }
    while (true) {
      Ahead evict;
      Set<InodeId> sought = Set.of();
      synchronized (this) {
        if (place < passedTo || opened.remove(place)) {
          return null;
        }
        boolean fits = bytes + target.length() <= bytesMax && files < FILES_MAX;
        if (fits || files == 0) {
          Ahead next = new Ahead(target.inode(), target.length());
          ahead.put(place, next);
          places.computeIfAbsent(target.inode(), inode -> new TreeSet<>()).add(place);
          bytes += next.length;
          files++;
          return next;
        }
        evict = read.poll();
        if (evict == null) {
          endWhenAbandoned();
          stop.check();
          if (opensAhead >= READER_FILES && nanoTime.getAsLong() - readAt >= LOST_NANOS) {
            passBefore(firstOfLast(Math.min(opensAhead, FASTER_OPENS))); // it has read all it wants
          }
          TimeUnit.NANOSECONDS.timedWait(this, LOOK_NANOS);
          sought = strangersToSeek();
        }
      }
      if (evict != null) {
        evict(evict);
      } else if (!sought.isEmpty()) {
        seek(sought);
      }
    }
  }

  @GuardedBy("this")
  private void endWhenAbandoned() {
    if (nanoTime.getAsLong() - readAt > READER_MAX.toNanos()) {
      abandoned = true;
      stop.ask();
    }
  }

  /** Whether the job was ended for want of a reader. */
  boolean isAbandoned() {
    return abandoned;
  }

  /** Files by which to find a reader that seems to be lost; none: it is not, or was just sought. */
  @GuardedBy("this")
  private Set<InodeId> strangersToSeek() {
    long now = nanoTime.getAsLong();
    if (strangers.size() < READER_FILES || now - Math.max(readAt, soughtAt) < LOST_NANOS) {
      return Set.of();
    }
    soughtAt = now;
    Set<InodeId> sought = Set.copyOf(strangers);
    strangers.clear();
    return sought;
  }

  /** Looks for files in the whole order. The reader is where some of them are close together. */
  private void seek(Set<InodeId> sought) {
    List<Long> found = new ArrayList<>();
    long place = 0;
    long at = 0;
    try {
      do {
        EntryFile.Page page = EntryFile.page(manifest, at, PAGE_BYTES);
        for (Entry entry : page.entries()) {
          if (entry.kind() == Entry.Kind.FILE) {
            if (sought.contains(new InodeId(entry.inode()))) {
              found.add(place);
            }
            place++;
          }
        }
        at = page.next();
      } while (at != 0);
    } catch (IOException e) {
      return; // it may be found within the window
    }
    synchronized (this) {
      int together = 0;
      for (int i = 0; i < found.size(); i++) {
        boolean isNear = i > 0 && found.get(i) - found.get(i - 1) <= NEAR_FILES;
        together = isNear ? together + 1 : 1;
        boolean isLast = i == found.size() - 1 || found.get(i + 1) - found.get(i) > NEAR_FILES;
        if (isLast && together >= READER_FILES && found.get(i) >= admitted) {
          passBefore(found.get(i) + 1);
          readAt = nanoTime.getAsLong();
          return;
        }
      }
    }
  }

  /** Learns the places of files to come. Opens wait for the lock: the disk is read without it. */
  private void lookAhead() {
    long from;
    synchronized (this) {
      if (lookAt < 0 || upcoming.size() >= UPCOMING_MAX / 2) {
        return;
      }
      from = lookAt;
    }
    EntryFile.Page page;
    try {
      page = EntryFile.page(manifest, from, PAGE_BYTES);
    } catch (IOException e) {
      page = new EntryFile.Page(List.of(), 0); // a faster reader is recognised within the window
    }
    learn(from, page);
  }

  private synchronized void learn(long from, EntryFile.Page page) {
    if (lookAt != from) {
      return; // another thread was faster
    }
    for (Entry entry : page.entries()) {
      if (entry.kind() == Entry.Kind.FILE) {
        if (looked >= admitted) {
          upcoming.putIfAbsent(new InodeId(entry.inode()), looked);
        }
        looked++;
      }
    }
    lookAt = page.next() == 0 ? -1 : page.next();
  }

  /** Blocks of a file, before they are moved. */
  synchronized void named(Ahead file, List<BlockId> blocks) {
    file.blocks.addAll(blocks);
  }

  /** No block of the file is on its way, and none will be. */
  synchronized void settled(Ahead file) {
    file.settled = true;
    if (file.passed) {
      read.add(file);
      notifyAll();
    }
  }

  /** Somebody reads a file from now on. */
  synchronized void opened(InodeId inode) {
    TreeSet<Long> of = places.get(inode);
    Long place = of == null ? upcoming.get(inode) : of.first();
    if (place == null) {
      strangers.add(inode);
      if (strangers.size() > NEAR_FILES) {
        strangers.remove(strangers.iterator().next());
      }
      return;
    }
    readAt = nanoTime.getAsLong();
    lastOpened[(int) (opens++ % WORKERS_OPENS)] = place;
    if (of != null) {
      opensAhead = 0;
    } else {
      opensAhead++;
      opened.add(place);
      if (opened.size() > OPENED_MAX) {
        opened.pollFirst();
      }
    }
    if (opensAhead >= FASTER_OPENS) {
      passBefore(firstOfLast(FASTER_OPENS));
    } else if (opens >= WORKERS_OPENS && opens % FASTER_OPENS == 0) {
      passBefore(firstOfLast(WORKERS_OPENS));
    }
    notifyAll();
  }

  /** The first place in the order among the last opens. */
  @GuardedBy("this")
  private long firstOfLast(int count) {
    long first = Long.MAX_VALUE;
    for (long i = opens - count; i < opens; i++) {
      first = Math.min(first, lastOpened[(int) (i % WORKERS_OPENS)]);
    }
    return first;
  }

  /** Nobody reads the file any more. */
  synchronized void closed(InodeId inode) {
    TreeSet<Long> of = places.get(inode);
    if (of != null) {
      readAt = nanoTime.getAsLong();
      pass(of.first());
    }
    notifyAll();
  }

  @GuardedBy("this")
  private void passBefore(long place) {
    passedTo = Math.max(passedTo, place);
    ahead.keySet().stream().takeWhile(next -> next < place).toList().forEach(this::pass);
  }

  @GuardedBy("this")
  private void pass(long place) {
    Ahead file = ahead.remove(place);
    if (file != null) {
      TreeSet<Long> of = places.get(file.inode);
      if (of != null) {
        of.remove(place);
        if (of.isEmpty()) {
          places.remove(file.inode);
        }
      }
      file.passed = true;
      if (file.settled) {
        read.add(file);
      }
    }
  }

  private void evict(Ahead file) {
    Set<BlockId> needed = Set.of();
    synchronized (this) {
      TreeSet<Long> of = places.get(file.inode);
      @Nullable Ahead again = of == null ? null : ahead.get(of.first());
      if (again != null) { // its next turn is in the window already
        needed = Set.copyOf(again.blocks);
      }
    }
    for (BlockId block : file.blocks) {
      try {
        if (!needed.contains(block)) {
          tiers.giveUp(block, tier, job);
        }
      } catch (IOException e) {
        break; // the tier gives it up by itself when it needs the room
      }
    }
    synchronized (this) {
      bytes -= file.length;
      files--;
    }
  }

  /** Files in the window: ahead of the reader, or read and not evicted yet. */
  synchronized int files() {
    return files;
  }

  /** What the window waits for, for people. */
  synchronized String describe() {
    return ahead.size() + " files ahead of the reader, " + admitted + " admitted";
  }
}
