package io.curvefs.simulation;

import static io.curvefs.simulation.ScriptedCluster.entry;
import static io.curvefs.simulation.ScriptedCluster.name;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.curvefs.client.meta.lease.KernelNameTracker;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.namespace.NamespaceMutator;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.simulation.SimulatedRaft.Uncommitted;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Whiteout;
import io.curvefs.runtime.simulation.SimulatedProcess;
import java.time.Duration;
import java.util.concurrent.Callable;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/**
 * A host removes a name that its kernel has pinned. The kernel may resolve it until the pin
 * expires, so another host must not reuse the name earlier. All times are simulated.
 */
@Tag("extended")
class ReusedNameTest {
  private static final ByteString NAME = name("pinned");

  /** Longer than any call that does not wait for a pin. */
  private static final long NO_WAIT_NANOS = Duration.ofMillis(500).toNanos();

  /** Requests carry whole milliseconds. */
  private static final long PIN_NANOS = KernelNameTracker.LIFETIME_NANOS - 2_000_000;

  enum Removal {
    UNLINK,
    UNLINK_OF_AN_INODE_IN_ANOTHER_GROUP,
    RMDIR,
    RENAME,
    RENAME_TO_ANOTHER_GROUP,
    REPLACE,
    REPLACE_FROM_ANOTHER_GROUP,
    EXCHANGE,
    WHITEOUT,
    WHITEOUT_TO_ANOTHER_GROUP,
    RENAME_AND_UNLINK
  }

  enum Reuse {
    CREATE_OR_UNLINK,
    RENAME,
    RENAME_FROM_ANOTHER_GROUP
  }

  @ParameterizedTest
  @EnumSource
  void another_host_reuses_the_name_only_after_the_pin_has_expired(Reuse reuse) {
    ScriptedCluster.run(
        1,
        test -> {
          Hosts hosts = new Hosts(test);
          for (Removal removal : Removal.values()) {
            long pinnedAt = hosts.prepareAndPin(removal);
            ByteString removed = hosts.remove(removal);
            assertThat(hosts.since(pinnedAt)).as("the removal").isLessThan(NO_WAIT_NANOS);
            hosts.reuse(removed, reuse);
            assertThat(hosts.since(pinnedAt))
                .as(removal.name())
                .isBetween(PIN_NANOS, PIN_NANOS + 2 * NO_WAIT_NANOS);
          }
        });
  }

  @Test
  void a_new_leader_learns_of_the_pin() {
    ScriptedCluster.run(
        3,
        test -> {
          Hosts hosts = new Hosts(test);
          long pinnedAt = hosts.prepareAndPin(Removal.UNLINK);
          hosts.remove(Removal.UNLINK);
          test.raft.depose(hosts.groupOf(hosts.directory), Uncommitted.COMMITTED);
          hosts.reuse(NAME, Reuse.CREATE_OR_UNLINK);
          assertThat(hosts.since(pinnedAt)).isGreaterThan(PIN_NANOS);
        });
  }

  @Test
  void the_remover_and_other_names_do_not_wait() {
    ScriptedCluster.run(
        1,
        test -> {
          Hosts hosts = new Hosts(test);
          long pinnedAt = hosts.prepareAndPin(Removal.UNLINK);
          hosts.remove(Removal.UNLINK);
          NamespaceMutator remover = hosts.remover.mutator();
          hosts.onRemover(() -> remover.create(entry(hosts.directory, "pinned", FileType.REGULAR)));
          hosts.onRemover(
              () -> {
                remover.unlink(hosts.directory, name("other")); // which was never pinned
                return true;
              });
          test.create(hosts.directory, "other", FileType.REGULAR);
          test.create(hosts.directory, "new", FileType.REGULAR);
          assertThat(hosts.since(pinnedAt)).isLessThan(NO_WAIT_NANOS);
        });
  }

  /** The remover, the observer as the other host, and two directories in different groups. */
  private static final class Hosts {
    private final ScriptedCluster test;
    private final SimulatedProcess process;
    private final NamespaceClient remover;
    private final NamespaceMutator other;
    private InodeId directory = InodeId.ROOT;
    private InodeId distant = InodeId.ROOT;
    private int directories;

    Hosts(ScriptedCluster test) throws Exception {
      this.test = test;
      process = test.simulation.newProcess("remover", 0);
      remover = test.mount(process, true).namespace();
      other = test.observer.namespace().mutator();
    }

    RaftGroupId groupOf(InodeId inode) throws ErrorCodeException {
      return test.observer.meta().groupOf(inode);
    }

    private InodeId newDirectory() throws ErrorCodeException {
      return test.create(InodeId.ROOT, "directory" + directories++, FileType.DIRECTORY);
    }

    @CanIgnoreReturnValue
    <T> T onRemover(Callable<T> call) throws Exception {
      return test.await(test.start(process, call));
    }

    long since(long nanos) {
      return test.simulation.nanos() - nanos;
    }

    /** Creates the names in new directories, and returns the time of the pin. */
    long prepareAndPin(Removal removal) throws Exception {
      directory = newDirectory();
      do {
        distant = newDirectory();
      } while (groupOf(distant).equals(groupOf(directory)));
      boolean isDistant = removal == Removal.UNLINK_OF_AN_INODE_IN_ANOTHER_GROUP;
      FileType type = removal == Removal.RMDIR ? FileType.DIRECTORY : FileType.REGULAR;
      InodeId child = test.create(isDistant ? distant : directory, "pinned", type);
      if (isDistant) {
        other.rename(distant, NAME, directory, NAME);
      }
      for (String source : new String[] {"other", "reused"}) {
        test.create(directory, source, FileType.REGULAR);
        test.create(distant, source, FileType.REGULAR);
      }
      onRemover(() -> remover.freshAttributes(directory)); // asks for leases
      onRemover(() -> remover.freshAttributes(distant));
      test.pause(Duration.ofSeconds(25));
      onRemover(() -> remover.attributes(remover.child(directory, NAME)));
      assertThat(remover.pinName(directory, NAME, child, null, () -> {})).isTrue();
      return test.simulation.nanos();
    }

    /** Returns the name under which the kernel last had the pin. */
    @CanIgnoreReturnValue
    ByteString remove(Removal removal) throws Exception {
      NamespaceMutator mutator = remover.mutator();
      ByteString moved = name("moved");
      return onRemover(
          () -> {
            switch (removal) {
              case UNLINK, UNLINK_OF_AN_INODE_IN_ANOTHER_GROUP -> mutator.unlink(directory, NAME);
              case RMDIR -> mutator.removeDirectory(directory, NAME);
              case RENAME -> mutator.rename(directory, NAME, directory, moved);
              case RENAME_TO_ANOTHER_GROUP -> mutator.rename(directory, NAME, distant, moved);
              case REPLACE -> mutator.rename(directory, name("other"), directory, NAME);
              case REPLACE_FROM_ANOTHER_GROUP ->
                  mutator.rename(distant, name("other"), directory, NAME);
              case EXCHANGE -> mutator.exchange(directory, name("other"), directory, NAME);
              case WHITEOUT ->
                  mutator.renameWithWhiteout(
                      directory, NAME, directory, moved, Whiteout.getDefaultInstance(), true);
              case WHITEOUT_TO_ANOTHER_GROUP ->
                  mutator.renameWithWhiteout(
                      directory, NAME, distant, moved, Whiteout.getDefaultInstance(), true);
              case RENAME_AND_UNLINK -> {
                mutator.rename(directory, NAME, directory, moved);
                mutator.unlink(directory, moved);
                return moved;
              }
            }
            return NAME;
          });
    }

    void reuse(ByteString name, Reuse reuse) throws ErrorCodeException {
      switch (reuse) {
        case CREATE_OR_UNLINK -> {
          if (test.observer.namespace().fetchChildOrNull(directory, name) != null) {
            other.unlink(directory, name);
          } else {
            test.create(directory, name.toStringUtf8(), FileType.REGULAR);
          }
        }
        case RENAME -> other.rename(directory, name("reused"), directory, name);
        case RENAME_FROM_ANOTHER_GROUP -> other.rename(distant, name("reused"), directory, name);
      }
    }
  }
}
