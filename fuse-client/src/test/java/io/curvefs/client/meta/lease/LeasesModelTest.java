package io.curvefs.client.meta.lease;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.session.InodeLeaseTable;
import io.curvefs.metaserver.session.LeasePeriods;
import io.curvefs.metaserver.session.RecallCounters;
import io.curvefs.testing.TestSeed;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.PriorityQueue;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * Three mounts and the leaders of a raft group, one after the other, on a clock of their own.
 * Messages are late, lost and overtake each other; mounts stop; leaders are replaced and do not
 * know it. Whatever a mount answers from memory must be as new as what was acknowledged before.
 */
class LeasesModelTest {
  private static final long MILLI = 1_000_000;
  private static final RaftGroupId GROUP = new RaftGroupId(1);
  private static final int FILE_SYSTEM = 1;
  private static final int INODES = 8;
  private static final int MOUNTS = 3;
  private static final long RUN_MILLIS = 600_000;

  private record Event(long time, long number, Runnable what) {}

  private final PriorityQueue<Event> events =
      new PriorityQueue<>(
          (a, b) ->
              a.time != b.time ? Long.compare(a.time, b.time) : Long.compare(a.number, b.number));

  private Random random = new Random();
  private long now = 1_000_000 * MILLI;
  private long numbers;
  private final int[] acknowledged = new int[INODES];
  private final List<Mount> mounts = new ArrayList<>();
  private Leader leader = new Leader(1, new int[INODES], List.of());
  private @Nullable Leader former;

  private int fromMemory;
  private int asked;
  private int changes;
  private long longestChange;

  private void after(long millis, Runnable what) {
    events.add(new Event(now + millis * MILLI, numbers++, what));
  }

  /** Mostly quick. */
  private long delay() {
    return random.nextInt(50) == 0 ? random.nextInt(15_000) : random.nextInt(5);
  }

  private void acknowledge(int number, int version) {
    acknowledged[number] = Math.max(acknowledged[number], version);
  }

  private boolean isLost() {
    return random.nextInt(30) == 0;
  }

  private static InodeId inode(int number) {
    return new InodeId(1000L + number * 97L);
  }

  /** A server that leads, or believes to. */
  private final class Leader {
    final long term;
    final int[] rows;
    final InodeLeaseTable leases;
    final Set<SessionId> reported = new HashSet<>();

    Leader(long term, int[] rows, List<SessionId> earlier) {
      this.term = term;
      this.rows = rows;
      this.leases =
          new InodeLeaseTable(
              term,
              LeasePeriods.DEFAULT,
              earlier,
              () -> now,
              reported::remove,
              new RecallCounters());
    }

    /** Whether a majority confirms it. */
    boolean passesBarrier() {
      return leader == this;
    }

    void keepOpen(Mount mount, Poll poll) {
      if (poll.leaseTermMin >= term) {
        leases.reported(mount.session);
      }
      leases.acknowledgeRecall(mount.session, poll.forgotten);
      if (poll.whole) {
        reported.add(mount.session);
      }
      if (!reported.contains(mount.session) || (!poll.whole && poll.term != term)) {
        mount.answer(poll, () -> mount.tellWhole(term));
        return;
      }
      if (poll.whole) {
        mount.answer(poll, () -> mount.told(term));
        return;
      }
      InodeLeaseTable.LeaseRenewal renewal = leases.renew(mount.session);
      after(
          delay(),
          () -> {
            if (!passesBarrier()) {
              return;
            }
            CompletableFuture<@Nullable Void> waiting =
                renewal.isNew()
                    ? CompletableFuture.completedFuture(null)
                    : leases.awaitRecall(mount.session);
            after(3000, () -> waiting.complete(null));
            waiting.thenRun(
                () -> {
                  InodeLeaseTable.PendingRecalls forget = leases.pendingRecalls(mount.session);
                  mount.answer(poll, () -> mount.renewed(poll, renewal, forget));
                });
          });
    }

    void read(Mount mount, int number, long lease, MetadataReadLeaseTracker.LeaseStamp question) {
      if (!passesBarrier()) {
        return;
      }
      after(
          delay(),
          () -> {
            long reading = leases.readTimestamp();
            after(
                random.nextInt(2),
                () -> {
                  int version = rows[number];
                  after(
                      random.nextInt(2),
                      () -> {
                        boolean isLeased =
                            leases
                                .lease(lease, reading, FILE_SYSTEM, List.of(inode(number)))
                                .isEmpty();
                        mount.receive(
                            () -> mount.heard(number, version, isLeased ? question : null));
                      });
                });
          });
    }

    /**
     * @param by the mount that hears of it at once; null: another
     */
    void change(
        int number, @Nullable Mount by, MetadataReadLeaseTracker.@Nullable PendingMutation asked) {
      long begun = now;
      InodeLeaseTable.InodeChange change =
          leases.begin(FILE_SYSTEM, List.of(inode(number)), by == null ? null : by.session);
      change.scheduleExpiry((nanos, task) -> after(nanos / MILLI + 1, task));
      change
          .recalled()
          .thenRun(
              () ->
                  after(
                      random.nextInt(5),
                      () -> {
                        boolean isTaken = leader == this; // by the log
                        if (isTaken) {
                          rows[number]++;
                          changes++;
                          longestChange = Math.max(longestChange, now - begun);
                        }
                        int version = rows[number];
                        if (by == null || asked == null) {
                          acknowledge(number, version);
                          change.end();
                        } else {
                          InodeLeaseTable.ChangeLeaseInfo told =
                              change.end(isTaken ? asked.lease() : 0);
                          by.changed(number, version, asked, isTaken ? told : null);
                          after(1100, () -> acknowledge(number, version)); // another has seen it
                        }
                      }));
    }
  }

  private record Poll(
      long attempt, long asked, long term, long forgotten, boolean whole, long leaseTermMin) {}

  private record Known(int version, MetadataReadLeaseTracker.@Nullable LeaseStamp question) {}

  private final class Mount {
    final SessionId session;
    final MetadataReadLeaseTracker leases;
    final Map<Integer, Known> cache = new HashMap<>();
    private final LongSupplier clock;
    private long stoppedUntil;
    private long attempt;
    private long toldTerm;

    Mount(int session, double clockRate) {
      this.session = new SessionId(session);
      this.clock = () -> (long) (now * clockRate);
      this.leases = new MetadataReadLeaseTracker(clock);
      leases.useSession(this.session);
      poll(0, false, 0);
    }

    /** Does something when the mount runs. */
    void receive(Runnable what) {
      if (isLost()) {
        return;
      }
      after(delay(), () -> whenRunning(what));
    }

    void whenRunning(Runnable what) {
      if (stoppedUntil > now) {
        events.add(
            new Event(
                stoppedUntil + random.nextInt(3) * MILLI, numbers++, () -> whenRunning(what)));
      } else {
        what.run();
      }
    }

    Leader whomItTakesForTheLeader() {
      Leader before = former;
      return before != null && random.nextInt(3) == 0 ? before : leader;
    }

    void poll(long forgotten, boolean whole, long leaseTermMin) {
      send(new Poll(++attempt, clock.getAsLong(), toldTerm, forgotten, whole, leaseTermMin));
    }

    private void send(Poll poll) {
      if (!isLost()) {
        after(delay(), () -> whomItTakesForTheLeader().keepOpen(this, poll));
      }
      after(
          4000,
          () ->
              whenRunning(
                  () -> {
                    if (attempt == poll.attempt) {
                      send(poll); // without an answer it is sent again
                    }
                  }));
    }

    void answer(Poll poll, Runnable taken) {
      receive(
          () -> {
            if (attempt == poll.attempt) {
              attempt++;
              taken.run();
            }
          });
    }

    void tellWhole(long term) {
      leases.release(GROUP, term << 32);
      poll(0, true, term);
    }

    void told(long term) {
      toldTerm = term;
      poll(0, false, 0);
    }

    void renewed(
        Poll poll, InodeLeaseTable.LeaseRenewal renewal, InodeLeaseTable.PendingRecalls forget) {
      forget.inodes().forEach(leases::invalidate);
      if (!renewal.period().isZero()) {
        leases.accept(
            session,
            GROUP,
            renewal.lease(),
            MetadataReadLeaseTracker.expiry(poll.asked, renewal.period()));
      }
      poll(forget.number(), false, 0);
    }

    void heard(int number, int version, MetadataReadLeaseTracker.@Nullable LeaseStamp question) {
      cache.merge(
          number,
          new Known(version, question),
          (before, news) -> before.version > news.version ? before : news);
    }

    void change(int number) {
      List<InodeId> scope = changes % 2 == 0 ? List.of(inode(number)) : null;
      whomItTakesForTheLeader().change(number, this, leases.beginMutation(GROUP, scope));
      if (random.nextInt(3) == 0) { // another mount does so as well
        after(random.nextInt(8), () -> whomItTakesForTheLeader().change(number, null, null));
      }
    }

    /**
     * An answer to a change, which may be lost: then it is asked for again, or never comes.
     *
     * @param told null: it was not made
     */
    void changed(
        int number,
        int version,
        MetadataReadLeaseTracker.PendingMutation asked,
        InodeLeaseTable.@Nullable ChangeLeaseInfo told) {
      boolean isLost = isLost();
      boolean isAskedAgain = random.nextBoolean();
      after(
          isLost ? 4000 : delay(),
          () ->
              whenRunning(
                  () -> {
                    if (isLost && !isAskedAgain) {
                      leases.markInDoubt(asked);
                      return;
                    }
                    if (told == null) {
                      leases.completeMutation(asked, List.of());
                      return;
                    }
                    if (isLost) {
                      leases.invalidateScope(asked);
                      leases.completeMutation(asked, List.of());
                    } else {
                      MetadataReadLeaseTracker.LeaseStamp known =
                          leases.completeMutation(asked, told.changed());
                      boolean isLeased = told.lease() != 0 && told.notLeased().isEmpty();
                      heard(number, version, isLeased ? known : null);
                    }
                    acknowledge(number, version);
                  }));
    }

    void look(int number) {
      Known known = cache.get(number);
      if (known != null && known.question != null && known.question.isValidFor(inode(number))) {
        fromMemory++;
        assertThat(known.version)
            .as("inode %d at mount %s after %d ms", number, session, now / MILLI)
            .isGreaterThanOrEqualTo(acknowledged[number]);
        return;
      }
      asked++;
      MetadataReadLeaseTracker.LeaseStamp question = leases.stamp(GROUP);
      if (!isLost()) {
        after(
            delay(),
            () -> whomItTakesForTheLeader().read(this, number, question.lease(), question));
      }
    }
  }

  private void replaceLeader() {
    Leader replaced = leader;
    leader =
        new Leader(
            replaced.term + 1,
            replaced.rows.clone(),
            mounts.stream().map(mount -> mount.session).toList());
    former = replaced;
    after(
        random.nextInt(3) == 0 ? random.nextInt(20_000) : 0,
        () -> {
          replaced.leases.close();
          former = former == replaced ? null : former;
        });
  }

  private void step() {
    int number = random.nextInt(INODES);
    // Half of the inodes are looked at by one mount only, but changed by all.
    int its = number < INODES / 2 ? number % MOUNTS : random.nextInt(MOUNTS);
    Mount mount = mounts.get(its);
    int choice = random.nextInt(10_000);
    if (choice < 5) {
      replaceLeader();
    } else if (choice < 10) {
      mount.stoppedUntil = now + random.nextInt(25_000) * MILLI;
    } else if (choice < 80) {
      after(delay(), () -> mount.whomItTakesForTheLeader().change(number, null, null));
    } else if (choice < 110) {
      mount.whenRunning(() -> mount.change(number));
    } else {
      mount.whenRunning(() -> mount.look(number));
    }
    after(1 + random.nextInt(20), this::step);
  }

  static long[] seeds() {
    return TestSeed.range(10);
  }

  @ParameterizedTest
  @MethodSource("seeds")
  void what_is_answered_from_memory_is_as_new_as_what_was_acknowledged(long seed) {
    random = new Random(seed);
    for (int i = 1; i <= MOUNTS; i++) {
      mounts.add(new Mount(i, 0.96 + random.nextDouble() * 0.08));
    }
    step();
    long end = now + RUN_MILLIS * MILLI;
    while (now < end) {
      Event next = events.remove();
      now = next.time;
      next.what.run();
    }

    assertThat(fromMemory).as("answers from memory, of %d asked", asked).isGreaterThan(asked / 3);
    assertThat(changes).isGreaterThan(200);
    assertThat(Duration.ofNanos(longestChange))
        .as("a change waits for one lease, and a leader for those of earlier ones")
        .isLessThan(LeasePeriods.DEFAULT.metadata().plusSeconds(1));
  }
}
