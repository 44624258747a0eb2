package io.curvefs.client.warmup;

import com.google.protobuf.ByteString;
import io.curvefs.cache.BlockId;
import io.curvefs.cache.CacheTier;
import io.curvefs.cache.LastingTiers;
import io.curvefs.client.data.BlockLists.FilePart;
import io.curvefs.client.warmup.PresenceAhead.Presence;
import io.curvefs.id.InodeId;
import java.util.List;
import java.util.function.Predicate;

/**
 * Checks that memcached, which cannot pin anything, still holds the files that a job has counted as
 * cached. Those that it does not hold are counted as failed instead. For one thread.
 */
final class Verifier implements Parts.Sink {
  static final String EVICTED =
      "evicted from memcached before the job ended: check the servers with 'curvefs cachecluster"
          + " list'";
  static final String UNVERIFIED = "not verified: a memcached server does not respond";

  private final PresenceAhead memcached;
  private final Predicate<InodeId> uncached;
  private final Outcomes outcomes;
  private final Stop stop;
  private boolean foundLoss;

  /**
   * @param uncached files that the job has counted as failed or skipped already
   */
  Verifier(LastingTiers tiers, Predicate<InodeId> uncached, Outcomes outcomes, Stop stop) {
    this.memcached = new PresenceAhead(tiers, CacheTier.MEMCACHED);
    this.uncached = uncached;
    this.outcomes = outcomes;
    this.stop = stop;
  }

  boolean foundLoss() {
    return foundLoss;
  }

  @Override
  public void expect(List<BlockId> blocks) {
    memcached.expect(blocks);
  }

  @Override
  public Parts.FileWork begin(Parts.Target target) throws InterruptedException {
    stop.check();
    return new OneFile(target);
  }

  private final class OneFile implements Parts.FileWork {
    private final Parts.Target target;
    private long bytes;
    private String problem = "";

    OneFile(Parts.Target target) {
      this.target = target;
    }

    @Override
    public void part(FilePart part) throws InterruptedException {
      stop.check();
      memcached.next(part.blocks());
      for (BlockId block : part.blocks()) {
        bytes += block.length();
        Presence presence = memcached.of(block);
        if (presence != Presence.THERE) {
          problem = presence == Presence.ABSENT ? EVICTED : UNVERIFIED;
        }
      }
    }

    @Override
    public void again() {
      bytes = 0;
      problem = "";
    }

    @Override
    public void end() {
      if (!problem.isEmpty()) {
        failed(problem);
      }
    }

    @Override
    public void failed(String reason) {
      if (!uncached.test(target.inode())) {
        foundLoss = true;
        long inode = target.inode().value();
        outcomes.lost(
            new Entry(
                Entry.Kind.FILE, target.path(), ByteString.EMPTY, reason, inode, target.length()),
            bytes);
      }
    }

    @Override
    public void skipped(String reason) {
      // Removed or rewritten since it was warmed, which is no loss of the cache.
    }
  }
}
