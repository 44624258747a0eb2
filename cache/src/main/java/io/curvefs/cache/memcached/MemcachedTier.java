package io.curvefs.cache.memcached;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.cache.BlockId;
import io.curvefs.cache.CacheFullException;
import io.curvefs.cache.TierCounters;
import io.curvefs.cache.TierRoom;
import io.curvefs.cache.TierStatistics;
import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.page.PagedBytes;
import io.curvefs.cache.page.PagesExhaustedException;
import io.curvefs.cache.queue.WorkQueue;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Blocks on memcached servers that all hosts of a file system share. Thread-safe. A block is kept
 * in {@linkplain PartLayout parts}, all of them on one server; each part says whose it is and
 * carries a checksum, so that a wrong, damaged or missing one is a miss; {@linkplain #signWith with
 * a key} a forged one too.
 *
 * <p>Without servers the tier is off and answers at once. A server that does not answer costs
 * whoever waits for it one bounded wait; then its blocks are looked for on, and go to, the next one
 * on the {@linkplain HashRing ring} until it answers again. Blocks never change, so what it still
 * has then is right.
 */
public final class MemcachedTier implements AutoCloseable {
  /**
   * The smallest item limit ({@code -I}) with which a server can be used: it counts a part's key
   * and headers too.
   */
  public static final int ITEM_BYTES_MIN = PartLayout.BYTES + (1 << 10);

  /** While one block's answers are waited for, another one is sent. */
  private static final int FILL_THREADS = 2;

  /**
   * Read-ahead completes blocks in bursts, so the queue may hold an eighth of the pool, to this.
   */
  private static final long FILL_BURST_BYTES_MAX = 256L << 20;

  private final MemcachedOptions options;
  private final UUID namespace;
  private final PagePool pool;
  private final Servers servers;
  private final WorkQueue fill;
  private final DownloadLeases leases;

  /** Blocks that are in {@link #fill}: each is stored once at a time. */
  private final Set<BlockId> offered = ConcurrentHashMap.newKeySet();

  /** Bytes of blocks that may still be copied to the heap to be stored. */
  private final Semaphore storeBytes;

  private volatile PartFormat format;

  private final WarmedBytes warmed = new WarmedBytes();
  private final TierCounters counters = new TierCounters();
  private final WriteThrough writeThrough;

  /**
   * A tier without servers, for now.
   *
   * @param pool where the pages of what is read come from
   */
  public MemcachedTier(MemcachedOptions options, PagePool pool) {
    this(options, pool, DownloadLeases.Timeouts.DEFAULTS);
  }

  public MemcachedTier(
      MemcachedOptions options, PagePool pool, DownloadLeases.Timeouts leaseTimeouts) {
    this.options = options;
    this.namespace = options.namespace();
    this.format = PartFormat.unsigned(namespace);
    this.pool = pool;
    this.storeBytes = new Semaphore(options.storeBytesMax(), true);
    long burstBytes =
        Math.min(FILL_BURST_BYTES_MAX, (long) pool.capacity() * PagePool.PAGE_BYTES / 8);
    this.fill =
        new WorkQueue(
            "memcached",
            "curvefs-memcached-fill",
            FILL_THREADS,
            Math.max(options.fillBytesMax(), burstBytes));
    this.writeThrough = new WriteThrough(options.storeWaitMax(), counters);
    this.servers = new Servers(options);
    this.leases = new DownloadLeases(this, this::nodeOf, id -> format.leaseKey(id), leaseTimeouts);
  }

  /**
   * Uses these servers from now on, and no others; what is under way with others fails, which is a
   * miss. Returns when each new one has been tried once, a few seconds later at most. The order of
   * the servers does not matter.
   *
   * @param wanted none: the tier is off
   */
  public void use(Collection<MemcachedServer> wanted) {
    servers.use(Set.copyOf(wanted));
  }

  /**
   * From now on signs what it stores, and takes only what was signed with this key. What the
   * servers have without it is not looked at any more. There is no way back.
   *
   * @param key 32 bytes that all hosts of the file system have, and no stranger
   */
  public void signWith(byte[] key, GcmTag tag) {
    PartFormat signed = PartFormat.signed(namespace, new KeyedSeal(key, tag));
    if (!signed.namesAs(format)) {
      format = signed;
    }
  }

  public DownloadLeases leases() {
    return leases;
  }

  /** Whether there are servers, be they in service or not. */
  public boolean isOn() {
    return !servers.all().isEmpty();
  }

  /** Whether the block belongs to a server in service that runs on this host. */
  public boolean isLocal(BlockId id) {
    return servers.isLocal(PartLayout.hash(namespace, id));
  }

  /** Servers that answer now, as far as is known. */
  public int serversInService() {
    return (int) servers.all().stream().filter(ServerNode::isInService).count();
  }

  private @Nullable ServerNode nodeOf(BlockId id) {
    return servers.find(PartLayout.hash(namespace, id));
  }

  private ServerNode serverOf(BlockId id) throws IOException {
    return servers.require(PartLayout.hash(namespace, id));
  }

  /**
   * The content with a reference for the caller, or null.
   *
   * @throws IOException only when interrupted
   */
  public @Nullable PagedBytes read(BlockId id) throws IOException {
    PagedBytes content = load(id, 0, PartLayout.count(id) - 1);
    count(content != null, id.length());
    return content;
  }

  /**
   * Fills {@code dst} with the bytes at {@code offset} of the block, or leaves it as it is. Whole
   * parts travel, for only they can be checked.
   *
   * @return bytes that travelled, 0 if the block cannot be had
   * @throws IOException only when interrupted
   */
  public int readRange(BlockId id, int offset, ByteBuffer dst) throws IOException {
    int length = dst.remaining();
    Objects.checkFromIndexSize(offset, length, id.length());
    if (length == 0) {
      return 0;
    }
    int first = PartLayout.partAt(offset);
    PagedBytes content = load(id, first, PartLayout.partAt(offset + length - 1));
    count(content != null, length);
    if (content == null) {
      return 0;
    }
    content.copyTo(offset - first * PartLayout.BYTES, dst, length);
    int travelled = content.length();
    content.release();
    return travelled;
  }

  private void count(boolean hit, int bytes) {
    if (hit || isOn()) {
      counters.read(hit, bytes);
    }
  }

  /** Checked content of parts {@code first} to {@code last}; null if it cannot be had. */
  private @Nullable PagedBytes load(BlockId id, int first, int last) throws IOException {
    ServerNode node = nodeOf(id);
    if (node == null) {
      return null;
    }
    int bytes = Math.min(id.length(), (last + 1) * PartLayout.BYTES) - first * PartLayout.BYTES;
    try {
      return node.useToRead(
          bytes,
          () ->
              PagedBytes.fill(
                  pool,
                  bytes,
                  options.readWaitMax(),
                  pages -> fetch(node, id, first, last, pages)));
    } catch (PartsMissingException | PagesExhaustedException e) {
      return null; // no fault of the server; who then asks the object store waits longer for pages
    } catch (InterruptedIOException e) {
      throw e; // nor is this
    } catch (IOException e) {
      counters.errors.increment();
      return null;
    }
  }

  private void fetch(ServerNode node, BlockId id, int first, int last, List<ByteBuffer> pages)
      throws IOException {
    PartFormat expected = format;
    List<IncomingPart> parts = new ArrayList<>();
    for (int part = first; part <= last; part++) {
      parts.add(new IncomingPart(expected, id, part, PartLayout.pagesOf(pages, part - first)));
    }
    node.get(parts);
    List<String> damaged = new ArrayList<>();
    boolean whole = true;
    for (IncomingPart part : parts) {
      boolean good = part.isGood();
      whole &= good;
      if (part.isPresent() && !good) {
        damaged.add(part.key());
      }
    }
    if (!damaged.isEmpty()) {
      counters.errors.add(damaged.size());
      node.use(connection -> connection.delete(damaged));
    }
    if (!whole) {
      throw new PartsMissingException("incomplete data for block " + id);
    }
    pages.forEach(page -> page.position(page.limit()));
  }

  /**
   * Takes a block to be stored in the background, unless no server answers or too much waits
   * already. Never blocks. The caller keeps its own reference.
   */
  public void offer(BlockId id, PagedBytes content) {
    if (nodeOf(id) == null) {
      if (isOn()) {
        counters.drops.increment();
      }
    } else if (offered.add(id) && !fill.offer(content, () -> storeOffered(id, content))) {
      offered.remove(id);
      counters.drops.increment();
    }
  }

  /**
   * Stores a block that is being uploaded. Never blocks.
   *
   * @param content must stay valid until the future completes
   * @return completes normally once the block is stored or given up
   */
  public CompletableFuture<@Nullable Void> writeThrough(BlockId id, List<ByteBuffer> content) {
    if (nodeOf(id) == null) {
      if (isOn()) {
        counters.drops.increment();
      }
      return CompletableFuture.completedFuture(null);
    }
    List<ByteBuffer> views = content.stream().map(ByteBuffer::duplicate).toList();
    return writeThrough.submit(
        () -> {
          try {
            store(serverOf(id), id, views);
          } catch (ServerLostException e) {
            store(serverOf(id), id, views); // readers now look for it on the next server
          }
        });
  }

  /**
   * Stores a block that was downloaded under a lease, and releases the lease. If the queue is full
   * and other hosts wait for the block, the calling thread stores it instead of dropping it.
   */
  public void offer(BlockId id, PagedBytes content, DownloadLeases.Lease lease) {
    Runnable store = () -> lease.finish(storeOffered(id, content));
    if (fill.offer(content, store)) {
      return;
    }
    if (lease.isAwaited()) {
      store.run();
    } else {
      counters.drops.increment();
      lease.release();
    }
  }

  @CanIgnoreReturnValue
  private boolean storeOffered(BlockId id, PagedBytes content) {
    try {
      store(serverOf(id), id, content);
      return true;
    } catch (IOException e) {
      counters.errors.increment();
      return false;
    } finally {
      offered.remove(id);
    }
  }

  @FunctionalInterface
  private interface Asking<T> {
    T of(ServerNode node) throws IOException;
  }

  /**
   * What a warmup asks is asked again, once, if the server is lost meanwhile: of the next one, or
   * of the same when it is back. So a pause of a second costs a second, and no block twice.
   */
  private <T> T patiently(BlockId id, Asking<T> asking) throws IOException {
    long hash = PartLayout.hash(namespace, id);
    try {
      return asking.of(servers.await(hash));
    } catch (ServerLostException e) {
      return asking.of(servers.await(hash));
    }
  }

  /**
   * Finds out, before the block is loaded for {@link #store}, whether there is a server for it and
   * room on it. Waits for a server if all were lost a moment ago.
   *
   * @param job of the warmup that is to store it
   * @throws CacheFullException if the job would push out what it has stored before
   * @throws IOException if no server answers
   */
  public void requireRoom(BlockId id, int job) throws IOException {
    warmed.requireRoom(job, servers.await(PartLayout.hash(namespace, id)), id.length());
  }

  /**
   * Stores the block; when it returns, the server has said that it has all of it. Waits while too
   * much is on its way already. The caller keeps its own reference.
   *
   * @param job of the warmup that stores it
   * @throws CacheFullException if the job would push out what it has stored before
   * @throws IOException if no server answers, or one refuses the block; the message names it and
   *     what it said
   */
  public void store(BlockId id, PagedBytes content, int job) throws IOException {
    patiently(
        id,
        node -> {
          warmed.add(job, node, id.length());
          try {
            store(node, id, content);
            return id;
          } catch (Throwable e) {
            warmed.subtract(job, node, id.length());
            throw e;
          }
        });
  }

  /** Counts a block that is there to what a warmup has put on its server. */
  public void found(BlockId id, int job) {
    ServerNode node = nodeOf(id);
    if (node != null) {
      warmed.found(job, node, id.length());
    }
  }

  /**
   * Another number once a server was lost or has returned, which is when blocks belong on others,
   * or once others are used, or a key.
   */
  public long generation() {
    List<ServerNode> all = servers.all();
    return 31L * Objects.hash(all, format) + all.stream().mapToLong(ServerNode::changes).sum();
  }

  /** Ends a warmup job. */
  public void release(int job) {
    warmed.release(job);
  }

  private void store(ServerNode node, BlockId id, PagedBytes content) throws IOException {
    store(node, id, content.buffers());
  }

  private void store(ServerNode node, BlockId id, List<ByteBuffer> content) throws IOException {
    await(id.length());
    try {
      node.store(format, id, content);
      counters.bytesStored.add(id.length());
    } finally {
      storeBytes.release(id.length());
    }
  }

  private void await(int bytes) throws IOException {
    try {
      if (!storeBytes.tryAcquire(bytes, options.storeWaitMax().toMillis(), TimeUnit.MILLISECONDS)) {
        throw new IOException(
            "the memcached servers accepted less than %s bytes within %s s"
                .formatted(options.storeBytesMax(), options.storeWaitMax().toSeconds()));
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new InterruptedIOException("interrupted while waiting to store in memcached");
    }
  }

  /** Whether a server has every part of the block, for a warmup. The content does not travel. */
  public boolean contains(BlockId id) throws IOException {
    return isOn() && !patiently(id, node -> BlockPresence.on(node, format, List.of(id))).isEmpty();
  }

  /**
   * Those of the blocks of which a server has every part. The content does not travel; that a part
   * is undamaged is not known before it is read. None when the tier is off.
   *
   * @throws IOException if a server does not answer
   */
  public Set<BlockId> present(Collection<BlockId> ids) throws IOException {
    if (!isOn()) {
      return Set.of();
    }
    Map<ServerNode, List<BlockId>> byNode = new LinkedHashMap<>();
    for (BlockId id : ids) {
      byNode.computeIfAbsent(serverOf(id), node -> new ArrayList<>()).add(id);
    }
    Set<BlockId> present = new HashSet<>();
    for (Map.Entry<ServerNode, List<BlockId>> asked : byNode.entrySet()) {
      present.addAll(BlockPresence.on(asked.getKey(), format, asked.getValue()));
    }
    return present;
  }

  /**
   * Takes the block off its server.
   *
   * @return whether any of it was there
   */
  public boolean evict(BlockId id) throws IOException {
    return serverOf(id).use(connection -> connection.delete(format.keys(id))).contains(true);
  }

  /** The capacity of each server in service. Sends no request. */
  public List<ServerCapacity> capacities() {
    return servers.all().stream()
        .filter(ServerNode::isInService)
        .map(ServerNode::capacity)
        .toList();
  }

  /**
   * What a job can fill of the servers that answer, whoever uses it. Nothing is ever held there.
   */
  public TierRoom room() {
    long bytesMax = 0;
    long bytesUsed = 0;
    for (ServerNode node : servers.all()) {
      try {
        bytesUsed += node.use(connection -> connection.counter("bytes"));
        bytesMax += WarmedBytes.usable(node);
      } catch (IOException e) {
        // A server that does not answer has no room.
      }
    }
    return new TierRoom(bytesMax, bytesUsed, 0);
  }

  /** Whether nothing that was offered still waits to be stored. */
  public boolean isIdle() {
    return fill.isIdle();
  }

  /** A snapshot. What the servers hold is not known without asking them: blocks and bytes are 0. */
  public TierStatistics statistics() {
    return counters.snapshot(0, 0);
  }

  /** How often the servers in service were waited for, for tests. */
  public long exchanges() {
    return servers.all().stream().mapToLong(ServerNode::exchanges).sum();
  }

  /** Stores what waits if that is quickly done, and lets go of the servers. */
  @Override
  public void close() {
    writeThrough.close();
    fill.close();
    leases.close();
    servers.close();
  }
}
