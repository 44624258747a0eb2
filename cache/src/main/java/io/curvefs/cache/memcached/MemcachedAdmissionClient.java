package io.curvefs.cache.memcached;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.memcached.MemcachedAdmission.Block;
import io.curvefs.cache.memcached.MemcachedAdmission.Source;
import io.curvefs.cache.queue.AbandonableCallRunner;
import java.io.IOException;
import java.util.Collection;
import java.util.Map;
import java.util.OptionalLong;
import java.util.UUID;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.BooleanSupplier;

/** Runs a {@link MemcachedAdmission} for each server, and sends its requests. Thread-safe. */
final class MemcachedAdmissionClient implements AutoCloseable {
  private static final int QUEUED_USES_MAX = 256;
  private static final long REMOVAL_CHECK_MILLIS_MAX = 500;

  private final UUID namespace;
  private final Map<MemcachedNode, MemcachedAdmission> admissions = new ConcurrentHashMap<>();
  private final ThreadPoolExecutor recorder =
      AbandonableCallRunner.pool(
          "curvefs-memcached-uses", 1, new ArrayBlockingQueue<>(QUEUED_USES_MAX));

  /** A thread of its own, because the metaservers may not respond for long. */
  private final ThreadPoolExecutor removalChecker =
      AbandonableCallRunner.pool("curvefs-memcached-removals", 1, new ArrayBlockingQueue<>(2));

  private volatile MemcachedTier.RemovalCheck removalCheck = inode -> false;

  MemcachedAdmissionClient(UUID namespace) {
    this.namespace = namespace;
    recorder.setRejectedExecutionHandler(new ThreadPoolExecutor.DiscardPolicy());
  }

  void findRemovedFilesWith(MemcachedTier.RemovalCheck check) {
    removalCheck = check;
  }

  /** Forgets all other servers. */
  void retain(Collection<MemcachedNode> nodes) {
    admissions.keySet().retainAll(nodes);
  }

  /** See {@link MemcachedAdmission#admits}. */
  boolean admits(MemcachedNode node, SliceBlockId id, Source source, BooleanSupplier awaited)
      throws IOException {
    return admissionTo(node).admits(block(id), source, awaited);
  }

  /** Records a hit or a warmup in the background. Never blocks. */
  void recordUse(MemcachedNode node, SliceBlockId id) {
    MemcachedAdmission admission = admissionTo(node);
    Block block = block(id);
    if (admission.isSampled(block)) {
      recorder.execute(
          () -> {
            try {
              admission.recordUse(block);
            } catch (IOException e) {
              // The node has noted the failure, and other samples will follow.
            }
          });
    }
  }

  private Block block(SliceBlockId id) {
    return new Block(MemcachedPartLayout.hash(namespace, id), id.length(), id.inode());
  }

  private MemcachedAdmission admissionTo(MemcachedNode node) {
    return admissions.computeIfAbsent(
        node,
        added ->
            new MemcachedAdmission(
                new RemoteServer(added), namespace, this::isRemoved, System::currentTimeMillis));
  }

  private boolean isRemoved(long inode) {
    try {
      return removalChecker
          .submit(() -> removalCheck.isRemoved(inode))
          .get(REMOVAL_CHECK_MILLIS_MAX, TimeUnit.MILLISECONDS);
    } catch (ExecutionException | TimeoutException | RejectedExecutionException e) {
      return false; // asked again soon
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return false;
    }
  }

  private record RemoteServer(MemcachedNode node) implements MemcachedAdmission.Server {
    @Override
    public long capacityBytes() {
      return node.capacity().usableBytes();
    }

    @Override
    public OptionalLong victimIdleMillis() throws IOException {
      return node.withConnection(MemcachedConnection::victimIdleMillis);
    }

    /** Unlike {@code get}, {@code incr} responds with one line and leaves the hit rate alone. */
    @Override
    public OptionalLong get(String key) throws IOException {
      String answer =
          node.withConnection(connection -> connection.request(key, "incr " + key + " 0"));
      try {
        return answer.equals("NOT_FOUND")
            ? OptionalLong.empty()
            : OptionalLong.of(Long.parseUnsignedLong(answer));
      } catch (NumberFormatException e) {
        return OptionalLong.empty(); // the next set replaces it
      }
    }

    @Override
    public void set(String key, long value, int ttlSeconds) throws IOException {
      String digits = Long.toUnsignedString(value);
      String request = "set " + key + " 0 " + ttlSeconds + " " + digits.length() + "\r\n" + digits;
      node.withConnection(connection -> connection.request(key, request));
    }
  }

  @Override
  public void close() {
    recorder.shutdownNow();
    removalChecker.shutdownNow();
  }
}
