package io.curvefs.client.data;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.content.ContentListener;
import io.curvefs.client.lease.LeaseClock;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.NamespaceClient;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileChunks;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ReadReply;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.IntConsumer;

/** Caches the committed extents of one file, all from the same data version. Thread-safe. */
public final class ChunkMap {
  /** The chunks fetched per request, since a reader usually continues with the next one. */
  private static final int CHUNKS_PER_REQUEST = 16;

  /** The maximum number of consecutive responses that concurrent changes can make stale. */
  private static final int ASKED_MAX = 20;

  /**
   * A chunk is refetched after this many extents were added locally, because the extents that they
   * hide may have been compacted.
   */
  private static final int ADDED_MAX = 64;

  private final NamespaceClient namespace;
  private final InodeId inode;

  @GuardedBy("this")
  private long dataVersion = -1;

  /** When that version was learned, on the monotonic clock. */
  @GuardedBy("this")
  private long learnt = LeaseClock.nanos();

  /** The file's {@code Inode.born}; negative if not known yet. */
  @GuardedBy("this")
  private int born = -1;

  /** The extents by chunk index. An empty list is a hole; an absent entry is not cached. */
  @GuardedBy("this")
  private final Map<Integer, List<Extent>> known = new HashMap<>();

  private final ContentListener listener;

  public ChunkMap(NamespaceClient namespace, InodeId inode, ContentListener listener) {
    this.namespace = namespace;
    this.inode = inode;
    this.listener = listener;
  }

  /** Returns the extents of a chunk, oldest first. */
  public List<Extent> extents(int index) throws RefusedException {
    for (int asked = 0; ; asked++) {
      synchronized (this) {
        List<Extent> extents = known.get(index);
        if (extents != null) {
          return extents;
        }
      }
      if (asked == ASKED_MAX) {
        throw new RefusedException(Refusal.BUSY, "inode " + inode + " keeps changing concurrently");
      }
      long askedAt = LeaseClock.nanos();
      ReadReply reply = namespace.chunks(inode, index, CHUNKS_PER_REQUEST);
      Inode now = reply.getInodes(0);
      synchronized (this) {
        if (born >= 0 && born != now.getBorn()) {
          throw new RefusedException(
              Refusal.ESTALE,
              "inode "
                  + inode
                  + " is a different file since the metadata was restored from a backup");
        }
        take(
            now.getDataVersion(),
            reply.getChunksList(),
            index,
            index + CHUNKS_PER_REQUEST,
            askedAt);
      }
    }
  }

  /**
   * Returns a chunk's extents at a version that was passed to {@link #requireVersion}. Returns none
   * if the version has changed, because chunks of different versions must not be mixed.
   */
  List<Extent> extentsAt(long version, int index) throws RefusedException {
    List<Extent> extents = extents(index);
    synchronized (this) {
      return version == dataVersion ? extents : List.of();
    }
  }

  /**
   * Advances the cache to at least this version, because the extents of an older one would show
   * holes.
   */
  synchronized void requireVersion(long version) {
    if (version > dataVersion) {
      become(version); // a response with an older version may still be in flight
    }
  }

  @GuardedBy("this")
  private void become(long version) {
    known.clear();
    dataVersion = version;
    learnt = LeaseClock.nanos();
  }

  /** Returns the file's {@code Inode.born}; negative if not known yet. */
  public synchronized int born() {
    return born;
  }

  /**
   * Adds the file's {@code Inode.born} to a request, if known, to identify which file with this
   * inode ID is meant.
   */
  synchronized void tellBorn(IntConsumer request) {
    if (born >= 0) {
      request.accept(born);
    }
  }

  /** Records the file's {@code Inode.born}. */
  public synchronized void isBorn(int when) {
    born = when;
  }

  /**
   * Caches the chunks returned by an open. Keeps the cached ones if the data version is unchanged.
   */
  synchronized void opened(Attributes attributes, FileChunks chunks, long askedAt) {
    take(attributes.dataVersion(), chunks.getChunksList(), 0, chunks.getChunksKnown(), askedAt);
  }

  /**
   * Caches a response. One with an older version is stale and ignored, unless it was requested
   * after the newer version was learned: the metadata was then restored from a backup, and the
   * cache is cleared.
   */
  @GuardedBy("this")
  private void take(long version, List<IndexedChunk> chunks, int first, int behind, long askedAt) {
    if (version < dataVersion && askedAt - learnt <= 0) {
      return;
    }
    if (version != dataVersion) {
      become(version);
    }
    for (int index = first; index < behind; index++) {
      known.put(index, List.of());
    }
    for (IndexedChunk chunk : chunks) {
      known.put(chunk.getIndex(), chunk.getChunk().getExtentsList());
    }
  }

  /** Applies this mount's own commit. The cache stays valid if the commit was the only change. */
  public synchronized void committed(Attributes after, List<ChunkExtents> added) {
    listener.changedHere(inode, after.dataVersion());
    if (after.dataVersion() == dataVersion + 1) {
      dataVersion = after.dataVersion();
      learnt = LeaseClock.nanos();
      for (ChunkExtents chunk : added) {
        List<Extent> before = known.get(chunk.getIndex());
        if (before != null) {
          List<Extent> both = new ArrayList<>(before);
          both.addAll(chunk.getExtentsList());
          if (both.size() / ADDED_MAX == before.size() / ADDED_MAX) {
            known.put(chunk.getIndex(), both);
          } else {
            known.remove(chunk.getIndex());
          }
        }
      }
    } else if (after.dataVersion() > dataVersion) {
      become(after.dataVersion());
    }
  }

  /** Reports that uncommitted writes were lost, so the kernel's cached copy of them is invalid. */
  void lost() {
    forget();
    listener.lostHere(inode);
  }

  /** Invalidates the cached extents, after an external change or a missing object. */
  public synchronized void forget() {
    known.clear();
  }
}
