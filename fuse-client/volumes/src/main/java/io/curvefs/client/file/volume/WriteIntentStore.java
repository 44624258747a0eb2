package io.curvefs.client.file.volume;

import io.curvefs.client.meta.session.BlockReservationClient.StoredIntent;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.SessionId;
import io.curvefs.proto.EndWriteIntents;
import io.curvefs.proto.IntentBasis;
import io.curvefs.proto.WriteIntent;
import org.jspecify.annotations.Nullable;

/**
 * The metaservers' table of write intents. Thread-safe. Every call has a timeout and can be
 * repeated; one that failed may still be applied.
 */
interface WriteIntentStore {

  /**
   * Stores an intent. If it allows overwrites, the reuse records of all working volumes list its
   * file afterwards, where that is needed.
   *
   * @param basis null unless the blocks belong to a file
   */
  StoredIntent put(int group, WriteIntent intent, @Nullable IntentBasis basis)
      throws ErrorCodeException;

  void end(int group, EndWriteIntents end) throws ErrorCodeException;

  /** Whether the session's lease is certainly valid now. Never waits. */
  boolean isCurrent(SessionId session);

  /** Returns the hold of the newest backup that is known to be in progress, or 0. Never waits. */
  long backupInProgress();
}
