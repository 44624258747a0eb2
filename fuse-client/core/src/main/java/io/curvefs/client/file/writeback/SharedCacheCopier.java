package io.curvefs.client.file.writeback;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.SharedCacheAccess;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.page.PagedBytes;
import io.curvefs.client.file.IoAction;
import io.curvefs.client.file.PendingManifests;
import io.curvefs.client.file.object.ObjectIoContext;
import io.curvefs.client.file.object.PendingBlock;
import io.curvefs.client.file.writeback.journal.Journal;
import io.curvefs.id.InodeId;
import io.curvefs.proto.AwaitUploads;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.Inode;
import io.curvefs.proto.JournalMark;
import io.curvefs.proto.PendingManifest;
import io.curvefs.slice.PendingWrites;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Lets other mounts read journaled data before it is uploaded. It copies the blocks that a pending
 * mark covers to the shared cache, and then stores a {@linkplain PendingManifests manifest} of
 * their extents there. Thread-safe.
 *
 * <p>Blocks are copied only while a mount that uses the same cache is waiting to read them, so
 * unread data evicts nothing. A reader that misses a block repeats its request. If a copy fails,
 * the reader just waits for the upload.
 *
 * <p>Copies bypass the cache's admission control. To limit the space that they take, new copies
 * replace this mount's earlier copies of blocks that have left the journal. All copies together
 * therefore need no more space than the most data that was pending at one time.
 */
final class SharedCacheCopier implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(SharedCacheCopier.class);

  /**
   * The data of one mark is stored at most this many times, so that files that do not fit in the
   * cache together do not evict each other forever.
   */
  private static final int COPIES_MAX = 4;

  /** The number of blocks that one task looks up, and then copies if they are absent. */
  private static final int BATCH_BLOCKS = 4;

  private static final int THREADS_MIN = 4;
  private static final int CORES_PER_THREAD = 4;
  private static final int REMEMBERED_MAX = 100_000;
  private static final Duration PAGE_WAIT_TIMEOUT = Duration.ofSeconds(5);

  private final ObjectIoContext store;
  private final int threadsMax;

  /**
   * The threads that copy blocks. They are never interrupted, because that would close the
   * journal's files.
   */
  private final ExecutorService threads;

  /** The files that are being copied. */
  private final Set<InodeId> running = ConcurrentHashMap.newKeySet();

  /** The bytes that may still be stored for each mark. */
  private final Cache<JournalMark, AtomicLong> budgets =
      Caffeine.newBuilder().maximumSize(REMEMBERED_MAX).executor(Runnable::run).build();

  /** The copied blocks, oldest first. Their upload must not store them a second time. */
  @GuardedBy("this")
  private final Map<SliceBlockId, Journal> copied = new LinkedHashMap<>();

  /** The cache space that deleted copies have freed, and that no new copy has used yet. */
  @GuardedBy("this")
  private long spareBytes;

  SharedCacheCopier(ObjectIoContext store) {
    this.store = store;
    this.threadsMax = Math.max(THREADS_MIN, store.scheduler().cores() / CORES_PER_THREAD);
    this.threads = store.scheduler().newElasticPool("writeback-share", threadsMax);
  }

  /**
   * Like {@link ObjectIoContext#upload}, but does not store the block in the shared cache if this
   * class has already copied it there.
   */
  CompletableFuture<Void> upload(SliceBlockId id, List<ByteBuffer> content) {
    return isCopied(id) ? store.objects().put(store.key(id), content) : store.upload(id, content);
  }

  private synchronized boolean isCopied(SliceBlockId id) {
    return copied.containsKey(id);
  }

  /**
   * Starts the copy that a request asks for, if any. Never blocks.
   *
   * @param journaled the file's blocks in the journal, oldest first
   */
  void start(AwaitUploads.File request, Journal journal, Supplier<List<PendingBlock>> journaled) {
    SharedCacheAccess cache = store.cache().shared();
    InodeId inode = new InodeId(request.getInode());
    if (cache == null
        || request.getSharedCache() == 0
        || request.getSharedCache() != cache.clusterId()
        || running.contains(inode)) {
      return;
    }
    JournalMark mark = request.getMarks(0);
    List<PendingBlock> blocks = coveredBy(mark, journaled.get());
    long bytes = blocks.stream().mapToLong(block -> block.id().length()).sum();
    long capacity = cache.capacityBytes();
    if (bytes == 0 || capacity == 0) {
      return;
    }
    AtomicLong budget = budgets.get(mark, same -> new AtomicLong(COPIES_MAX * bytes));
    if (bytes > capacity / 2 || !PendingManifests.fits(manifest(inode, mark, -1, blocks))) {
      if (budget.getAndSet(0) > 0) {
        log.info(
            "write-back: the readers of inode {} wait for its upload, because its {} pending bytes"
                + " are too many for a shared cache of {}",
            inode,
            bytes,
            capacity);
      }
    } else if (budget.get() > 0 && running.add(inode)) {
      new Copy(cache, journal, inode, mark, blocks, addCopies(journal, blocks), budget).start();
    }
  }

  /** Records blocks as copied, and returns the earlier copies that they replace. */
  private synchronized List<SliceBlockId> addCopies(Journal journal, List<PendingBlock> blocks) {
    for (PendingBlock block : blocks) {
      if (copied.putIfAbsent(block.id(), journal) == null) {
        spareBytes -= block.id().length();
      }
    }
    List<SliceBlockId> replaced = new ArrayList<>();
    for (var all = copied.entrySet().iterator(); all.hasNext(); all.remove()) {
      Map.Entry<SliceBlockId, Journal> oldest = all.next();
      if (spareBytes < 0 && !oldest.getValue().contains(oldest.getKey())) {
        replaced.add(oldest.getKey());
        spareBytes += oldest.getKey().length();
      } else if (copied.size() <= REMEMBERED_MAX) {
        break;
      }
    }
    spareBytes = Math.max(0, spareBytes);
    return replaced;
  }

  /**
   * Returns the blocks that a mark covers, if their commit will add them exactly as they are. That
   * requires that all belong to the mark's writer, have a fixed offset, and have lost nothing to
   * other mounts' changes. Otherwise the list is empty.
   */
  private static List<PendingBlock> coveredBy(JournalMark mark, List<PendingBlock> journaled) {
    for (int i = 0; i < journaled.size(); i++) {
      PendingBlock block = journaled.get(i);
      if (block.position().writer() != mark.getWriter()
          || block.isAppend()
          || !block.survivingExtents().equals(block.extents())) {
        break;
      }
      if (block.position().sequence() == mark.getSequence()) {
        return journaled.subList(0, i + 1);
      }
    }
    return List.of();
  }

  private static PendingManifest manifest(
      InodeId inode, JournalMark mark, long dataVersion, List<PendingBlock> blocks) {
    Map<Integer, ChunkExtents.Builder> chunks = new TreeMap<>();
    for (PendingBlock block : blocks) {
      chunks
          .computeIfAbsent(block.chunk(), index -> ChunkExtents.newBuilder().setIndex(index))
          .addAllExtents(block.extents());
    }
    PendingManifest.Builder manifest =
        PendingManifest.newBuilder()
            .setInode(inode.value())
            .setMark(mark)
            .setDataVersion(dataVersion);
    chunks.values().forEach(manifest::addChunks);
    return manifest.build();
  }

  /** One pass over a mark's blocks. Each batch is a task, so files share the threads evenly. */
  private final class Copy {
    private final SharedCacheAccess cache;
    private final Journal journal;
    private final InodeId inode;
    private final JournalMark mark;
    private final List<PendingBlock> blocks;
    private final List<SliceBlockId> replaced;
    private final AtomicLong budget;
    private final AtomicInteger next = new AtomicInteger();
    private final AtomicInteger workers = new AtomicInteger();
    private volatile boolean hasFailed;

    Copy(
        SharedCacheAccess cache,
        Journal journal,
        InodeId inode,
        JournalMark mark,
        List<PendingBlock> blocks,
        List<SliceBlockId> replaced,
        AtomicLong budget) {
      this.cache = cache;
      this.journal = journal;
      this.inode = inode;
      this.mark = mark;
      this.blocks = blocks;
      this.replaced = replaced;
      this.budget = budget;
    }

    void start() {
      int count = Math.min(threadsMax, 1 + (blocks.size() - 1) / BATCH_BLOCKS);
      workers.set(count);
      for (int i = 0; i < count; i++) {
        queueBatch();
      }
    }

    private void queueBatch() {
      try {
        threads.execute(this::runBatch);
      } catch (RejectedExecutionException e) {
        // already closed
      }
    }

    private void runBatch() {
      int from = next.getAndAdd(BATCH_BLOCKS);
      if (from < blocks.size()) {
        attempt(() -> copy(from, Math.min(blocks.size(), from + BATCH_BLOCKS)));
      }
      if (!hasFailed && next.get() < blocks.size()) {
        queueBatch();
      } else if (workers.decrementAndGet() == 0) {
        attempt(this::storeManifest);
        running.remove(inode);
      }
    }

    private void attempt(IoAction step) {
      try {
        if (!hasFailed && !threads.isShutdown()) {
          step.run();
        }
      } catch (IOException e) {
        hasFailed = true;
        log.debug("cannot copy inode {} to the shared cache: {}", inode, e.getMessage());
      } catch (RuntimeException e) {
        hasFailed = true;
        log.warn("copying inode {} to the shared cache failed", inode, e);
      }
    }

    /** Copies a range of the blocks, after deleting its share of the replaced ones. */
    private void copy(int from, int to) throws IOException {
      long count = replaced.size();
      for (long i = count * from / blocks.size(); i < count * to / blocks.size(); i++) {
        cache.evict(replaced.get((int) i));
      }
      List<PendingBlock> batch = blocks.subList(from, to);
      List<SliceBlockId> ids = new ArrayList<>(batch.stream().map(PendingBlock::id).toList());
      ids.removeAll(cache.present(ids));
      for (SliceBlockId id : ids) {
        AtomicBoolean isJournaled = new AtomicBoolean();
        PagedBytes content =
            PagedBytes.fill(
                store.buffer().pool(),
                id.length(),
                PAGE_WAIT_TIMEOUT,
                into -> {
                  isJournaled.set(journal.read(id, 0, id.length(), into));
                  into.forEach(page -> page.position(page.limit()));
                });
        try {
          if (isJournaled.get()) { // otherwise it is committed or obsolete by now
            cache.put(id, content.buffers());
            budget.addAndGet(-id.length());
          }
        } finally {
          content.release();
        }
      }
    }

    /**
     * Stores the manifest of the copied blocks. The inode is read after the blocks were listed, so
     * the committed extents include every block before those. Listed blocks that have been
     * committed since are omitted, because another mount may already have overwritten them.
     */
    private void storeManifest() throws IOException {
      Inode file = store.meta().reads().chunks(inode, 0, 1).getInodes(0);
      List<PendingBlock> left =
          blocks.stream().filter(block -> !block.position().isCoveredIn(file)).toList();
      long length =
          left.stream().mapToLong(PendingBlock::fileEnd).reduce(file.getLength(), Math::max);
      // The lengths differ if the mark was set before this mount learned of another mount's
      // truncation. Readers must then wait for the upload.
      if (mark.equals(PendingWrites.uncontested(file.getPendingList(), file.getDataVersion()))
          && length == PendingWrites.visibleLength(file)) {
        new PendingManifests(cache).put(manifest(inode, mark, file.getDataVersion(), left));
      }
    }
  }

  @Override
  public void close() {
    threads.shutdown();
  }
}
