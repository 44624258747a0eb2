package io.curvefs.metaserver.group;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.group.LeaderState.TouchedChunk;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.proto.Chunk;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;

/**
 * A bounded queue of the chunks that may be worth compacting, oldest first. The rows are the
 * durable record: a scan finds the fragmented chunks that an earlier leader left or that did not
 * fit into the queue. Thread-safe, but only one thread may call {@link #scan} and {@link #take}.
 */
public final class CompactionBacklog {
  public static final int CHUNKS_MAX = 10_000;

  private static final int PAGE_ROWS = 100;

  /** Limits one step of a scan, to about 5,000 rows of small files. */
  private static final int STEP_BYTES = 200_000;

  @GuardedBy("this")
  private final Set<TouchedChunk> queue = new LinkedHashSet<>();

  private final AtomicBoolean needsScan = new AtomicBoolean(true);

  /** The key after which the scan continues; null if none is in progress. */
  private byte @Nullable [] scanAfter;

  /** Records a chunk that has new extents. */
  public synchronized void add(TouchedChunk chunk) {
    if (queue.size() < CHUNKS_MAX) {
      queue.add(chunk);
    } else if (!queue.contains(chunk)) {
      needsScan.set(true);
    }
  }

  /** Removes the oldest chunk. The queue must not be empty. */
  public synchronized TouchedChunk take() {
    TouchedChunk oldest = queue.iterator().next();
    queue.remove(oldest);
    return oldest;
  }

  public synchronized int size() {
    return queue.size();
  }

  /** Takes one step of the scan, if one is needed, and queues the chunks with enough extents. */
  public void scan(RowView rows, int extentsMin) {
    long bytes = 0;
    while (bytes < STEP_BYTES
        && size() + PAGE_ROWS <= CHUNKS_MAX
        && (scanAfter != null || needsScan.getAndSet(false))) {
      List<RowView.Row> page = rows.scan(RowKeys.chunks(), scanAfter, PAGE_ROWS);
      scanAfter = page.size() < PAGE_ROWS ? null : page.get(PAGE_ROWS - 1).key();
      for (RowView.Row row : page) {
        byte[] key = row.key();
        bytes += key.length + row.value().length;
        if (row.parse(Chunk.parser()).getExtentsCount() >= extentsMin) {
          add(
              new TouchedChunk(
                  RowKeys.fileSystemOf(key),
                  new InodeId(RowKeys.inodeOf(key)),
                  RowKeys.chunkIndexOf(key)));
        }
      }
    }
  }
}
