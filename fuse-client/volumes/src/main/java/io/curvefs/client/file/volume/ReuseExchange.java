package io.curvefs.client.file.volume;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.StoredReuseRecord;
import io.curvefs.proto.SyncReuse;
import io.curvefs.proto.SyncReuseReply;
import io.curvefs.proto.Volume;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.space.ReuseSlot;
import io.curvefs.space.device.BlockDevice;
import java.io.IOException;
import java.time.Duration;
import java.util.List;

/**
 * Reads and writes the reuse records of one Raft group as its leader asks. The leader decides what
 * they contain.
 *
 * @param volumes those that this host reaches
 */
public record ReuseExchange(
    Leader leader,
    List<Volume> volumes,
    DeviceAccess devices,
    Duration quarantine,
    Scheduler scheduler) {
  static final Duration PAUSE = Duration.ofMillis(100);

  /** Limits one call, because a leader under churn always has more to write. */
  private static final int STEPS_MAX = 3;

  /** Sends one step. May retry. */
  @FunctionalInterface
  public interface Leader {
    SyncReuseReply sync(SyncReuse request) throws IOException;
  }

  /** Runs an operation on an open volume. */
  @FunctionalInterface
  public interface DeviceAccess {
    StoredReuseRecord use(int volume, RecordOperation operation) throws IOException;
  }

  /** Reads or writes a record. */
  @FunctionalInterface
  public interface RecordOperation {
    StoredReuseRecord run(BlockDevice device) throws IOException;
  }

  /** Does what the leader has to do now, and returns whether it has finished with any restore. */
  public boolean run() throws IOException {
    List<Integer> numbers = volumes.stream().map(Volume::getNumber).toList();
    BlockMapTtl freshness = new BlockMapTtl(quarantine, scheduler::bootNanos);
    SyncReuse.Builder request = SyncReuse.newBuilder().addAllVolumes(numbers);
    for (int step = 1; ; step++) {
      long requestedAt = scheduler.bootNanos();
      SyncReuseReply reply = leader.sync(request.build());
      if (reply.getToReadCount() + reply.getToWriteCount() == 0) {
        return !reply.getSettling();
      }
      request.clearRead().clearWritten().setTerm(reply.getTerm());
      ReuseSlot slot = new ReuseSlot(reply.getSlot());
      for (int number : reply.getToReadList()) {
        Volume volume = volumes.get(numbers.indexOf(number));
        request.addRead(
            devices.use(number, device -> read(device, volume, slot, reply.getSettling())));
      }
      for (StoredReuseRecord next : reply.getToWriteList()) {
        Volume volume = volumes.get(numbers.indexOf(next.getVolume()));
        request.addWritten(
            devices.use(
                next.getVolume(),
                device -> {
                  new ReuseRecordCopies(device, volume, slot)
                      .write(next.getRecord(), () -> freshness.mayChange(requestedAt));
                  return next.toBuilder()
                      .setRecord(next.getRecord().toBuilder().clearReleased())
                      .build();
                }));
      }
      if (step == STEPS_MAX) {
        // Only a report: a write that is handed out and left undone would block other clients.
        return !leader.sync(request.clearVolumes().build()).getSettling() && !reply.getSettling();
      }
    }
  }

  private static StoredReuseRecord read(
      BlockDevice device, Volume volume, ReuseSlot slot, boolean isRestored) throws IOException {
    StoredReuseRecord.Builder own = new ReuseRecordCopies(device, volume, slot).read().toBuilder();
    if (isRestored && !slot.equals(ReuseSlot.FIRST)) {
      StoredReuseRecord first = new ReuseRecordCopies(device, volume, ReuseSlot.FIRST).read();
      own.addAllFirstForkGroups(first.getRecord().getForkGroupsList());
    }
    return own.build();
  }

  /**
   * Repeats {@link #run} until it returns true.
   *
   * @throws ErrorCodeException BUSY after the deadline
   */
  public void settle(Deadline deadline) throws IOException {
    while (!run()) {
      if (deadline.hasPassed() || Thread.currentThread().isInterrupted()) {
        throw new ErrorCodeException(
            ErrorCode.BUSY, "the restored files are still being compared with the volumes");
      }
      scheduler.pause(PAUSE);
    }
  }
}
