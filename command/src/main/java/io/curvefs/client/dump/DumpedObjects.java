package io.curvefs.client.dump;

import io.curvefs.objectstore.BlockKey;
import io.curvefs.objectstore.ListPage;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.proto.Extent;
import io.curvefs.slice.BlockSet;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.Arrays;
import java.util.BitSet;
import java.util.HashSet;
import java.util.Objects;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.function.LongConsumer;
import java.util.stream.IntStream;
import java.util.stream.LongStream;

/**
 * The objects that the files of a dump need: which are shared, which the bucket lacks, and the
 * latest ids among them. It keeps 8 bytes for each. For one thread.
 */
public final class DumpedObjects {
  private static final int KEYS_PER_PAGE = 1000;
  private static final int LISTINGS_AT_ONCE = 8;

  /** That {@link ObjectKeys} scatters blocks over; each is listed by itself. */
  private static final int PREFIXES = 256;

  /** See {@link io.curvefs.id.SliceId}. */
  private static final long BY_LEADER = 1L << 62;

  private static final int LOG_INDEX_BITS = 18;
  private static final int SECONDS_MASK = (1 << 30) - 1;

  /** A fingerprint of each; sorted. */
  private final long[] needed;

  /** Slices of more than one file; sorted. */
  private final long[] shared;

  private final BitSet found = new BitSet();
  private long foundCount;
  private int sessionMax;
  private int leaderSecondsMax;

  private DumpedObjects(long[] needed, long[] shared, int sessionMax) {
    this.needed = needed;
    this.shared = shared;
    this.sessionMax = sessionMax;
  }

  /** Takes the entries of a dump in their order. */
  static final class Gatherer {
    private final LongStream.Builder blocks = LongStream.builder();

    /** Once for each chunk that has it. */
    private final LongStream.Builder slices = LongStream.builder();

    private final Set<Long> slicesOfChunk = new HashSet<>();
    private int chunk;

    void add(DumpEntry entry) {
      if (entry instanceof DumpEntry.Node) {
        slicesOfChunk.clear();
      } else if (entry instanceof DumpEntry.Extents extents) {
        for (DumpEntry.Piece piece : extents.pieces()) {
          if (piece.chunk() != chunk) {
            chunk = piece.chunk();
            slicesOfChunk.clear();
          }
          if (slicesOfChunk.add(piece.extent().getSlice())) {
            slices.add(piece.extent().getSlice());
          }
          forEachBlock(piece.extent(), blocks);
        }
      }
    }

    DumpedObjects end(int nextSession) {
      long[] all = sorted(slices);
      long[] twice =
          IntStream.range(1, all.length)
              .filter(i -> all[i] == all[i - 1])
              .mapToLong(i -> all[i])
              .toArray();
      DumpedObjects objects = new DumpedObjects(distinct(sorted(blocks)), twice, nextSession - 1);
      Arrays.stream(all).forEach(objects::noteId);
      return objects;
    }

    private static long[] sorted(LongStream.Builder values) {
      long[] all = values.build().toArray();
      Arrays.sort(all);
      return all;
    }

    private static long[] distinct(long[] sorted) {
      int count = 0;
      for (long value : sorted) {
        if (count == 0 || sorted[count - 1] != value) {
          sorted[count++] = value;
        }
      }
      return count == sorted.length ? sorted : Arrays.copyOf(sorted, count);
    }
  }

  private static void forEachBlock(Extent extent, LongConsumer fingerprints) {
    BlockSet blocks = new BlockSet();
    blocks.add(extent);
    blocks.forEach(
        (slice, index, length) -> fingerprints.accept(fingerprint(slice, index, length)));
  }

  /** Two objects have the same by a chance of 2^-64; then one that is missing goes unnoticed. */
  private static long fingerprint(long slice, int index, int length) {
    long mixed = (slice ^ (slice >>> 30)) * 0xBF58_476D_1CE4_E5B9L; // the last step of SplitMix64
    mixed = (mixed ^ (mixed >>> 27)) * 0x94D0_49BB_1331_11EBL;
    return (mixed ^ (mixed >>> 31)) + ((long) index << Integer.SIZE) + length;
  }

  private void noteId(long slice) {
    if ((slice & BY_LEADER) == 0) {
      sessionMax = Math.max(sessionMax, (int) (slice >>> Integer.SIZE));
    } else {
      leaderSecondsMax =
          Math.max(leaderSecondsMax, (int) (slice >>> LOG_INDEX_BITS) & SECONDS_MASK);
    }
  }

  /**
   * Lists all objects of the file system. The ids of those that no file needs count too.
   *
   * @param progress hears how many needed ones are found
   */
  public void findIn(ObjectStore store, String uuid, LongConsumer progress) throws IOException {
    ExecutorService threads = Executors.newFixedThreadPool(LISTINGS_AT_ONCE);
    try {
      Queue<Listing> listings = new ArrayDeque<>();
      int begun = 0;
      while (begun < PREFIXES || !listings.isEmpty()) {
        while (begun < PREFIXES && listings.size() < LISTINGS_AT_ONCE) {
          String prefix = ObjectKeys.data(uuid) + "%02x/".formatted(begun++);
          listings.add(
              new Listing(prefix, threads.submit(() -> store.list(prefix, null, KEYS_PER_PAGE))));
        }
        Listing listing = listings.remove();
        ListPage page = listing.await();
        if (page.more()) {
          listings.add(
              new Listing(
                  listing.prefix,
                  threads.submit(() -> store.list(listing.prefix, page.next(), KEYS_PER_PAGE))));
        }
        page.objects().forEach(this::note);
        progress.accept(foundCount);
      }
    } finally {
      threads.shutdownNow();
    }
  }

  /** A page that is asked for. */
  private record Listing(String prefix, Future<ListPage> page) {
    ListPage await() throws IOException {
      try {
        return page.get();
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        throw ObjectStoreException.interrupted("listing '" + prefix + "'", e);
      } catch (ExecutionException e) {
        throw new IOException(Objects.requireNonNullElse(e.getCause(), e).getMessage(), e);
      }
    }
  }

  private void note(ListPage.Item item) {
    BlockKey block = ObjectKeys.parseBlock(item.key()).orElse(null);
    if (block == null) {
      return;
    }
    noteId(block.sliceId());
    long print = fingerprint(block.sliceId(), block.blockIndex(), block.blockLength());
    int at = Arrays.binarySearch(needed, print);
    if (at >= 0 && item.bytes() == block.blockLength() && !found.get(at)) {
      found.set(at);
      foundCount++;
    }
  }

  public long count() {
    return needed.length;
  }

  /** How many {@link #findIn} has not found, or of another length. */
  public long missing() {
    return count() - foundCount;
  }

  /** Whether one of those is among these. */
  public boolean lacks(DumpEntry.Extents extents) {
    LongStream.Builder prints = LongStream.builder();
    extents.pieces().forEach(piece -> forEachBlock(piece.extent(), prints));
    return prints
        .build()
        .mapToInt(print -> Arrays.binarySearch(needed, print))
        .anyMatch(at -> at < 0 || !found.get(at));
  }

  /** Whether another file has one of their slices too. */
  boolean areShared(DumpEntry.Extents extents) {
    return extents.pieces().stream()
        .anyMatch(piece -> Arrays.binarySearch(shared, piece.extent().getSlice()) >= 0);
  }

  /** Sessions with higher ids make none of these slice ids again. */
  public int sessionMax() {
    return sessionMax;
  }

  /** Nor do compactions at a later time, see {@link io.curvefs.time.WallClock#idSeconds}. */
  public int leaderSecondsMax() {
    return leaderSecondsMax;
  }
}
