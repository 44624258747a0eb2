package io.curvefs.client.file.volume;

import io.curvefs.client.meta.session.BlockReservationClient.StoredIntent;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.SessionId;
import io.curvefs.proto.EndWriteIntents;
import io.curvefs.proto.IntentBasis;
import io.curvefs.proto.WriteIntent;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.slice.HoldStates;
import org.jspecify.annotations.Nullable;

/** Stores write intents in the metaservers, and writes the reuse records that they ask for. */
record RpcWriteIntentStore(MetaClient meta, HeldSpaceClient held, ReuseRecorder reuse)
    implements WriteIntentStore {
  /** The leader may need one step to read a record, and one to write it. */
  private static final int STEPS_WITHOUT_PAUSE = 2;

  @Override
  public StoredIntent put(int group, WriteIntent intent, @Nullable IntentBasis basis)
      throws ErrorCodeException {
    if (basis != null) { // an append in place can reach the data of a later backup
      reuse.awaitFork(new RaftGroupId(group));
    }
    Deadline deadline = Deadline.in(meta.scheduler(), meta.reads().operationTimeout());
    for (int step = 0; ; step++) {
      StoredIntent reply = meta.space().putIntent(new RaftGroupId(group), intent, basis);
      if (reply.unrecordedVolumes().stream()
          .noneMatch(volume -> reuse.workingVolumes().contains(volume))) {
        return reply;
      }
      if (deadline.hasPassed() || Thread.currentThread().isInterrupted()) {
        throw new ErrorCodeException(
            ErrorCode.BUSY,
            "the first overwrite of a file after a backup is not yet recorded on the volumes "
                + reply.unrecordedVolumes());
      }
      if (step >= STEPS_WITHOUT_PAUSE) {
        meta.scheduler().pause(ReuseExchange.PAUSE);
      }
      reuse.record(group);
    }
  }

  @Override
  public void end(int group, EndWriteIntents end) throws ErrorCodeException {
    held.end(group, end);
  }

  @Override
  public boolean isCurrent(SessionId session) {
    return meta.space().isCurrent(session);
  }

  @Override
  public long backupInProgress() {
    return HoldStates.backupInProgress(meta.fileSystem().getHolds());
  }
}
