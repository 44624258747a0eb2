package io.curvefs.metaserver.coordinator.table;

import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.UnownedBucketMarker;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.AdvanceSmallWrites;
import io.curvefs.proto.CoordinatorOutcome;
import io.curvefs.proto.CoordinatorOutcome.Kind;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.Session;
import io.curvefs.proto.SetSessionSupport;
import io.curvefs.proto.SetSmallWrites;
import io.curvefs.proto.SmallWrites;
import io.curvefs.proto.SmallWrites.State;
import io.curvefs.slice.SmallWritesStates;

/**
 * Applies the log entries that concern small writes. Deterministic.
 *
 * <p>Invariant: a file system has a session that cannot read inline blocks only in the state
 * DRAINED.
 */
public final class SmallWritesChanges {
  private SmallWritesChanges() {}

  /** Returns a new file system with small writes switched on. */
  public static FileSystem enabledFromStart(FileSystem fileSystem) {
    SmallWrites.Builder setting = SmallWrites.newBuilder().setEnabled(true);
    if (UnownedBucketMarker.of(fileSystem) == null) {
      setting.setState(State.ACTIVE).setEpoch(1);
    }
    return fileSystem.toBuilder().setSmallWrites(setting).build();
  }

  /** Whether the invariant permits a session with or without support for inline blocks. */
  static boolean admits(FileSystem fileSystem, boolean inlineBlocks) {
    return inlineBlocks || SmallWritesStates.isDrained(fileSystem);
  }

  public static boolean mayActivate(FileSystem fileSystem, CoordinatorTables tables) {
    return fileSystem.getSmallWrites().getEnabled()
        && UnownedBucketMarker.of(fileSystem) == null
        && tables.sessionsOf(fileSystem.getId()).stream().allMatch(Session::getInlineBlocks);
  }

  static CoordinatorOutcome set(SetSmallWrites set, CoordinatorTables tables, WriteSet rows) {
    FileSystem fileSystem = tables.fileSystem(set.getFileSystem());
    if (fileSystem == null) {
      return CoordinatorStateMachine.outcome(Kind.NOT_FOUND);
    }
    if (set.getEnabled() && !SmallWritesStates.isEligible(fileSystem)) {
      return CoordinatorStateMachine.outcome(Kind.WRONG_STATE);
    }
    return put(fileSystem, switched(fileSystem.getSmallWrites(), set.getEnabled()), tables, rows);
  }

  /** Switches small writes off if a changed bucket configuration rules them out. */
  static FileSystem.Builder disabledIfIneligible(FileSystem.Builder fileSystem) {
    return fileSystem.hasSmallWrites() && !SmallWritesStates.isEligible(fileSystem.build())
        ? fileSystem.setSmallWrites(switched(fileSystem.getSmallWrites(), false))
        : fileSystem;
  }

  private static SmallWrites.Builder switched(SmallWrites now, boolean enabled) {
    SmallWrites.Builder next = now.toBuilder().setEnabled(enabled);
    return !enabled && now.getState() == State.ACTIVE ? next.setState(State.DRAINING) : next;
  }

  static CoordinatorOutcome advance(
      AdvanceSmallWrites advance, CoordinatorTables tables, WriteSet rows) {
    FileSystem fileSystem = tables.fileSystem(advance.getFileSystem());
    if (fileSystem == null) {
      return CoordinatorStateMachine.outcome(Kind.NOT_FOUND);
    }
    SmallWrites now = fileSystem.getSmallWrites();
    if (now.getState() != advance.getFrom().getState()
        || now.getEpoch() != advance.getFrom().getEpoch()
        || (now.getState() == State.DRAINED && !mayActivate(fileSystem, tables))) {
      return CoordinatorStateMachine.outcome(Kind.WRONG_STATE);
    }
    SmallWrites.Builder next =
        switch (now.getState()) {
          case ACTIVE -> now.toBuilder().setState(State.DRAINING);
          case DRAINING -> now.toBuilder().setState(State.DRAINED);
          case DRAINED -> now.toBuilder().setState(State.ACTIVE).setEpoch(now.getEpoch() + 1);
          case UNRECOGNIZED -> throw new IllegalStateException("a state of a newer version");
        };
    return put(fileSystem, next, tables, rows);
  }

  static CoordinatorOutcome setSupport(
      SetSessionSupport set, CoordinatorTables tables, WriteSet rows) {
    Session session = tables.session(set.getSession());
    FileSystem fileSystem = session == null ? null : tables.fileSystem(session.getFileSystem());
    if (session == null || fileSystem == null) {
      return CoordinatorStateMachine.outcome(Kind.NOT_FOUND);
    }
    if (!admits(fileSystem, set.getInlineBlocks())) {
      return CoordinatorStateMachine.outcome(Kind.NOT_DRAINED);
    }
    rows.put(
        RowKeys.liveSession(session.getId()),
        session.toBuilder().setInlineBlocks(set.getInlineBlocks()));
    return CoordinatorStateMachine.done(session.getId());
  }

  private static CoordinatorOutcome put(
      FileSystem fileSystem, SmallWrites.Builder next, CoordinatorTables tables, WriteSet rows) {
    CoordinatorStateMachine.put(rows, fileSystem.toBuilder().setSmallWrites(next));
    CoordinatorStateMachine.nextEpoch(tables, rows); // mounts need the new state
    return CoordinatorStateMachine.done(fileSystem.getId());
  }
}
