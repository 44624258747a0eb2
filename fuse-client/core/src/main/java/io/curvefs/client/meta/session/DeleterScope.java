package io.curvefs.client.meta.session;

import io.curvefs.proto.Deleter;
import io.curvefs.proto.MutateRequest;

/**
 * Names the user and job for whom the current thread removes names, so that its mutations carry
 * them to the trash. Outside a scope, the user is unknown.
 */
public final class DeleterScope {
  private static final ThreadLocal<Deleter> CURRENT =
      ThreadLocal.withInitial(Deleter::getDefaultInstance);

  private DeleterScope() {}

  /** Work that may remove names. */
  @FunctionalInterface
  public interface Work<E extends Exception> {
    void run() throws E;
  }

  /** Runs work on this thread in the name of a deleter. */
  public static <E extends Exception> void run(Deleter deleter, Work<E> work) throws E {
    Deleter outer = CURRENT.get();
    CURRENT.set(deleter);
    try {
      work.run();
    } finally {
      CURRENT.set(outer);
    }
  }

  public static Deleter current() {
    return CURRENT.get();
  }

  /** Adds the current deleter to a request that can move inodes to the trash. */
  static void addTo(MutateRequest.Builder request, String host) {
    if (request.hasUnlink()
        || request.hasRemoveDir()
        || request.hasRename()
        || request.getSetAttributes().hasKeep()
        || request.hasRemoveEntries()
        || request.hasCreateBatch()) { // an import's batch replaces outdated files
      request.setDeleter(Deleter.newBuilder().setHost(host).mergeFrom(CURRENT.get()));
    }
  }
}
