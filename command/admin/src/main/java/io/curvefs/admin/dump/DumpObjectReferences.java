package io.curvefs.admin.dump;

import io.curvefs.admin.inspect.BucketBlockLister;
import io.curvefs.cli.parallel.OrderedTasks;
import io.curvefs.cli.parallel.WorkerPool;
import io.curvefs.client.inspect.TaskProgressListener;
import io.curvefs.objectstore.DataObjectKey;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectListPage;
import io.curvefs.objectstore.ObjectReadability;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.proto.Extent;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.runtime.time.WallClock;
import io.curvefs.slice.ReferencedObjectSet;
import java.io.IOException;
import java.util.BitSet;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.LongConsumer;
import java.util.stream.LongStream;

/**
 * The objects that a dump's files reference: which are shared, which are missing from the bucket,
 * and their highest IDs. Keeps less than a byte per object in memory. Not thread-safe.
 */
public final class DumpObjectReferences {
  /** See {@link io.curvefs.id.SliceId}. */
  private static final long BY_LEADER = 1L << 62;

  private static final int LOG_INDEX_BITS = 18;
  private static final int SECONDS_MASK = (1 << 30) - 1;

  private static final int READ_THREADS = 64;

  /** The fingerprints of the referenced objects. */
  private final SortedLongSet needed;

  /** The IDs of the slices that more than one file references. */
  private final SortedLongSet shared;

  /** The objects that the loader uploads itself. */
  private final BitSet supplied = new BitSet();

  private final BitSet found = new BitSet();
  private long foundCount;
  private long archived;

  /** Whether {@link #findIn} has started to read an object that is not in an archive class. */
  private boolean hasReadSample;

  private final HighestIds highest;

  private DumpObjectReferences(SortedLongSet needed, SortedLongSet shared, HighestIds highest) {
    this.needed = needed;
    this.shared = shared;
    this.highest = highest;
  }

  /** Collects the objects from a dump's entries, which must arrive in order. */
  static final class ObjectCollector {
    private final SortedLongSet.Builder blocks = new SortedLongSet.Builder();

    /** Each slice ID, once per chunk that references it. */
    private final SortedLongSet.Builder slices = new SortedLongSet.Builder();

    private final HighestIds highest = new HighestIds();

    private final Set<Long> slicesOfChunk = new HashSet<>();
    private int chunk;

    void add(DumpEntry entry) {
      if (entry instanceof DumpEntry.InodeEntry) {
        slicesOfChunk.clear();
      } else if (entry instanceof DumpEntry.ExtentsEntry extents) {
        for (DumpEntry.ChunkExtent piece : extents.pieces()) {
          if (piece.chunk() != chunk) {
            chunk = piece.chunk();
            slicesOfChunk.clear();
          }
          if (slicesOfChunk.add(piece.extent().getSlice())) {
            slices.add(piece.extent().getSlice());
            highest.add(piece.extent().getSlice());
          }
          forEachBlock(piece.extent(), blocks::add);
        }
      }
    }

    DumpObjectReferences end(int nextSession) {
      highest.session = Math.max(highest.session, nextSession - 1);
      return new DumpObjectReferences(blocks.build(1), slices.build(2), highest);
    }
  }

  private static void forEachBlock(Extent extent, LongConsumer fingerprints) {
    ReferencedObjectSet.of(List.of(extent))
        .forEach((slice, index, length) -> fingerprints.accept(fingerprint(slice, index, length)));
  }

  /**
   * Hashes an object's identity. Two objects collide with a probability of 2^-64, in which case a
   * missing one goes unnoticed.
   */
  private static long fingerprint(long slice, int index, int length) {
    long mixed = (slice ^ (slice >>> 30)) * 0xBF58_476D_1CE4_E5B9L; // the last step of SplitMix64
    mixed = (mixed ^ (mixed >>> 27)) * 0x94D0_49BB_1331_11EBL;
    return (mixed ^ (mixed >>> 31)) + ((long) index << Integer.SIZE) + length;
  }

  private static final class HighestIds {
    int session;
    int leaderSeconds;

    void add(long slice) {
      if ((slice & BY_LEADER) == 0) {
        session = Math.max(session, (int) (slice >>> Integer.SIZE));
      } else {
        int seconds = (int) (slice >>> LOG_INDEX_BITS) & SECONDS_MASK;
        // Earlier releases wrote the cap while a clock was decades ahead. It is no longer
        // generated.
        if (seconds < WallClock.ID_SECONDS_MAX) {
          leaderSeconds = Math.max(leaderSeconds, seconds);
        }
      }
    }
  }

  /**
   * Lists all objects of the file system and marks the referenced ones as found. Unreferenced
   * objects also count toward the highest IDs. Like {@code fsck}, it reads a byte of each object in
   * an archive class, which may have been restored. It also reads one other, to test the keys.
   *
   * @param progress receives the number of referenced objects found
   */
  public void findIn(Scheduler scheduler, ObjectStore store, String uuid, LongConsumer progress)
      throws IOException {
    found.clear();
    found.or(supplied);
    foundCount = found.cardinality();
    archived = 0;
    hasReadSample = false;
    try (WorkerPool threads = WorkerPool.forBucket(scheduler, READ_THREADS)) {
      OrderedTasks<CheckedObject> reads = new OrderedTasks<>(threads, this::mark);
      BucketBlockLister.forEachPage(
          scheduler,
          store,
          uuid,
          TaskProgressListener.NONE,
          page -> {
            for (ObjectListPage.ListedObject item : page) {
              check(item, store, reads);
            }
            progress.accept(foundCount);
          });
      reads.finish();
    }
  }

  private record CheckedObject(int at, ObjectReadability readability) {}

  private void check(
      ObjectListPage.ListedObject item, ObjectStore store, OrderedTasks<CheckedObject> reads)
      throws IOException {
    DataObjectKey block = ObjectKeys.parseBlock(item.key()).orElse(null);
    if (block == null) {
      return;
    }
    highest.add(block.sliceId());
    int at = indexOf(block);
    if (at < 0 || item.bytes() != block.blockLength() || found.get(at)) {
      return;
    }
    if (item.archived() || !hasReadSample) {
      hasReadSample |= !item.archived();
      reads.add(() -> new CheckedObject(at, ObjectReadability.of(store, block)));
    } else {
      mark(new CheckedObject(at, ObjectReadability.READABLE));
    }
  }

  private void mark(CheckedObject object) {
    if (object.readability == ObjectReadability.ARCHIVED) {
      archived++;
    } else if (object.readability == ObjectReadability.READABLE && !found.get(object.at)) {
      found.set(object.at);
      foundCount++;
    }
  }

  private int indexOf(DataObjectKey block) {
    return needed.indexOf(fingerprint(block.sliceId(), block.blockIndex(), block.blockLength()));
  }

  /** Makes {@link #findIn} count an object as found. Ignores an unreferenced object. */
  void markSupplied(DataObjectKey block) {
    int at = indexOf(block);
    if (at >= 0) {
      supplied.set(at);
    }
  }

  boolean isSupplied(DataObjectKey block) {
    int at = indexOf(block);
    return at >= 0 && supplied.get(at);
  }

  /** Sets lower bounds for {@link #sessionMax} and {@link #leaderSecondsMax}. */
  void raiseHighestIds(int session, int leaderSeconds) {
    highest.session = Math.max(highest.session, session);
    highest.leaderSeconds = Math.max(highest.leaderSeconds, leaderSeconds);
  }

  public long count() {
    return needed.size();
  }

  /** Returns the number of objects that {@link #findIn} did not find or found unusable. */
  public long missing() {
    return count() - foundCount;
  }

  /** Returns how many of the {@link #missing} objects are archived. */
  long archived() {
    return archived;
  }

  /** Returns a remark on the archived objects for a count of the missing ones, or "". */
  String archivedRemark() {
    return archived == 0 ? "" : " (%d archived, but not lost)".formatted(archived);
  }

  /** Returns whether these extents reference a missing object. */
  public boolean lacks(DumpEntry.ExtentsEntry extents) {
    LongStream.Builder prints = LongStream.builder();
    extents.pieces().forEach(piece -> forEachBlock(piece.extent(), prints));
    return prints.build().mapToInt(needed::indexOf).anyMatch(at -> at < 0 || !found.get(at));
  }

  /** Returns whether another file also references a slice of these extents. */
  boolean areShared(DumpEntry.ExtentsEntry extents) {
    for (DumpEntry.ChunkExtent piece : extents.pieces()) {
      if (shared.indexOf(piece.extent().getSlice()) >= 0) {
        return true;
      }
    }
    return false;
  }

  /**
   * Returns the highest session ID seen. Sessions with higher IDs cannot generate any of these
   * slice IDs.
   */
  public int sessionMax() {
    return highest.session;
  }

  /**
   * Returns the latest time in slice IDs generated by compaction. Later compactions cannot generate
   * any of them; see {@link io.curvefs.runtime.time.WallClock#idSeconds}.
   */
  public int leaderSecondsMax() {
    return highest.leaderSeconds;
  }
}
