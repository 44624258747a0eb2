package io.curvefs.metaserver.partition;

import com.google.protobuf.CodedInputStream;
import com.google.protobuf.WireFormat;
import io.curvefs.metaserver.store.Keys;
import io.curvefs.metaserver.store.View;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.ExpireSession;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.RequestId;
import io.curvefs.proto.SlotReply;
import io.curvefs.proto.Timestamp;
import java.io.IOException;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/**
 * Makes a request that arrives twice get the first answer, as the slot tables of NFSv4.1 do (RFC
 * 8881, section 2.10.6): a session has numbered slots, a slot remembers the sequence number and the
 * answer of its last request. Bounded by sessions times slots.
 */
public final class Slots {
  /** Slots that one session may use in one group. */
  public static final int PER_SESSION_MAX = 1024;

  /** How long the replies and locks of an expired session are kept: longer than mounts wait. */
  public static final Duration KEPT = Duration.ofHours(2);

  private Slots() {}

  /**
   * Whether the session may change and open things. One that has expired may not, even if an entry
   * that admits it was on its way meanwhile and came after.
   */
  public static boolean isAdmitted(View view, int session) {
    return view.get(Keys.session(session)) != null && !isExpired(view, session);
  }

  /** Whether the group has heard that the session is over. Ids of sessions are not used again. */
  public static boolean isExpired(View view, int session) {
    return view.get(Keys.expiredSession(session)) != null;
  }

  /**
   * The answer to a request that must not be carried out (again).
   *
   * @return null when the request is new
   */
  public static @Nullable Outcome answered(View view, RequestId request) {
    if (!isAdmitted(view, request.getSession())) {
      return outcome(Outcome.Kind.UNKNOWN_SESSION);
    }
    byte[] stored = view.get(Keys.slot(request.getSession(), request.getSlot()));
    if (stored == null) {
      return null;
    }
    long last = sequence(stored);
    if (last == request.getSequence()) {
      return View.parse(stored, SlotReply.parser()).getOutcome().toBuilder()
          .setKind(Outcome.Kind.REPEATED)
          .build();
    }
    return request.getSequence() < last ? outcome(Outcome.Kind.MISORDERED) : null;
  }

  /** Of a {@link SlotReply}, whose answer is long and seldom wanted. */
  private static long sequence(byte[] stored) {
    CodedInputStream fields = CodedInputStream.newInstance(stored);
    try {
      for (int tag = fields.readTag(); tag != 0; tag = fields.readTag()) {
        if (WireFormat.getTagFieldNumber(tag) == SlotReply.SEQUENCE_FIELD_NUMBER) {
          return fields.readUInt64();
        }
        fields.skipField(tag);
      }
      return 0;
    } catch (IOException e) {
      throw new IllegalStateException("a stored row is damaged", e);
    }
  }

  static void remember(WriteSet rows, RequestId request, Outcome outcome) {
    rows.put(
        Keys.slot(request.getSession(), request.getSlot()),
        SlotReply.newBuilder().setSequence(request.getSequence()).setOutcome(outcome));
  }

  /**
   * The entry that expires a session.
   *
   * @param recoverable whether its mount may recover replies and locks: all replicas must know how
   */
  public static ExpireSession expiry(int session, boolean recoverable, Timestamp now) {
    return ExpireSession.newBuilder()
        .setSession(session)
        .setKeepUntil(recoverable ? now.getSeconds() + KEPT.toSeconds() : 0)
        .build();
  }

  /** {@code ExpireSession.keep_until} of an expired session; 0: it is live, or nothing is kept. */
  public static long keptUntil(View view, int session) {
    ExpireSession expiry = view.get(Keys.expiredSession(session), ExpireSession.parser());
    return expiry == null ? 0 : expiry.getKeepUntil();
  }

  /** The reply to a request if it is the last one applied in its slot, else null. */
  public static @Nullable Outcome lastReply(View view, RequestId request) {
    SlotReply last =
        view.get(Keys.slot(request.getSession(), request.getSlot()), SlotReply.parser());
    return last != null && last.getSequence() == request.getSequence()
        ? last.getOutcome().toBuilder().setKind(Outcome.Kind.REPEATED).build()
        : null;
  }

  /** Ends a session: its requests that are still in flight will be refused. */
  static void expire(WriteSet rows, ExpireSession expiry) {
    int session = expiry.getSession();
    boolean keeps = expiry.getKeepUntil() != 0;
    if (!keeps || !isExpired(rows, session)) { // a duplicate must not promise deleted replies
      rows.put(Keys.expiredSession(session), expiry.toBuilder().clearSession());
    }
    rows.delete(Keys.session(session));
    if (!keeps) {
      for (View.Row slot : rows.scan(Keys.slots(session), null, PER_SESSION_MAX)) {
        rows.delete(slot.key());
      }
    }
  }

  static Outcome outcome(Outcome.Kind kind) {
    return Outcome.newBuilder().setKind(kind).build();
  }
}
