package io.curvefs.client.file;

import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileSpan;
import io.curvefs.proto.GetInodes;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.WritesSince;
import java.util.List;
import java.util.OptionalLong;
import org.slf4j.LoggerFactory;

/**
 * The writes at fixed offsets that a lost session has left in memory. Other hosts may have taken
 * over their program's work, under any lock or none.
 *
 * <p>Invariant: <b>data from before a lost session never replaces newer data.</b> If one range is
 * affected, all are dropped, because the rest of an old save must not mix with a newer one.
 *
 * @param session the session in which the oldest of them was accepted
 * @param version the other mounts' changes up to this data version precede them, or lie beside them
 */
public record StrandedWrites(int session, long version, List<FileSpan> spans) {
  /**
   * Asks the leader whether another mount has written or truncated any of the ranges since.
   *
   * @return the current data version if it is certain that none has
   */
  public OptionalLong versionIfUntouched(MetaClient meta, InodeId file) throws ErrorCodeException {
    ReadReply reply = compare(meta, file, List.of(meta.pendingWrites().session()));
    if (reply.getInodesCount() == 0) {
      return OptionalLong.of(version); // the commit reports that the file is gone
    }
    long now = reply.getInodes(0).getDataVersion();
    return now <= version || reply.getUntouched() ? OptionalLong.of(now) : OptionalLong.empty();
  }

  /** Like {@link #versionIfUntouched}, but tells a recorded change from a missing record. */
  public OtherWrites otherWrites(MetaClient meta, InodeId file) throws ErrorCodeException {
    return OtherWrites.of(compare(meta, file, meta.pendingWrites().recentSessions()));
  }

  private ReadReply compare(MetaClient meta, InodeId file, List<Integer> ownSessions)
      throws ErrorCodeException {
    WritesSince.Builder writes =
        WritesSince.newBuilder()
            .setVersion(version)
            .addAllSpans(spans)
            .addOwnSessions(session)
            .addAllOwnSessions(ownSessions);
    GetInodes.Builder get = GetInodes.newBuilder().addIds(file.value()).setCompared(writes);
    return meta.reads().read(file, ReadRequest.newBuilder().setGetInodes(get));
  }

  /** Logs the loss. May send requests. */
  public static void logDropped(InodeId file, FileWriters writers) {
    LoggerFactory.getLogger(StrandedWrites.class)
        .warn(
            "{}: the writes from before this mount lost its session are dropped, because they could replace another host's newer data",
            writers.describe(file));
  }
}
