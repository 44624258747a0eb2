package io.curvefs.objectstore;

import io.curvefs.runtime.io.LocalHostName;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The object store of a mount with a write-back journal. Writes a session's {@link
 * JournalClaimMarker} before any of the session's blocks. Thread-safe.
 */
public final class JournalClaimingObjectStore extends ForwardingObjectStore {
  private static final Logger log = LoggerFactory.getLogger(JournalClaimingObjectStore.class);

  /**
   * Limits how long an unmount waits to delete the claims. Leftover claims only delay the deletion
   * of objects.
   */
  private static final int RELEASE_SECONDS_MAX = 15;

  private final String fsUuid;
  private final List<byte[]> locations;
  private final BooleanSupplier isDrained;
  private final Map<Integer, CompletableFuture<Void>> claims = new ConcurrentHashMap<>();

  /**
   * Wraps a store.
   *
   * @param store the underlying store, which is closed with this one
   * @param journals the journals' directories on this host; new claims name the first
   * @param isDrained whether the journals have nothing left to commit; called on close
   */
  public JournalClaimingObjectStore(
      ObjectStore store, String fsUuid, List<String> journals, BooleanSupplier isDrained) {
    super(store);
    this.fsUuid = fsUuid;
    String host = LocalHostName.get();
    this.locations =
        journals.stream()
            .map(journal -> (host + ":" + journal).getBytes(StandardCharsets.UTF_8))
            .toList();
    this.isDrained = isDrained;
  }

  @Override
  public CompletableFuture<Void> put(String key, List<ByteBuffer> body) {
    Optional<DataObjectKey> block = ObjectKeys.parseBlock(key);
    if (block.isEmpty()) {
      return store.put(key, body);
    }
    CompletableFuture<Void> claim =
        claims.compute(
            (int) (block.get().sliceId() >>> Integer.SIZE),
            (session, known) ->
                known == null || known.isCompletedExceptionally() ? claim(session) : known);
    if (claim.isDone() && !claim.isCompletedExceptionally()) {
      return store.put(key, body);
    }
    CompletableFuture<Void> put = new CompletableFuture<>();
    claim
        .thenCompose(claimed -> store.put(key, body))
        .whenComplete(
            (done, failure) -> {
              if (failure == null) {
                put.complete(null);
              } else {
                put.completeExceptionally(Objects.requireNonNullElse(failure.getCause(), failure));
              }
            });
    return put;
  }

  private CompletableFuture<Void> claim(int session) {
    return store.put(
        JournalClaimMarker.of(fsUuid, locations.get(0), session).key(),
        List.of(ByteBuffer.wrap(locations.get(0))));
  }

  /**
   * Closes the store. If the journal is drained, first deletes its claims, including those of
   * earlier mounts.
   */
  @Override
  public void close() {
    try {
      if (!claims.isEmpty() && isDrained.getAsBoolean() && metrics().outageSeconds() == 0) {
        claims.clear();
        Thread release = new Thread(this::release, "journal-claims");
        release.setDaemon(true);
        release.start();
        release.join(TimeUnit.SECONDS.toMillis(RELEASE_SECONDS_MAX));
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    } finally {
      store.close();
    }
  }

  private void release() {
    List<String> journals =
        locations.stream()
            .map(location -> JournalClaimMarker.of(fsUuid, location, 0).journal())
            .toList();
    try {
      store.delete(
          JournalClaimMarker.all(store, fsUuid).stream()
              .filter(claim -> journals.contains(claim.journal()))
              .map(JournalClaimMarker::key)
              .toList());
    } catch (ObjectStoreException e) {
      log.info(
          "cannot delete the journal's claims from the bucket; a later mount deletes them"
              + " when it exits: {}",
          e.getMessage());
    }
  }
}
