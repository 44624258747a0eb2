package io.curvefs.simulation;

import static io.curvefs.simulation.ScriptedCluster.name;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.simulation.EntryHook.Step;
import io.curvefs.metaserver.simulation.SimulatedRaft.Uncommitted;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.proto.FileType;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Whiteout;
import io.curvefs.runtime.simulation.SimulatedProcess;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Stops a rename across groups after each step of each log entry of its two-phase commit. */
@Tag("extended")
class TwoPhaseCommitTest {
  private static final Duration DOWNTIME = Duration.ofSeconds(1);

  /** The log entries of a transaction, in order. */
  private enum Entry {
    RENAME_LOCK,
    PREPARE,
    DECISION,
    FINISH,
    FORGET;

    boolean matches(LogEntry entry) {
      boolean isLock =
          entry.getPrepare().getEffectsList().stream()
              .anyMatch(effect -> effect.hasHoldRenameLock());
      return switch (this) {
        case RENAME_LOCK -> isLock;
        case PREPARE -> entry.hasPrepare() && !isLock;
        case DECISION -> entry.getMutation().hasDecision();
        case FINISH -> entry.hasFinish();
        case FORGET -> entry.hasForget();
      };
    }
  }

  enum Fault {
    HOME_CRASHES,
    HOME_LOSES_ITS_UNCOMMITTED_ENTRIES,
    HOME_IS_DEPOSED_AND_ITS_ENTRIES_COMMIT,
    PARTICIPANT_CRASHES
  }

  @ParameterizedTest
  @EnumSource
  void a_rename_is_applied_once_and_leaves_no_transaction_behind(Fault fault) {
    ScriptedCluster.run(
        3,
        test -> {
          Rename rename = new Rename(test);
          for (Entry entry : Entry.values()) {
            for (Step step : Step.values()) {
              rename.runWithFault(entry, step, fault, false);
            }
          }
        });
  }

  @ParameterizedTest
  @EnumSource
  void a_rename_leaves_exactly_one_whiteout(Fault fault) {
    ScriptedCluster.run(
        3,
        test -> {
          Rename rename = new Rename(test);
          for (Entry entry : List.of(Entry.PREPARE, Entry.DECISION)) {
            for (Step step : Step.values()) {
              rename.runWithFault(entry, step, fault, true);
            }
          }
        });
  }

  /** Moves a directory back and forth between two parents in different groups. */
  private static final class Rename {
    private final ScriptedCluster test;
    private final NamespaceClient namespace;
    private final InodeId moved;
    private InodeId from;
    private InodeId to;

    Rename(ScriptedCluster test) throws Exception {
      this.test = test;
      namespace = test.observer.namespace();
      from = test.create(InodeId.ROOT, "parent", FileType.DIRECTORY);
      to = from;
      for (int i = 0; groupOf(to).equals(groupOf(from)); i++) {
        to = test.create(InodeId.ROOT, "parent" + i, FileType.DIRECTORY);
      }
      moved = test.create(from, "moved", FileType.DIRECTORY);
    }

    private RaftGroupId groupOf(InodeId inode) throws ErrorCodeException {
      return test.observer.meta().groupOf(inode);
    }

    void runWithFault(Entry entry, Step step, Fault fault, boolean leavesWhiteout)
        throws Exception {
      String what = fault + " when " + entry + " is " + step;
      RaftGroupId home = groupOf(from);
      RaftGroupId participant = groupOf(to);
      test.until("all transactions end", this::isIdle);
      while (test.raft.leader(home).equals(test.raft.leader(participant))) {
        test.raft.depose(participant, Uncommitted.LOST);
      }
      CompletableFuture<Boolean> injected =
          test.after(step, entry::matches, () -> inject(fault, home, participant));

      // A second execution would fail with EEXIST or ENOENT.
      if (leavesWhiteout) {
        namespace
            .mutator()
            .renameWithWhiteout(
                from, name("moved"), to, name("moved"), Whiteout.getDefaultInstance(), false);
        assertThat(namespace.attributes(namespace.child(from, name("moved"))).type())
            .as(what)
            .isEqualTo(FileType.CHARACTER_DEVICE);
        namespace.mutator().unlink(from, name("moved"));
      } else {
        namespace.mutator().renameNoReplace(from, name("moved"), to, name("moved"));
      }

      assertThat(namespace.fetchChild(to, name("moved"))).as(what).isEqualTo(moved);
      assertThatThrownBy(() -> namespace.fetchChild(from, name("moved")), what)
          .isInstanceOfSatisfying(
              ErrorCodeException.class, e -> assertThat(e.errorCode()).isEqualTo(ErrorCode.ENOENT));
      test.until("the fault occurs: " + what, injected::isDone);
      test.until("the transaction ends: " + what, this::isIdle);
      test.checkRows();
      InodeId source = from;
      from = to;
      to = source;
    }

    private void inject(Fault fault, RaftGroupId home, RaftGroupId participant) {
      switch (fault) {
        case HOME_CRASHES -> crashLeader(home);
        case HOME_LOSES_ITS_UNCOMMITTED_ENTRIES -> test.raft.depose(home, Uncommitted.LOST);
        case HOME_IS_DEPOSED_AND_ITS_ENTRIES_COMMIT ->
            test.raft.depose(home, Uncommitted.COMMITTED);
        case PARTICIPANT_CRASHES -> crashLeader(participant);
      }
    }

    private void crashLeader(RaftGroupId group) {
      SimulatedProcess leader = test.raft.leader(group).orElseThrow();
      test.cluster.servers().stream()
          .filter(server -> server.process().equals(leader))
          .findAny()
          .orElseThrow()
          .crash(DOWNTIME);
    }

    private boolean isIdle() {
      int fileSystem = test.observer.meta().fileSystem().getId();
      return test.cluster.isReady()
          && test.raft.isCaughtUp()
          && test.cluster.dataGroups().stream()
              .map(test.cluster::rows)
              .allMatch(
                  rows ->
                      Stream.of(
                              RowKeys.prepared(),
                              RowKeys.decisions(),
                              RowKeys.lock(new byte[0]),
                              RowKeys.renameLock(fileSystem))
                          .allMatch(prefix -> rows.scan(prefix, null, 1).isEmpty()));
    }
  }
}
