package io.curvefs.metaserver.state;

import com.google.protobuf.CodedInputStream;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.Absence;
import io.curvefs.proto.ExpireSession;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.RequestId;
import io.curvefs.proto.SlotReply;
import io.curvefs.proto.Timestamp;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/**
 * Gives a duplicate request the original response, like the slot tables of NFSv4.1 (RFC 8881,
 * section 2.10.6). A session has numbered slots, and each slot stores the sequence number and
 * response of its last request. The size is bounded by sessions times slots.
 */
public final class ReplyCache {
  /** Slots that one session may use in one group. */
  public static final int PER_SESSION_MAX = 1024;

  /** How long the replies and locks of an expired session are kept: longer than mounts wait. */
  public static final Duration RETENTION = Duration.ofHours(2);

  private ReplyCache() {}

  /**
   * Returns whether the session may modify and open files. An expired session may not, even if an
   * in-flight entry that admits it was applied after the expiry.
   */
  public static boolean isAdmitted(RowView view, int session) {
    return view.get(RowKeys.session(session)) != null && !isExpired(view, session);
  }

  /** Returns whether the group has recorded the session's expiry. Session IDs are never reused. */
  public static boolean isExpired(RowView view, int session) {
    return view.get(RowKeys.expiredSession(session)) != null;
  }

  /**
   * Returns the outcome for a request that must not be executed, such as a duplicate.
   *
   * @return null if the request is new
   */
  public static @Nullable Outcome lookUp(RowView view, RequestId request) {
    if (!isAdmitted(view, request.getSession())) {
      return outcome(Outcome.Kind.UNKNOWN_SESSION);
    }
    byte[] stored = view.get(RowKeys.slot(request.getSession(), request.getSlot()));
    if (stored == null) {
      return null;
    }
    // Reads only the sequence number, because the outcome is large and rarely needed.
    long last =
        ProtobufFieldReader.of(
            CodedInputStream.newInstance(stored), SlotReply.SEQUENCE_FIELD_NUMBER);
    if (last == request.getSequence()) {
      return RowView.parse(stored, SlotReply.parser()).getOutcome().toBuilder()
          .setKind(Outcome.Kind.REPEATED)
          .build();
    }
    return request.getSequence() < last ? outcome(Outcome.Kind.MISORDERED) : null;
  }

  static void store(WriteSet rows, RequestId request, Outcome outcome) {
    rows.put(
        RowKeys.slot(request.getSession(), request.getSlot()),
        SlotReply.newBuilder().setSequence(request.getSequence()).setOutcome(outcome));
  }

  /** Builds the entry that expires a session, whose mount may still recover replies and locks. */
  public static ExpireSession expiry(int session, Timestamp now) {
    return ExpireSession.newBuilder()
        .setSession(session)
        .setKeepUntil(now.getSeconds() + RETENTION.toSeconds())
        .build();
  }

  /**
   * Returns {@code ExpireSession.keep_until} of an expired session, or 0 if the session is live or
   * nothing is kept.
   */
  public static long keptUntil(RowView view, int session) {
    ExpireSession expiry = view.get(RowKeys.expiredSession(session), ExpireSession.parser());
    return expiry == null ? 0 : expiry.getKeepUntil();
  }

  /** The reply to a request if it is the last one applied in its slot, else null. */
  public static @Nullable Outcome lastReply(RowView view, RequestId request) {
    SlotReply last =
        view.get(RowKeys.slot(request.getSession(), request.getSlot()), SlotReply.parser());
    return last != null && last.getSequence() == request.getSequence()
        ? last.getOutcome().toBuilder().setKind(Outcome.Kind.REPEATED).build()
        : null;
  }

  /** Ends a session. Its in-flight requests will be rejected. */
  static void expire(WriteSet rows, ExpireSession expiry) {
    int session = expiry.getSession();
    boolean keeps = expiry.getKeepUntil() != 0;
    ExpireSession before = rows.get(RowKeys.expiredSession(session), ExpireSession.parser());
    // a duplicate entry must not advertise replies that were already deleted
    ExpireSession.Builder tombstone =
        (keeps && before != null ? before : expiry)
            .toBuilder().clearSession().clearUnmounted().clearAbsence();
    Absence absence = HolderRows.afterExpiry(before, expiry);
    rows.put(
        RowKeys.expiredSession(session),
        absence == null ? tombstone : tombstone.setAbsence(absence));
    rows.delete(RowKeys.session(session));
    if (!keeps) {
      for (RowView.Row slot : rows.scan(RowKeys.slots(session), null, PER_SESSION_MAX)) {
        rows.delete(slot.key());
      }
    }
  }

  static Outcome outcome(Outcome.Kind kind) {
    return Outcome.newBuilder().setKind(kind).build();
  }
}
