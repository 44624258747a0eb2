package io.curvefs.simulation.namespace;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.HeldFileLocks;
import io.curvefs.client.meta.LockClient;
import io.curvefs.client.meta.MetadataReader;
import io.curvefs.client.meta.NamespaceClient;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileLock;
import io.curvefs.proto.FileType;
import io.curvefs.proto.SetXattr;
import io.curvefs.simulation.Scenario;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;

/**
 * Hosts lock files, and increment a counter in a file while they hold its exclusive lock. A lock is
 * held from its grant until the mount last confirms it, also across sessions. Such periods must not
 * overlap for conflicting locks, no increment may be lost, and no lock may remain in the end.
 */
public final class LockWorkload extends NamespaceWorkload {
  private static final ByteString COUNTER = ByteString.copyFromUtf8("user.counter");

  private final List<LockedFile> files = new ArrayList<>();

  private record Hold(String host, FileLock.Type type, long grantedAt, long confirmedAt) {
    boolean conflictsWith(Hold other) {
      return (type == FileLock.Type.EXCLUSIVE || other.type == FileLock.Type.EXCLUSIVE)
          && grantedAt < other.confirmedAt
          && other.grantedAt < confirmedAt;
    }
  }

  private static final class LockedFile {
    final InodeId id;
    final List<Hold> holds = new ArrayList<>();
    final Set<Long> counts = new HashSet<>();

    /** Whether an increment has timed out, and so may be applied after its lock was released. */
    boolean hasLateIncrement;

    LockedFile(InodeId id) {
      this.id = id;
    }
  }

  public LockWorkload(Scenario scenario) {
    super(scenario, "locks", 1); // a mount has one claim for each file
  }

  @Override
  void populate() throws ErrorCodeException {
    for (InodeId directory : createDirectories(1 + choose(2))) {
      LockedFile file = new LockedFile(observer.create(newEntry(directory), FileType.REGULAR));
      setCounter(observer.namespace(), file, 0);
      files.add(file);
    }
  }

  @Override
  void step(Kernel kernel) {
    LockedFile file = pick(files);
    LockClient locks = kernel.namespace().locks();
    FileLock lock = lock(simulation.chance(0.7) ? FileLock.Type.EXCLUSIVE : FileLock.Type.SHARED);
    AtomicReference<LockClient.FirstLockResult> first = new AtomicReference<>();
    Operation acquire =
        () -> {
          first.set(locks.first(file.id, lock));
          if (first.get().doubt() != null) {
            throw first.get().doubt();
          }
        };
    if (attempt("lock", file.id, acquire, ErrorCode.EAGAIN) == Outcome.ACKNOWLEDGED) {
      hold(kernel, file, lock.getType(), first.get().claim());
    }
    if (first.get() != null) {
      release(locks, file, first.get().claim());
    }
  }

  private static FileLock lock(FileLock.Type type) {
    return FileLock.newBuilder().setOwner(1).setType(type).setLast(Long.MAX_VALUE).build();
  }

  private void hold(Kernel kernel, LockedFile file, FileLock.Type type, HeldFileLocks claim) {
    long grantedAt = simulation.nanos();
    LockClient locks = kernel.namespace().locks();
    if (type == FileLock.Type.EXCLUSIVE) {
      locks.fence(file.id, claim);
      increment(kernel, file, claim);
    } else {
      work(kernel);
    }
    Hold hold = new Hold(kernel.toString(), type, grantedAt, simulation.nanos());
    attempt(
        "confirm",
        file.id,
        () -> {
          if (locks.holds(claim)) {
            assertThat(file.holds).as("locks during %s", hold).noneMatch(hold::conflictsWith);
            file.holds.add(hold);
          } else {
            simulation.count("locks.lost");
          }
        });
    locks.fence(file.id, null);
  }

  private void work(Kernel kernel) {
    kernel.process().pause(simulation.between(Duration.ofMillis(50), Duration.ofSeconds(15)));
  }

  private void increment(Kernel kernel, LockedFile file, HeldFileLocks claim) {
    AtomicLong count = new AtomicLong();
    MetadataReader reads = kernel.namespace().meta().reads();
    Operation read = () -> count.set(Long.parseLong(reads.xattr(file.id, COUNTER).toStringUtf8()));
    if (attempt("read", file.id, read) != Outcome.ACKNOWLEDGED) {
      return;
    }
    work(kernel);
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

  private void release(LockClient locks, LockedFile file, HeldFileLocks claim) {
    Operation unlock = () -> locks.set(claim, lock(FileLock.Type.NONE));
    Outcome outcome = Outcome.UNKNOWN;
    while (outcome != Outcome.ACKNOWLEDGED && !claim.isLost()) {
      outcome = attempt("unlock", file.id, unlock, ErrorCode.EIO);
    }
    locks.end(claim);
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
