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

/**
 * The committed extents of one file, as far as they are known, all of one data version.
 * Thread-safe.
 */
public final class ChunkMap {
  /** Chunks asked for at once: a reader goes on to the next. */
  private static final int CHUNKS_PER_REQUEST = 16;

  /** Answers that other changes overtake, one after the other. */
  private static final int ASKED_MAX = 20;

  /**
   * So many extents are added to a chunk here before it is asked for again: what they hide may have
   * been compacted by then.
   */
  private static final int ADDED_MAX = 64;

  private final NamespaceClient namespace;
  private final InodeId inode;

  @GuardedBy("this")
  private long dataVersion = -1;

  /** When that version was known, on the monotonic clock. */
  @GuardedBy("this")
  private long learnt = LeaseClock.nanos();

  /** {@code Inode.born} of the file; negative: not known yet. */
  @GuardedBy("this")
  private int born = -1;

  /** Extents by chunk index; an empty list is a hole, an absent one unknown. */
  @GuardedBy("this")
  private final Map<Integer, List<Extent>> known = new HashMap<>();

  private final ContentListener listener;

  public ChunkMap(NamespaceClient namespace, InodeId inode, ContentListener listener) {
    this.namespace = namespace;
    this.inode = inode;
    this.listener = listener;
  }

  /** Extents of a chunk, oldest first. */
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
   * The same, as they are in a version that {@link #requireVersion} has named; none once there is
   * another: chunks of two versions do not belong together.
   */
  List<Extent> extentsAt(long version, int index) throws RefusedException {
    List<Extent> extents = extents(index);
    synchronized (this) {
      return version == dataVersion ? extents : List.of();
    }
  }

  /** The file is known to be at this version: extents of an older one would show holes. */
  synchronized void requireVersion(long version) {
    if (version > dataVersion) {
      become(version); // an older answer may be on its way
    }
  }

  @GuardedBy("this")
  private void become(long version) {
    known.clear();
    dataVersion = version;
    learnt = LeaseClock.nanos();
  }

  /** {@code Inode.born} of the file; negative: not known yet. */
  public synchronized int born() {
    return born;
  }

  /** Has a request say which file of this inode id it means, if that is known. */
  synchronized void tellBorn(IntConsumer request) {
    if (born >= 0) {
      request.accept(born);
    }
  }

  /** The file is this one. */
  public synchronized void isBorn(int when) {
    born = when;
  }

  /** What an open brought. Keeps what is known already when the data version is the same. */
  synchronized void opened(Attributes attributes, FileChunks chunks, long askedAt) {
    take(attributes.dataVersion(), chunks.getChunksList(), 0, chunks.getChunksKnown(), askedAt);
  }

  /**
   * An older version than is known is an answer that was overtaken; or, if it was asked for when
   * that was known, the metadata was put back from a copy, and what is known is forgotten.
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

  /** Our own commit came through; when it was the only change, what is known stays known. */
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

  /** What was written and not committed is lost: what the asking side holds of it is wrong. */
  void lost() {
    forget();
    listener.lostHere(inode);
  }

  /** Something else changed, or an object was missing: ask again. */
  public synchronized void forget() {
    known.clear();
  }
}
