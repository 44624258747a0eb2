package io.curvefs.client.file.volume;

import io.curvefs.id.SessionId;
import io.curvefs.space.BlockRange;
import java.util.List;

/**
 * Reserved blocks and the session that owns them.
 *
 * @param number the sequence number of the last grant before they were taken
 */
record ReservedRanges(SessionId session, long number, List<BlockRange> ranges) {
  /**
   * Returns other ranges with the same session and grant number; they must come from this or an
   * earlier take.
   */
  ReservedRanges part(List<BlockRange> some) {
    return new ReservedRanges(session, number, some);
  }
}
