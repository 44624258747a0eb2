package io.curvefs.cache.memcached;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.cache.CacheFullException;
import io.curvefs.cache.CacheTierCounters;
import io.curvefs.cache.SharedCacheAccess;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.TierSpace;
import io.curvefs.cache.TierStatistics;
import io.curvefs.cache.memcached.MemcachedAdmission.Source;
import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.page.PagedBytes;
import io.curvefs.cache.page.PagesExhaustedException;
import io.curvefs.cache.queue.TierWriteQueue;
import io.curvefs.runtime.metrics.ServiceTier;
import io.curvefs.runtime.metrics.TierTrace;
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
import java.util.function.BooleanSupplier;
import java.util.function.ObjIntConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Caches blocks on memcached servers shared by all hosts of a file system. Thread-safe. A block is
 * stored in {@linkplain MemcachedPartLayout parts}, all on one server. Each part carries its
 * identity and a checksum, so a wrong, damaged or missing part is a miss; {@linkplain #encryptWith
 * with a key}, so is a forged one, and the servers see no content.
 *
 * <p>Without servers the tier is disabled and returns immediately. An unresponsive server costs
 * each waiting caller one timeout; its blocks are then read from and written to the next server on
 * the {@linkplain HashRing ring} until it recovers. Blocks are immutable, so the data it still has
 * then is valid.
 */
public final class MemcachedTier implements SharedCacheAccess, AutoCloseable {
  /**
   * The smallest usable item size limit ({@code -I}) of a server, which also covers a part's key
   * and headers.
   */
  public static final int ITEM_BYTES_MIN = MemcachedPartLayout.BYTES + (1 << 10);

  /**
   * The most bytes to which {@link #storeQueue} grows for bursts. Read-ahead completes many blocks
   * at once, so the queue may take an eighth of the page pool, up to this limit, if that is more
   * than its configured size.
   */
  private static final long FILL_BURST_BYTES_MAX = 256L << 20;

  private final MemcachedOptions options;
  private final UUID namespace;
  private final PagePool pool;
  private final MemcachedServerPool servers;
  private final TierWriteQueue storeQueue;
  private final DownloadLeases leases;
  private final MemcachedAdmissionClient admission;

  /** Blocks queued in {@link #storeQueue}, to avoid queuing one twice. */
  private final Set<SliceBlockId> offered = ConcurrentHashMap.newKeySet();

  /** Limits the bytes copied to the heap for in-flight stores. */
  private final MemcachedStoreWindow storeWindow;

  private volatile MemcachedPartFormat format;
  private volatile int serversHash;

  private final MemcachedWarmupUsage warmupUsage = new MemcachedWarmupUsage();
  private final CacheTierCounters counters = new CacheTierCounters();
  private final MemcachedWriteThrough writeThrough;

  /**
   * Creates a tier that initially has no servers.
   *
   * @param pool supplies the pages for reads
   */
  public MemcachedTier(MemcachedOptions options, PagePool pool) {
    this(options, pool, DownloadLeases.Timeouts.DEFAULTS);
  }

  public MemcachedTier(
      MemcachedOptions options, PagePool pool, DownloadLeases.Timeouts leaseTimeouts) {
    this.options = options;
    this.namespace = options.namespace();
    this.format = MemcachedPartFormat.plain(namespace);
    this.pool = pool;
    this.storeWindow = new MemcachedStoreWindow(options.storeBytesMax(), options);
    long burstBytes =
        Math.min(FILL_BURST_BYTES_MAX, (long) pool.capacity() * PagePool.PAGE_BYTES / 8);
    this.storeQueue =
        new TierWriteQueue(
            "memcached",
            "curvefs-memcached-fill",
            options.storeThreads(1),
            Math.max(options.fillBytesMax(), burstBytes));
    this.writeThrough = new MemcachedWriteThrough(options.storeWaitMax(), counters);
    this.admission = new MemcachedAdmissionClient(namespace);
    this.servers = new MemcachedServerPool(options);
    this.leases = new DownloadLeases(this, this::nodeOf, id -> format.leaseKey(id), leaseTimeouts);
  }

  /**
   * Replaces the set of servers; their order does not matter. Reads in flight to removed servers
   * fail as misses. Returns after one connection attempt to each new server, within a few seconds.
   *
   * @param wanted the servers; empty disables the tier
   */
  public void setServers(Collection<WeightedMemcachedAddress> wanted) {
    servers.setServers(Set.copyOf(wanted));
    serversHash = servers.all().stream().map(MemcachedNode::toString).sorted().toList().hashCode();
    admission.retain(servers.all());
    int threads = options.storeThreads(serverCount());
    storeQueue.setThreadsMax(threads);
    writeThrough.setThreadsMax(threads);
  }

  /** Asks whether a file has been removed. Thread-safe, repeatable, and may block. */
  @FunctionalInterface
  public interface RemovalCheck {
    boolean isRemoved(long inode) throws IOException;
  }

  /** Lets new blocks replace a removed dataset at once. */
  public void findRemovedFilesWith(RemovalCheck check) {
    admission.findRemovedFilesWith(check);
  }

  /**
   * Encrypts stored values with this key from now on, and accepts only values encrypted with it.
   * Other values on the servers are ignored. Encryption cannot be disabled again.
   *
   * @param key a 32-byte secret of the hosts that trust each other's values
   */
  public void encryptWith(byte[] key, GcmCipher cipher) {
    MemcachedPartFormat encrypted =
        MemcachedPartFormat.encrypted(namespace, new EncryptingPartCodec(key, cipher));
    if (!encrypted.hasSameKeys(format)) {
      format = encrypted;
    }
  }

  public DownloadLeases leases() {
    return leases;
  }

  @Override
  public long clusterId() {
    long keysHash = format.keysHash() | 1; // so that the id is not 0
    return isEnabled() ? keysHash << 32 | Integer.toUnsignedLong(serversHash) : 0;
  }

  @Override
  public long capacityBytes() {
    return capacities().stream().mapToLong(MemcachedServerCapacity::usableBytes).sum();
  }

  @Override
  public void put(SliceBlockId id, List<ByteBuffer> content) throws IOException {
    store(serverOf(id), id, content);
  }

  @Override
  public @Nullable ByteBuffer get(SliceBlockId id) throws IOException {
    PagedBytes content = load(id, 0, MemcachedPartLayout.count(id) - 1);
    if (content == null) {
      return null;
    }
    try {
      ByteBuffer copy = ByteBuffer.allocate(id.length());
      content.copyTo(0, copy, id.length());
      return copy.flip();
    } finally {
      content.release();
    }
  }

  /** Returns whether any servers are configured, in service or not. */
  public boolean isEnabled() {
    return !servers.all().isEmpty();
  }

  /** Whether the block belongs to a server in service that runs on this host. */
  public boolean isLocal(SliceBlockId id) {
    return servers.isLocal(hashOf(id));
  }

  /** Returns the number of servers currently believed to be responsive. */
  public int serversInService() {
    return (int) servers.all().stream().filter(MemcachedNode::isInService).count();
  }

  public int serverCount() {
    return servers.all().size();
  }

  /** Returns the bytes that can be in flight from all servers together. */
  public long readBytesMax() {
    return (long) serverCount() * options.serverBytesMax();
  }

  /** Returns the addresses of the servers that are out of service. */
  public List<String> serversDown() {
    return servers.all().stream()
        .filter(node -> !node.isInService())
        .map(MemcachedNode::toString)
        .toList();
  }

  private long hashOf(SliceBlockId id) {
    return MemcachedPartLayout.hash(namespace, id);
  }

  private @Nullable MemcachedNode nodeOf(SliceBlockId id) {
    return servers.find(hashOf(id));
  }

  private MemcachedNode serverOf(SliceBlockId id) throws IOException {
    return servers.require(hashOf(id));
  }

  /**
   * Returns the content with a reference for the caller, or null on a miss.
   *
   * @throws IOException only when interrupted
   */
  public @Nullable PagedBytes read(SliceBlockId id) throws IOException {
    PagedBytes content = load(id, 0, MemcachedPartLayout.count(id) - 1);
    count(content != null, id.length());
    if (content != null) {
      content.setOrigin(ServiceTier.MEMCACHED);
    }
    return content;
  }

  /**
   * Fills {@code dst} with the block's data at {@code offset}, or leaves it unchanged on a miss.
   * Whole parts are transferred, because only they can be verified.
   *
   * @param surplus borrows the parts and gets their offset, if they extend past the range
   * @return bytes transferred, 0 on a miss
   * @throws IOException only when interrupted
   */
  public int readRange(
      SliceBlockId id, int offset, ByteBuffer dst, ObjIntConsumer<PagedBytes> surplus)
      throws IOException {
    int length = dst.remaining();
    Objects.checkFromIndexSize(offset, length, id.length());
    if (length == 0) {
      return 0;
    }
    int first = MemcachedPartLayout.partAt(offset);
    PagedBytes content = load(id, first, MemcachedPartLayout.partAt(offset + length - 1));
    count(content != null, length);
    if (content == null) {
      return 0;
    }
    int start = first * MemcachedPartLayout.BYTES;
    content.copyTo(offset - start, dst, length);
    TierTrace.current().served(ServiceTier.MEMCACHED, length);
    int transferred = content.length();
    if (start + transferred > offset + length) {
      content.setOrigin(ServiceTier.MEMCACHED);
      surplus.accept(content, start);
    }
    content.release();
    return transferred;
  }

  private void count(boolean hit, int bytes) {
    if (hit || isEnabled()) {
      counters.recordRead(hit, bytes);
    }
  }

  /**
   * Returns the verified content of parts {@code first} to {@code last}; null if it is unavailable.
   */
  private @Nullable PagedBytes load(SliceBlockId id, int first, int last) throws IOException {
    MemcachedNode node = nodeOf(id);
    if (node == null) {
      return null;
    }
    int bytes =
        Math.min(id.length(), (last + 1) * MemcachedPartLayout.BYTES)
            - first * MemcachedPartLayout.BYTES;
    try {
      return node.withReadPermits(
          bytes,
          () ->
              PagedBytes.fill(
                  pool,
                  bytes,
                  options.readWaitMax(),
                  pages -> fetch(node, id, first, last, pages)));
    } catch (MemcachedPartMissException | PagesExhaustedException e) {
      return null; // not a server fault; the fallback to the object store waits longer for pages
    } catch (InterruptedIOException e) {
      throw e; // not a server fault either
    } catch (IOException e) {
      counters.errors.increment();
      return null;
    }
  }

  private void fetch(
      MemcachedNode node, SliceBlockId id, int first, int last, List<ByteBuffer> pages)
      throws IOException {
    MemcachedPartFormat expected = format;
    List<MemcachedPartReceiver> parts = new ArrayList<>();
    for (int part = first; part <= last; part++) {
      parts.add(
          new MemcachedPartReceiver(
              expected, id, part, MemcachedPartLayout.pagesOf(pages, part - first)));
    }
    node.get(parts);
    List<String> damaged = new ArrayList<>();
    boolean whole = true;
    for (MemcachedPartReceiver part : parts) {
      boolean good = part.decode();
      whole &= good;
      if (part.isPresent() && !good) {
        damaged.add(part.key());
      }
    }
    if (!damaged.isEmpty()) {
      counters.errors.add(damaged.size());
      node.withConnection(connection -> connection.delete(damaged));
    }
    if (!whole) {
      throw new MemcachedPartMissException("incomplete data for block " + id);
    }
    pages.forEach(page -> page.position(page.limit()));
    if (first == 0) { // once for a block that is read in ranges
      admission.recordUse(node, id);
    }
  }

  /** Records a miss, and returns whether the block would be stored if it were downloaded now. */
  public boolean wouldStore(SliceBlockId id, Source source) {
    try {
      return leases.canStore(id) && admission.admits(serverOf(id), id, source, () -> false);
    } catch (IOException e) {
      counters.errors.increment();
      return false;
    }
  }

  /**
   * Queues a block for a background store, or drops it if no server is in service, the queue is
   * full or it is not {@linkplain MemcachedAdmission admitted}. Never blocks. The caller keeps its
   * own reference.
   */
  public void offer(SliceBlockId id, PagedBytes content, Source source) {
    if (nodeOf(id) == null) {
      if (isEnabled()) {
        counters.drops.increment();
      }
    } else if (offered.add(id)
        && !storeQueue.offer(content, () -> storeOffered(id, content, source, () -> false))) {
      offered.remove(id);
      counters.drops.increment();
    }
  }

  /**
   * Stores a block that is being uploaded, if it is admitted. Never blocks.
   *
   * @param content must stay valid until the future completes
   * @return completes normally once the block is stored or given up
   */
  public CompletableFuture<@Nullable Void> writeThrough(SliceBlockId id, List<ByteBuffer> content) {
    if (nodeOf(id) == null) {
      if (isEnabled()) {
        counters.drops.increment();
      }
      return CompletableFuture.completedFuture(null);
    }
    List<ByteBuffer> views = content.stream().map(ByteBuffer::duplicate).toList();
    return writeThrough.submit(
        () -> {
          try {
            storeIfAdmitted(id, views, Source.WRITER, () -> false);
          } catch (MemcachedUnavailableException e) {
            // Readers now look for it on the next server.
            storeIfAdmitted(id, views, Source.WRITER, () -> false);
          }
        });
  }

  /**
   * Stores a block that was downloaded under a lease, if it is admitted, and releases the lease. If
   * the queue is full, the calling thread stores it: a host that lags behind would download a
   * dropped block again.
   */
  public void offer(
      SliceBlockId id, PagedBytes content, Source source, DownloadLeases.Lease lease) {
    Runnable store = () -> lease.finish(storeOffered(id, content, source, lease::isAwaited));
    if (!storeQueue.offer(content, store)) {
      store.run();
    }
  }

  private void storeIfAdmitted(
      SliceBlockId id, List<ByteBuffer> content, Source source, BooleanSupplier awaited)
      throws IOException {
    MemcachedNode node = serverOf(id);
    if (admission.admits(node, id, source, awaited)) {
      store(node, id, content);
    } else {
      counters.drops.increment();
    }
  }

  /** Returns false if the server failed. */
  @CanIgnoreReturnValue
  private boolean storeOffered(
      SliceBlockId id, PagedBytes content, Source source, BooleanSupplier awaited) {
    try {
      storeIfAdmitted(id, content.buffers(), source, awaited);
      return true;
    } catch (IOException e) {
      counters.errors.increment();
      return false;
    } finally {
      offered.remove(id);
    }
  }

  @FunctionalInterface
  private interface ServerRequest<T> {
    T sendTo(MemcachedNode node) throws IOException;
  }

  /**
   * Runs a warmup request and retries it once if the server fails, on the next server or on the
   * same one after it recovers. A brief stall then only delays the warmup, and no block is loaded
   * twice.
   */
  private <T> T withFailover(SliceBlockId id, ServerRequest<T> request) throws IOException {
    long hash = hashOf(id);
    try {
      return request.sendTo(servers.await(hash));
    } catch (MemcachedUnavailableException e) {
      return request.sendTo(servers.await(hash));
    }
  }

  /**
   * Checks that a server is available and has space, before the block is loaded for {@link #store}.
   * Waits for a server if all have just failed.
   *
   * @param job id of the warmup job that will store the block
   * @throws CacheFullException if the job would evict blocks that it stored earlier
   * @throws IOException if no server responds
   */
  public void requireSpace(SliceBlockId id, int job) throws IOException {
    warmupUsage.requireSpace(job, servers.await(hashOf(id)), id.length());
  }

  /**
   * Stores the block and returns once the server has acknowledged all parts. Waits while too much
   * data is in flight. The caller keeps its own reference.
   *
   * @param job id of the warmup job
   * @throws CacheFullException if the job would evict blocks that it stored earlier
   * @throws IOException if no server responds, or one rejects the block; the message includes the
   *     server and its response
   */
  public void store(SliceBlockId id, PagedBytes content, int job) throws IOException {
    withFailover(
        id,
        node -> {
          warmupUsage.add(job, node, id.length());
          try {
            store(node, id, content.buffers());
            admission.recordUse(node, id);
            return id;
          } catch (Throwable e) {
            warmupUsage.subtract(job, node, id.length());
            throw e;
          }
        });
  }

  /** Charges an already cached block to a warmup job's usage of its server. */
  public void recordPresent(SliceBlockId id, int job) {
    MemcachedNode node = nodeOf(id);
    if (node != null) {
      warmupUsage.charge(job, node, id.length());
    }
  }

  /**
   * Returns a number that changes when a server fails or recovers, which moves blocks, and when the
   * server list or the key changes.
   */
  public long generation() {
    List<MemcachedNode> all = servers.all();
    return 31L * Objects.hash(all, format)
        + all.stream().mapToLong(MemcachedNode::stateChanges).sum();
  }

  /** Discards the usage accounting of a warmup job. */
  public void release(int job) {
    warmupUsage.release(job);
  }

  private void store(MemcachedNode node, SliceBlockId id, List<ByteBuffer> content)
      throws IOException {
    node.store(format, id, content, storeWindow);
    counters.bytesStored.add(id.length());
  }

  /**
   * Returns whether a server has every part of the block, for a warmup. No content is transferred.
   */
  public boolean contains(SliceBlockId id) throws IOException {
    return isEnabled()
        && !withFailover(id, node -> BlockPresence.on(node, format, List.of(id))).isEmpty();
  }

  /**
   * Returns the given blocks whose parts are all cached; none if the tier is disabled. No content
   * is transferred, so damaged parts are not detected.
   *
   * @throws IOException if a server does not respond
   */
  @Override
  public Set<SliceBlockId> present(Collection<SliceBlockId> ids) throws IOException {
    if (!isEnabled()) {
      return Set.of();
    }
    Map<MemcachedNode, List<SliceBlockId>> byNode = new LinkedHashMap<>();
    for (SliceBlockId id : ids) {
      byNode.computeIfAbsent(serverOf(id), node -> new ArrayList<>()).add(id);
    }
    Set<SliceBlockId> present = new HashSet<>();
    for (Map.Entry<MemcachedNode, List<SliceBlockId>> asked : byNode.entrySet()) {
      present.addAll(BlockPresence.on(asked.getKey(), format, asked.getValue()));
    }
    return present;
  }

  @Override
  public boolean evict(SliceBlockId id) throws IOException {
    return serverOf(id)
        .withConnection(connection -> connection.delete(format.keys(id)))
        .contains(true);
  }

  /** The capacity of each server in service. Sends no request. */
  public List<MemcachedServerCapacity> capacities() {
    return servers.all().stream()
        .filter(MemcachedNode::isInService)
        .map(MemcachedNode::capacity)
        .toList();
  }

  /**
   * Returns the capacity that a job can fill on the responsive servers, regardless of other users.
   * Memcached has no holds.
   */
  public TierSpace capacity() {
    long bytesMax = 0;
    long bytesUsed = 0;
    for (MemcachedNode node : servers.all()) {
      try {
        bytesUsed += node.withConnection(connection -> connection.counter("bytes"));
        bytesMax += MemcachedWarmupUsage.usable(node);
      } catch (IOException e) {
        // An unresponsive server contributes no capacity.
      }
    }
    return new TierSpace(bytesMax, bytesUsed, 0);
  }

  /** Returns whether all offered blocks have been processed. */
  public boolean isIdle() {
    return storeQueue.isIdle();
  }

  /**
   * Returns a snapshot of the statistics. Block and byte counts are 0, because they would require
   * querying the servers.
   */
  public TierStatistics statistics() {
    return counters.snapshot(0, 0);
  }

  /** Returns the number of round trips to the servers in service. For tests. */
  public long roundTrips() {
    return servers.all().stream().mapToLong(MemcachedNode::roundTrips).sum();
  }

  /** Waits briefly for queued stores, then disconnects from the servers. */
  @Override
  public void close() {
    writeThrough.close();
    storeQueue.close();
    leases.close();
    admission.close();
    servers.close();
  }
}
