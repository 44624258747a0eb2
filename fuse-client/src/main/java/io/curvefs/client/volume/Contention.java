package io.curvefs.client.volume;

import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import java.util.concurrent.ThreadLocalRandom;

/**
 * Changes of one file that can only be made on the version they were planned for, while other
 * mounts change it too: of all who try at the same time one succeeds. The others try again after
 * pauses at random, so that hundreds get their turn. For one change, and one thread.
 */
final class Contention {
  /** Some ten seconds of pauses. */
  private static final int TRIES_MAX = 400;

  private static final int PAUSE_MILLIS_MAX = 50;

  private final InodeId inode;
  private int lost;

  Contention(InodeId inode) {
    this.inode = inode;
  }

  /**
   * Another mount was faster: pauses before the next try.
   *
   * @throws RefusedException BUSY: it was too often; EINTR
   */
  void lost() throws RefusedException {
    if (++lost == TRIES_MAX) {
      throw new RefusedException(Refusal.BUSY, "inode " + inode + " keeps changing concurrently");
    }
    try {
      Thread.sleep(ThreadLocalRandom.current().nextInt(Math.min(lost, PAUSE_MILLIS_MAX)));
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new RefusedException(Refusal.EINTR);
    }
  }

  /** The same for a refused try; any other refusal than CHANGED is passed on. */
  void lost(RefusedException refused) throws RefusedException {
    if (refused.refusal() != Refusal.CHANGED) {
      throw refused;
    }
    lost();
  }
}
