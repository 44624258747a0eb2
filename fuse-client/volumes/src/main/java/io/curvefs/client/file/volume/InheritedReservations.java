package io.curvefs.client.file.volume;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.state.StateRecord;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.SessionId;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CopyOnWriteArrayList;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Returns the blocks that earlier workers of this mount had reserved, which the session would
 * otherwise keep until the unmount. Grants in a Raft group have increasing numbers, so a number is
 * enough to tell their blocks from this worker's. A dead worker's write may still reach the device,
 * so the blocks pass through the metaserver's quarantine. Thread-safe.
 */
final class InheritedReservations {
  private static final Logger log = LoggerFactory.getLogger(InheritedReservations.class);

  /** The words of both kinds of record. */
  private static final int GROUP = 0;

  private static final int SESSION = 1;
  private static final int NUMBER = 2;

  private final MountState state;

  /** {@link RecordKind#BLOCKS_TO_RETURN} records. */
  private final List<StateRecord> toReturn = new CopyOnWriteArrayList<>();

  @GuardedBy("this")
  private final Map<Integer, GroupGrants> groups = new HashMap<>();

  /** Returns all blocks that a session has reserved in a group with grants up to a number. */
  @FunctionalInterface
  interface ReservationReleaser {
    void release(int group, SessionId session, long numberMax) throws ErrorCodeException;
  }

  private static final class GroupGrants {
    /** The {@link RecordKind#LAST_GRANT} record. */
    final StateRecord last;

    /** Whether an earlier worker may have died before it received a grant. */
    boolean mayHaveUnknownGrant;

    int requestsInFlight;

    /** This worker's grant with the lowest number so far. */
    VolumeMetadataClient.@Nullable BlockGrant first;

    GroupGrants(StateRecord last, boolean mayHaveUnknownGrant) {
      this.last = last;
      this.mayHaveUnknownGrant = mayHaveUnknownGrant;
    }
  }

  /** Schedules the return of the inherited blocks. */
  InheritedReservations(MountState state) {
    this.state = state;
    toReturn.addAll(state.inherited(RecordKind.BLOCKS_TO_RETURN));
    for (StateRecord last : state.inherited(RecordKind.LAST_GRANT)) {
      groups.put((int) last.get(GROUP), new GroupGrants(last, true));
      schedule(last.get(GROUP), last.get(SESSION), last.get(NUMBER));
    }
  }

  private void schedule(long group, long session, long numberMax) {
    if (session != 0 && numberMax > 0) { // the metaserver takes 0 for no limit
      toReturn.add(state.add(RecordKind.BLOCKS_TO_RETURN, group, session, numberMax));
    }
  }

  /** Records that a reservation is about to be sent. Must be followed by {@link #endRequest}. */
  synchronized void beginRequest(int group) {
    groups.computeIfAbsent(
            group, absent -> new GroupGrants(state.add(RecordKind.LAST_GRANT, group), false))
        .requestsInFlight++;
  }

  /**
   * Records the end of a reservation.
   *
   * @param grant null if the request failed
   */
  synchronized void endRequest(int group, VolumeMetadataClient.@Nullable BlockGrant grant) {
    GroupGrants grants = Objects.requireNonNull(groups.get(group));
    grants.requestsInFlight--;
    if (grant != null) {
      if (grant.number() > grants.last.get(NUMBER)
          || grant.session().value() != grants.last.get(SESSION)) {
        grants.last.set(NUMBER, grant.number());
        grants.last.set(SESSION, grant.session().value());
      }
      if (grants.first == null || grant.number() < grants.first.number()) {
        grants.first = grant;
      }
    }
    // A response that is still in flight may have a lower number.
    if (grants.mayHaveUnknownGrant && grants.requestsInFlight == 0 && grants.first != null) {
      grants.mayHaveUnknownGrant = false;
      schedule(group, grants.first.session().value(), grants.first.number() - 1);
    }
  }

  /** Returns the inherited blocks. After a failure, the next call tries again. */
  void releaseDue(ReservationReleaser releaser) {
    for (StateRecord blocks : List.copyOf(toReturn)) {
      try {
        releaser.release(
            (int) blocks.get(GROUP), new SessionId((int) blocks.get(SESSION)), blocks.get(NUMBER));
      } catch (ErrorCodeException e) {
        log.debug("cannot return the blocks of an earlier worker yet: {}", e.getMessage());
        return;
      }
      toReturn.remove(blocks);
      blocks.remove();
    }
  }
}
