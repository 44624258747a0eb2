package io.curvefs.metaserver.rebuild;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.metaserver.state.DataGroupStateMachine;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.SalvageKeys;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.Effect;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Mutation;
import io.curvefs.proto.Outcome;
import io.curvefs.runtime.time.WallClock;
import java.nio.ByteBuffer;
import java.util.function.Consumer;

/**
 * The rows of a data group during a rebuild. Repairs are log entries for the ordinary state
 * machine, which keeps the counters and indexes correct.
 *
 * @param writer stores changes in {@code rows}
 */
record RebuiltGroup(int id, RowView rows, Consumer<WriteSet> writer, WallClock clock) {
  long appliedIndex() {
    byte[] stored = rows.get(RowKeys.appliedIndex());
    return stored == null ? 0 : ByteBuffer.wrap(stored).getLong();
  }

  /** Whether the group may have lost rows. */
  boolean isSalvaged() {
    return rows.get(SalvageKeys.marker()) != null;
  }

  void deleteAll(byte[] prefix) {
    rows.forEachRow(prefix, row -> change(changes -> changes.delete(row.key())));
  }

  /** Advances the applied index, and returns it. */
  @CanIgnoreReturnValue
  long skipEntries(long count) {
    long index = appliedIndex() + count;
    change(
        changes ->
            changes.put(
                RowKeys.appliedIndex(), ByteBuffer.allocate(Long.BYTES).putLong(index).array()));
    return index;
  }

  void change(Consumer<WriteSet> change) {
    WriteSet changes = new WriteSet(rows);
    change.accept(changes);
    writer.accept(changes);
  }

  @CanIgnoreReturnValue
  Outcome apply(LogEntry.Builder entry) {
    long index = skipEntries(1);
    WriteSet changes = new WriteSet(rows);
    Outcome outcome =
        new DataGroupStateMachine().apply(entry.setTime(clock.now()).build(), index, changes);
    if (outcome.getKind() != Outcome.Kind.APPLIED && outcome.getKind() != Outcome.Kind.MORE) {
      throw new IllegalStateException(
          "group %d rejects a repair with %s: %s".formatted(id, outcome.getKind(), entry));
    }
    writer.accept(changes);
    return outcome;
  }

  void apply(int fileSystem, Effect.Builder effect) {
    apply(
        LogEntry.newBuilder()
            .setMutation(
                Mutation.newBuilder()
                    .setFileSystem(fileSystem)
                    .setVersionEpoch(clock.idSeconds())
                    .addEffects(effect)));
  }
}
