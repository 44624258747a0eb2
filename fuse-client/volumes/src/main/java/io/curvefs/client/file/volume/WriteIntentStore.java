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
   * Stores an intent.
   *
   * @param basis null unless the blocks belong to a file
   */
  StoredIntent put(int group, WriteIntent intent, @Nullable IntentBasis basis)
      throws ErrorCodeException;

  void end(int group, EndWriteIntents end) throws ErrorCodeException;

  /** Whether the session's lease is certainly valid now. Never waits. */
  boolean isCurrent(SessionId session);
}
