package io.curvefs.metaserver.service;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.Rename;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/**
 * Runs the mutations of one name, and the appends to one file, one at a time and in order of
 * arrival. Each then sees the earlier results when it plans, and writes no entry that would
 * conflict. Correctness does not depend on this order, because entries check their preconditions.
 * Thread-safe.
 */
final class MutationQueue {
  /** For an append or another conditional commit, the parent is the file and the name is empty. */
  private record Name(int fileSystem, long parent, ByteString name) {}

  /** The end of the last mutation that is queued for each name. */
  @GuardedBy("this")
  private final Map<Name, CompletableFuture<?>> tails = new HashMap<>();

  /**
   * Queues a mutation for all its names at once, so that waits form no cycle.
   *
   * @param finished to be completed normally once the mutation will propose nothing more
   * @return a future that completes when the earlier mutations of these names have finished
   */
  CompletableFuture<?> enqueue(MutateRequest request, CompletableFuture<?> finished) {
    List<Name> names = namesOf(request);
    if (names.isEmpty()) {
      return CompletableFuture.completedFuture(null);
    }
    List<CompletableFuture<?>> earlier = new ArrayList<>();
    synchronized (this) {
      for (Name name : names) {
        CompletableFuture<?> tail = tails.put(name, finished);
        if (tail != null && tail != finished) { // a rename may have the same name twice
          earlier.add(tail);
        }
      }
    }
    finished.thenRun(() -> remove(names, finished));
    return CompletableFuture.allOf(earlier.toArray(CompletableFuture<?>[]::new));
  }

  private synchronized void remove(List<Name> names, CompletableFuture<?> finished) {
    for (Name name : names) {
      tails.remove(name, finished);
    }
  }

  private static List<Name> namesOf(MutateRequest request) {
    int fs = request.getTarget().getFileSystem();
    return switch (request.getKindCase()) {
      case CREATE ->
          List.of(new Name(fs, request.getCreate().getParent(), request.getCreate().getName()));
      case LINK ->
          List.of(new Name(fs, request.getLink().getParent(), request.getLink().getName()));
      case UNLINK ->
          List.of(new Name(fs, request.getUnlink().getParent(), request.getUnlink().getName()));
      case REMOVE_DIR ->
          List.of(
              new Name(fs, request.getRemoveDir().getParent(), request.getRemoveDir().getName()));
      case RENAME -> namesOf(fs, request.getRename());
      case RENAME_TO_NEW -> namesOf(fs, request.getRenameToNew());
      case EXCHANGE -> namesOf(fs, request.getExchange());
      case COMMIT ->
          request.getCommit().getAppend() || request.getCommit().hasExpected()
              ? List.of(new Name(fs, request.getCommit().getInode(), ByteString.EMPTY))
              : List.of();
      case MARK_PENDING ->
          request.getMarkPending().hasServed()
              ? List.of(new Name(fs, request.getMarkPending().getInode(), ByteString.EMPTY))
              : List.of();
      default -> List.of(); // any mutation is correct without queueing
    };
  }

  private static List<Name> namesOf(int fileSystem, Rename rename) {
    return List.of(
        new Name(fileSystem, rename.getParent(), rename.getName()),
        new Name(fileSystem, rename.getNewParent(), rename.getNewName()));
  }
}
