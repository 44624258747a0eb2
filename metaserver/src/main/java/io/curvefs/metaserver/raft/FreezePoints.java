package io.curvefs.metaserver.raft;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.store.RowSnapshot;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Supplier;

/**
 * The log indexes at which a replica has been asked for a snapshot of its rows. Thread-safe.
 *
 * <p>Invariant: a snapshot is handed out only if its own applied index is the requested one. A
 * request that races with the state machine can therefore fail, but never gets other rows.
 */
public final class FreezePoints {
  private final Supplier<RowSnapshot> freezeRows;
  private final List<Request> waiting = new CopyOnWriteArrayList<>();

  private record Request(long index, CompletableFuture<RowSnapshot> rows) {}

  public FreezePoints(Supplier<RowSnapshot> freezeRows) {
    this.freezeRows = freezeRows;
  }

  /** See {@link RaftGroupReplica#freezeRowsAt}. */
  public CompletableFuture<RowSnapshot> request(long index) {
    Request request = new Request(index, new CompletableFuture<>());
    waiting.add(request);
    request.rows.whenComplete((rows, failure) -> waiting.remove(request));
    serve(request);
    return request.rows;
  }

  /** Whether the state machine must end its write batch with this entry. */
  public boolean includes(long index) {
    return !waiting.isEmpty() && waiting.stream().anyMatch(request -> request.index == index);
  }

  /** Called by the state machine after each write batch, with the index of its last entry. */
  public void written(long index) {
    for (Request request : waiting) {
      if (request.index <= index) {
        serve(request);
      }
    }
  }

  private void serve(Request request) {
    RowSnapshot rows = null;
    try {
      rows = freezeRows.get();
      long applied = rows.appliedIndex();
      if (applied > request.index) {
        request.rows.completeExceptionally(
            new ErrorCodeException(
                ErrorCode.WRONG_STATE, "this replica is already past entry " + request.index));
      } else if (applied == request.index && request.rows.complete(rows)) {
        rows = null; // the caller owns it now
      }
    } catch (RuntimeException e) { // must not stop the state machine
      request.rows.completeExceptionally(e);
    } finally {
      if (rows != null) {
        rows.close();
      }
    }
  }
}
