package io.curvefs.simulation.namespace;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.locks.DelegatingLockClient;
import io.curvefs.client.meta.locks.LockClient;
import io.curvefs.client.meta.locks.LockContention;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.HeldFileLocks;
import io.curvefs.client.meta.session.MetadataReader;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.posix.LockList;
import io.curvefs.proto.FileLock;
import io.curvefs.proto.FileType;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.SetXattr;
import io.curvefs.simulation.Scenario;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;

/**
 * Hosts lock files in bursts, so that their mounts get delegations, and increment a counter in a
 * file while they hold its exclusive flock(2) lock. A lock is held from its grant until the mount
 * last confirms it, also across sessions. Such periods must not overlap for conflicting locks, no
 * increment may be lost, and no lock may remain in the end. Only a lock that a program has asked
 * for may deny a request or be listed, and a grant returns current attributes.
 */
public final class LockWorkload extends NamespaceWorkload {
  private static final ByteString COUNTER = ByteString.copyFromUtf8("user.counter");

  private final List<LockedFile> files = new ArrayList<>();
  private final Map<Kernel, DelegatingLockClient> clients = new HashMap<>();
  private long owners;

  private record Hold(String host, FileLock lock, long grantedAt, long confirmedAt) {
    boolean conflictsWith(Hold other) {
      return LockList.conflictsWith(lock, other.lock)
          && grantedAt < other.confirmedAt
          && other.grantedAt < confirmedAt;
    }
  }

  private static final class LockedFile {
    final InodeId id;
    final List<Hold> holds = new ArrayList<>();
    final Set<Long> counts = new HashSet<>();

    /** Each lock that was asked for, and when it was certainly gone. */
    final Map<FileLock, Long> wantedUntil = new LinkedHashMap<>();

    /** The version of the last acknowledged change that was made without a lock. */
    long version;

    /** Whether an increment has timed out, and so may be applied after its lock was released. */
    boolean hasLateIncrement;

    LockedFile(InodeId id) {
      this.id = id;
    }

    List<FileLock> wantedSince(long time) {
      return wantedUntil.keySet().stream().filter(lock -> wantedUntil.get(lock) >= time).toList();
    }
  }

  public LockWorkload(Scenario scenario) {
    super(scenario, "locks", 1); // a mount has one claim for each file
  }

  @Override
  void populate() throws ErrorCodeException {
    for (InodeId directory : createDirectories(1 + choose(4))) {
      LockedFile file = new LockedFile(observer.create(newEntry(directory), FileType.REGULAR));
      setCounter(observer.namespace(), file, 0);
      files.add(file);
    }
  }

  @Override
  void step(Kernel kernel) {
    LockedFile file = pick(files);
    DelegatingLockClient locks =
        clients.computeIfAbsent(kernel, host -> new DelegatingLockClient(host.namespace().locks()));
    switch (choose(6)) {
      case 0 -> list(locks, file);
      case 1 -> changeWithoutLock(kernel, file);
      default -> {
        for (int left = 1 + choose(8); left > 0; left--) {
          new Cycle(kernel, locks, file).run(left == 1);
        }
      }
    }
  }

  private void list(DelegatingLockClient locks, LockedFile file) {
    long began = simulation.nanos();
    attempt(
        "list",
        file.id,
        () -> {
          List<FileLock> listed = locks.remoteLocks(file.id);
          assertThat(file.wantedSince(began))
              .as("the locks that may be listed on %s", file.id)
              .containsAll(
                  listed.stream().map(one -> one.toBuilder().clearSession().build()).toList());
        });
  }

  private void changeWithoutLock(Kernel kernel, LockedFile file) {
    SetAttributes.Builder set =
        SetAttributes.newBuilder().setInode(file.id.value()).setMode(choose(0777));
    attempt(
        "chmod",
        file.id,
        () -> {
          long version = kernel.namespace().setAttributes(set).version();
          file.version = Math.max(file.version, version);
        });
  }

  /** Takes one or two locks, works, and releases them. */
  private final class Cycle {
    private final Kernel kernel;
    private final DelegatingLockClient locks;
    private final LockedFile file;
    private final List<FileLock> toRelease = new ArrayList<>();
    private final Map<FileLock, Long> grantedAt = new LinkedHashMap<>();
    private @Nullable HeldFileLocks claim;

    Cycle(Kernel kernel, DelegatingLockClient locks, LockedFile file) {
      this.kernel = kernel;
      this.locks = locks;
      this.file = file;
    }

    void run(boolean isLong) {
      for (int left = 1 + choose(2); left > 0; left--) {
        acquire(newLock());
      }
      if (claim == null) {
        return;
      }
      hold(claim, isLong ? Duration.ofSeconds(15) : Duration.ofMillis(400));
      toRelease.forEach(this::release);
      locks.end(claim);
    }

    private FileLock newLock() {
      FileLock.Builder lock =
          FileLock.newBuilder()
              .setOwner(++owners)
              .setType(simulation.chance(0.7) ? FileLock.Type.EXCLUSIVE : FileLock.Type.SHARED);
      int first = choose(3);
      return simulation.chance(0.5)
          ? lock.setFlock(true).setLast(LockList.END).build()
          : lock.setFirst(first).setLast(first + choose(2)).build();
    }

    private void acquire(FileLock lock) {
      long began = simulation.nanos();
      long version = file.version;
      file.wantedUntil.put(lock, Long.MAX_VALUE);
      Operation acquire =
          () -> {
            Attributes now;
            try {
              now = request(lock);
            } catch (ErrorCodeException e) {
              if (e.errorCode() == ErrorCode.EAGAIN) {
                assertThat(LockList.conflict(file.wantedSince(began), lock))
                    .as("the reason to deny %s on %s", lock, file.id)
                    .isNotNull();
              }
              throw e;
            }
            assertThat(now.version()).as("version at a grant").isGreaterThanOrEqualTo(version);
          };
      switch (attempt("lock", file.id, acquire, ErrorCode.EAGAIN, ErrorCode.EIO)) {
        case ACKNOWLEDGED -> {
          toRelease.add(lock);
          grantedAt.put(lock, simulation.nanos());
          if (simulation.nanos() == began) {
            simulation.count("locks.delegated");
          }
        }
        case REFUSED -> file.wantedUntil.put(lock, simulation.nanos());
        case UNKNOWN -> toRelease.add(lock);
      }
    }

    private Attributes request(FileLock lock) throws ErrorCodeException {
      if (claim != null) {
        return locks.set(claim, lock, LockContention.IMMEDIATE);
      }
      LockClient.FirstLockResult first = locks.first(file.id, lock, LockContention.IMMEDIATE);
      claim = first.claim();
      if (first.doubt() != null) {
        throw first.doubt();
      }
      return first.file();
    }

    private void hold(HeldFileLocks claim, Duration max) {
      LockClient fences = kernel.namespace().locks();
      Runnable work = () -> kernel.process().pause(simulation.between(Duration.ofMillis(50), max));
      if (grantedAt.keySet().stream()
          .anyMatch(lock -> lock.getFlock() && lock.getType() == FileLock.Type.EXCLUSIVE)) {
        fences.fence(file.id, claim);
        increment(kernel, file, claim, work);
      } else {
        work.run();
      }
      long now = simulation.nanos();
      attempt(
          "confirm",
          file.id,
          () -> {
            if (fences.holds(claim)) {
              grantedAt.forEach((lock, at) -> confirm(new Hold(kernel.toString(), lock, at, now)));
            } else {
              simulation.count("locks.lost");
            }
          });
      fences.fence(file.id, null);
    }

    private void confirm(Hold hold) {
      assertThat(file.holds).as("locks during %s", hold).noneMatch(hold::conflictsWith);
      file.holds.add(hold);
    }

    private void release(FileLock lock) {
      Operation unlock = () -> locks.set(claim, LockList.unlock(lock), LockContention.IMMEDIATE);
      Outcome outcome = Outcome.UNKNOWN;
      while (outcome != Outcome.ACKNOWLEDGED && !claim.isLost()) {
        outcome = attempt("unlock", file.id, unlock, ErrorCode.EIO);
      }
      if (grantedAt.containsKey(lock)) { // a request that timed out may still be applied
        file.wantedUntil.put(lock, simulation.nanos());
      }
    }
  }

  private void increment(Kernel kernel, LockedFile file, HeldFileLocks claim, Runnable work) {
    AtomicLong count = new AtomicLong();
    MetadataReader reads = kernel.meta().reads();
    Operation read = () -> count.set(Long.parseLong(reads.xattr(file.id, COUNTER).toStringUtf8()));
    if (attempt("read", file.id, read) != Outcome.ACKNOWLEDGED) {
      return;
    }
    work.run();
    long next = count.get() + 1;
    Operation write = () -> setCounter(kernel.namespace(), file, next);
    switch (attempt("increment", file.id, write, ErrorCode.EIO)) {
      case ACKNOWLEDGED ->
          assertThat(file.counts.add(next) || file.hasLateIncrement)
              .as("only one holder of the lock on %s writes %d", file.id, next)
              .isTrue();
      case REFUSED -> assertThat(claim.isLost()).as("the lock on %s is lost", file.id).isTrue();
      case UNKNOWN -> file.hasLateIncrement = true;
    }
  }

  private static void setCounter(NamespaceClient namespace, LockedFile file, long count)
      throws ErrorCodeException {
    namespace.setXattr(
        SetXattr.newBuilder()
            .setInode(file.id.value())
            .setName(COUNTER)
            .setValue(ByteString.copyFromUtf8(Long.toString(count))));
  }

  @Override
  void checkFinalState() throws Exception {
    for (LockedFile file : files) {
      scenario.await(
          "no lock remains on " + file.id,
          () -> observer.namespace().locks().of(file.id).isEmpty());
    }
  }
}
