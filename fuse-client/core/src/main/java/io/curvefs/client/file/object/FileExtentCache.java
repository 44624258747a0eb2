package io.curvefs.client.file.object;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.file.FileDataListener;
import io.curvefs.client.file.FileIo;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.OpenedInode;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileChunks;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ReadReply;
import io.curvefs.runtime.time.HostClock;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.IntConsumer;
import org.jspecify.annotations.Nullable;

/** Caches the committed extents of one file, all from the same data version. Thread-safe. */
public final class FileExtentCache {
  /** The chunks fetched per request, since a reader usually continues with the next one. */
  private static final int CHUNKS_PER_REQUEST = 16;

  /** The maximum number of consecutive responses that concurrent changes can make stale. */
  private static final int FETCH_ATTEMPTS_MAX = 20;

  /**
   * A chunk is refetched after this many extents were added locally, because the extents that they
   * hide may have been compacted.
   */
  private static final int ADDED_MAX = 64;

  private final NamespaceClient namespace;
  private final HostClock clock;
  private final InodeId inode;

  @GuardedBy("this")
  private long dataVersion = -1;

  /** The time at which this mount learned of {@link #dataVersion}, on the monotonic clock. */
  @GuardedBy("this")
  private long versionLearnedAt;

  /** The file's {@code Inode.generation}; negative if not known yet. */
  @GuardedBy("this")
  private int generation = -1;

  /** Used only through {@link #cached} and {@link #clear}. */
  @GuardedBy("this")
  private final Map<Integer, List<Extent>> decoded = new HashMap<>();

  /** The last open, until its chunks are needed. They are newer than {@link #decoded}. */
  @GuardedBy("this")
  private @Nullable OpenedInode undecoded;

  private final FileDataListener listener;

  public FileExtentCache(
      NamespaceClient namespace, HostClock clock, InodeId inode, FileDataListener listener) {
    this.namespace = namespace;
    this.clock = clock;
    this.inode = inode;
    this.listener = listener;
    this.versionLearnedAt = clock.bootNanos();
  }

  /** Returns the extents by chunk index. An empty list is a hole; an absent entry is not cached. */
  @GuardedBy("this")
  private Map<Integer, List<Extent>> cached() {
    if (undecoded != null) {
      FileChunks first = undecoded.chunks();
      undecoded = null;
      put(first.getChunksList(), 0, first.getChunksKnown());
    }
    return decoded;
  }

  @GuardedBy("this")
  private void clear() {
    undecoded = null;
    decoded.clear();
  }

  /** Returns the extents of a chunk, oldest first. */
  public List<Extent> extents(int index) throws ErrorCodeException {
    for (int attempts = 0; ; attempts++) {
      synchronized (this) {
        List<Extent> extents = cached().get(index);
        if (extents != null) {
          return extents;
        }
      }
      if (attempts == FETCH_ATTEMPTS_MAX) {
        throw FileIo.keepsChanging(inode);
      }
      long requestedAt = clock.bootNanos();
      ReadReply reply = namespace.chunks(inode, index, CHUNKS_PER_REQUEST);
      Inode now = reply.getInodes(0);
      synchronized (this) {
        if (generation >= 0 && generation != now.getGeneration()) {
          throw new ErrorCodeException(
              ErrorCode.ESTALE,
              "inode "
                  + inode
                  + " is a different file since the metadata was restored from a backup");
        }
        if (tryAdopt(now.getDataVersion(), requestedAt)) {
          put(reply.getChunksList(), index, index + CHUNKS_PER_REQUEST);
        }
      }
    }
  }

  /**
   * Returns a chunk's extents at a version that was passed to {@link #requireVersion}. Returns none
   * if the version has changed, because chunks of different versions must not be mixed.
   */
  List<Extent> extentsAt(long version, int index) throws ErrorCodeException {
    List<Extent> extents = extents(index);
    synchronized (this) {
      return version == dataVersion ? extents : List.of();
    }
  }

  /** Returns the chunks that are cached, or none if they are of another data version. */
  synchronized Map<Integer, List<Extent>> cachedAt(long version) {
    return version == dataVersion ? Map.copyOf(cached()) : Map.of();
  }

  /**
   * Discards the cached extents if they are older than this data version. Otherwise a read with the
   * length of the newer version would find no extents for the new data, and return zeros.
   */
  synchronized void requireVersion(long version) {
    if (version > dataVersion) {
      resetToVersion(version); // a response with an older version may still be in flight
    }
  }

  @GuardedBy("this")
  private void resetToVersion(long version) {
    clear();
    dataVersion = version;
    versionLearnedAt = clock.bootNanos();
  }

  /** Returns the data version of the cached extents, which includes this mount's last commit. */
  synchronized long version() {
    return dataVersion;
  }

  /** Returns the latest data version that this mount has seen; 0 if it has seen none. */
  long knownVersion() {
    Attributes last = namespace.lastCached(inode);
    synchronized (this) {
      return Math.max(dataVersion, last == null ? 0 : last.dataVersion());
    }
  }

  /** Returns the file's {@code Inode.generation}; negative if not known yet. */
  public synchronized int generation() {
    return generation;
  }

  /**
   * Adds the file's {@code Inode.generation} to a request, if known, to identify which file with
   * this inode ID is meant.
   */
  public synchronized void passGenerationTo(IntConsumer request) {
    if (generation >= 0) {
      request.accept(generation);
    }
  }

  /** Records the file's {@code Inode.generation}. */
  public synchronized void setGeneration(int generation) {
    this.generation = generation;
  }

  /**
   * Caches the chunks returned by an open. Keeps the cached ones if the data version is unchanged.
   */
  synchronized void opened(OpenedInode opened) {
    if (tryAdopt(opened.attributes().dataVersion(), opened.requestedAt())) {
      var unused = cached(); // an earlier open may have brought more chunks
      undecoded = opened;
    }
  }

  /**
   * Returns whether the chunks of a response may be cached. A response with an older data version
   * is normally stale, and is ignored. But if its request was sent after the newer version was
   * learned, the metadata must have been restored from a backup, so the cache is cleared and adopts
   * the older version.
   */
  @GuardedBy("this")
  private boolean tryAdopt(long version, long requestedAt) {
    if (version < dataVersion && requestedAt - versionLearnedAt <= 0) {
      return false;
    }
    if (version != dataVersion) {
      resetToVersion(version);
    }
    return true;
  }

  @GuardedBy("this")
  private void put(List<IndexedChunk> chunks, int first, int endChunk) {
    Map<Integer, List<Extent>> all = cached();
    for (int index = first; index < endChunk; index++) {
      all.put(index, List.of());
    }
    for (IndexedChunk chunk : chunks) {
      all.put(chunk.getIndex(), chunk.getChunk().getExtentsList());
    }
  }

  /** Applies this mount's own commit. The cache stays valid if the commit was the only change. */
  public synchronized void committed(Attributes after, List<ChunkExtents> added) {
    listener.changedLocally(inode, after.previousDataVersion(), after.dataVersion());
    if (after.previousDataVersion() == dataVersion) {
      dataVersion = after.dataVersion();
      versionLearnedAt = clock.bootNanos();
      for (ChunkExtents chunk : added) {
        List<Extent> before = cached().get(chunk.getIndex());
        if (before != null) {
          List<Extent> both = new ArrayList<>(before);
          both.addAll(chunk.getExtentsList());
          if (both.size() / ADDED_MAX == before.size() / ADDED_MAX) {
            cached().put(chunk.getIndex(), both);
          } else {
            cached().remove(chunk.getIndex());
          }
        }
      }
    } else if (after.dataVersion() > dataVersion) {
      resetToVersion(after.dataVersion());
    }
  }

  /**
   * Reports that uncommitted writes were lost or moved, so the kernel's cached copy of them is
   * invalid.
   */
  void lost() {
    invalidate();
    listener.localWritesLost(inode);
  }

  synchronized void invalidate(int index) {
    cached().remove(index);
  }

  /** Invalidates the cached extents, after an external change or a missing object. */
  public synchronized void invalidate() {
    clear();
  }
}
