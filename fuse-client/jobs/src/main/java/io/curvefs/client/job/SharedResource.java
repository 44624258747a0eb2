package io.curvefs.client.job;

import java.util.HashMap;
import java.util.Map;

/**
 * Divides an amount of memory or threads among users. Not thread-safe.
 *
 * <p>Invariants: the users never hold more than the total, and its last quarter goes only to those
 * who stay within a small guaranteed amount. A newcomer therefore finds room, whatever a few other
 * users do.
 */
final class SharedResource {
  /**
   * What an amount is for. A user who is alone gets 3/8 of the total, or half if it is required.
   */
  enum Need {
    /** It makes a job faster. */
    OPTIONAL,
    /** It starts a job that can wait for the user's other jobs, and leaves them room to grow. */
    FURTHER_JOB,
    /** A job cannot do without it. Optional amounts do not reduce this share. */
    REQUIRED
  }

  private record Usage(long all, long required) {
    static final Usage NONE = new Usage(0, 0);

    Usage plus(long amount, Need need) {
      return new Usage(all + amount, required + (need == Need.OPTIONAL ? 0 : amount));
    }
  }

  private final long total;
  private final long guaranteed;
  private final Map<Integer, Usage> users = new HashMap<>();
  private Usage sum = Usage.NONE;

  SharedResource(long total, long guaranteedMax) {
    this.total = total;
    this.guaranteed = Math.min(guaranteedMax, total / 16);
  }

  long total() {
    return total;
  }

  long used() {
    return sum.all;
  }

  boolean fits(int uid, long amount, Need need) {
    Usage own = users.getOrDefault(uid, Usage.NONE);
    long free = total - sum.all - amount;
    long leftByOthers = total * 3 / 4 - (sum.required - own.required);
    boolean isGuaranteed = own.all + amount <= guaranteed && free >= 0;
    return switch (need) {
      case OPTIONAL -> own.all + amount <= optionalShare(uid);
      case FURTHER_JOB ->
          isGuaranteed || (own.required + amount <= leftByOthers / 2 && free >= total * 5 / 16);
      case REQUIRED ->
          isGuaranteed || (own.required + amount <= leftByOthers * 2 / 3 && free >= total / 4);
    };
  }

  /** Returns the usage up to which a user gets optional amounts. It falls as others take theirs. */
  long optionalShare(int uid) {
    long others = sum.all - users.getOrDefault(uid, Usage.NONE).all;
    return Math.max(
        (total * 3 / 4 - others) / 2, Math.min(guaranteed * 3 / 4, total * 31 / 32 - others));
  }

  /** Adds to a user's usage. A negative amount is returned. */
  void add(int uid, long amount, Need need) {
    sum = sum.plus(amount, need);
    Usage own = users.getOrDefault(uid, Usage.NONE).plus(amount, need);
    if (own.all == 0) {
      users.remove(uid);
    } else {
      users.put(uid, own);
    }
  }
}
