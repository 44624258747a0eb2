package io.curvefs.client.meta;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.curvefs.error.RefusedException;
import io.curvefs.id.GroupId;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.proto.BlockRange;
import io.curvefs.proto.Discards;
import io.curvefs.proto.GetDiscards;
import io.curvefs.proto.MutateReply;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Reserve;
import io.curvefs.proto.ReturnBlocks;
import io.curvefs.rpc.Deadline;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;

/** What mounts on volumes ask of the metaservers about blocks that are no file's. Thread-safe. */
public final class SpaceClient {
  /**
   * How long it takes every group to know of files that were closed here. A group believes for half
   * of it that others have nothing to lend.
   */
  public static final Duration CLOSES_SHOW = Duration.ofSeconds(1);

  /** How long to wait for the answer to what can be asked again at any time. */
  private static final Duration RETURN_MAX = Duration.ofSeconds(4);

  /** For a beat, and the report of closed files behind it. */
  private static final Duration TELL_MAX = Duration.ofSeconds(10);

  private final AtomicLong closingsSeen = new AtomicLong();
  private final MetaClient meta;
  private final Routes routes;
  private final HeldOpens openFiles;
  private final SessionKeeper sessions;
  private final MetaChanges changes;

  /** When a full volume was last a reason to tell of closed files; null: never. */
  private volatile @Nullable Long closesTold;

  SpaceClient(MetaClient meta, Routes routes, HeldOpens openFiles, SessionKeeper sessions) {
    this.meta = meta;
    this.routes = routes;
    this.openFiles = openFiles;
    this.sessions = sessions;
    this.changes = meta.changes();
  }

  /** The group that an inode lives in, and its blocks come from. */
  public GroupId groupOf(InodeId inode) throws RefusedException {
    return routes.groupOf(inode);
  }

  /** All groups that blocks come from. */
  public List<GroupId> groups() {
    return List.copyOf(routes.groups());
  }

  /** Whether the session's lease surely runs now. */
  public boolean isCurrent(SessionId session) {
    return sessions.isCurrent(session);
  }

  /** Whether there is a session whose lease surely runs now. */
  public boolean hasSession() {
    return sessions.hasCurrent();
  }

  /**
   * Waits until the mount's lease surely runs, be it of the same session or of a new one.
   *
   * @throws RefusedException BUSY when it does not within the bound of a request
   */
  public void awaitSession() throws RefusedException {
    changes.inSession(session -> session);
  }

  /** Whether the session has ended, and with it what it had reserved. */
  public boolean isOver(SessionId session) {
    return sessions.isOver(session);
  }

  /**
   * Blocks reserved by a session.
   *
   * @param number higher than that of each earlier reservation in the group
   * @param scarce what is not needed soon is to be given back
   */
  public record Reserved(SessionId session, long number, List<BlockRange> ranges, boolean scarce) {}

  /**
   * Reserves blocks.
   *
   * @throws RefusedException ENOSPC; SPACE_RESTS: worth another try; SPACE_HELD_OPEN: it is when
   *     some file was closed, see {@link #tellClosed}
   */
  public Reserved reserve(Reserve.Builder reserve) throws RefusedException {
    GroupId group = routes.groupOf(new InodeId(reserve.getInode()));
    meta.use(group);
    return reserve(group, reserve);
  }

  /**
   * Tells of files that were closed here: removed ones keep their blocks until it is known. Returns
   * when it is, or after {@link #TELL_MAX}.
   *
   * @return whether some were, so that within {@link #CLOSES_SHOW} there may be more space
   */
  public boolean tellClosed() {
    if (openFiles.hasClosed()) {
      sessions.beatNow();
      try {
        openFiles.awaitClosesTold(Deadline.in(TELL_MAX));
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt(); // the writer's next pause ends with it
      }
    }
    // Also those of a beat that came by itself, between the refusal and this.
    long ended = openFiles.closingsEnded();
    if (closingsSeen.getAndSet(ended) != ended) {
      closesTold = System.nanoTime();
    }
    Long told = closesTold;
    return told != null && System.nanoTime() - told < CLOSES_SHOW.toNanos();
  }

  private Reserved reserve(GroupId group, Reserve.Builder reserve) throws RefusedException {
    return changes.inSession(
        session -> {
          MutateReply reply =
              changes.mutate(group, session, MutateRequest.newBuilder().setReserve(reserve));
          return new Reserved(
              session.id, reply.getNumber(), reply.getReservedList(), reply.getScarce());
        });
  }

  /**
   * Gives back blocks that a session has reserved; its end would do so too. Does not wait long: an
   * answer that does not come soon is seen to by {@link #settle}.
   *
   * @param numberMax what the session has reserved under a higher number stays
   */
  public void giveBack(GroupId group, SessionId owner, long numberMax, List<BlockRange> ranges)
      throws RefusedException {
    SessionKeeper.ClientSession session = sessions.find(owner);
    if (session != null) {
      giveBack(group, session, numberMax, ranges);
    }
  }

  @CanIgnoreReturnValue
  private MutateReply giveBack(
      GroupId group, SessionKeeper.ClientSession session, long numberMax, List<BlockRange> ranges)
      throws RefusedException {
    return changes.mutate(
        group,
        session,
        MutateRequest.newBuilder()
            .setReturnBlocks(
                ReturnBlocks.newBuilder().addAllRanges(ranges).setNumberMax(numberMax)),
        Deadline.in(RETURN_MAX));
  }

  /**
   * Finds out what has become of reservations and returns that were not answered in time, and gives
   * back what such a reservation has brought. Leaves the rest for the next call when there is no
   * answer again.
   */
  public void settle() {
    Unanswered.Request request = changes.unanswered().next();
    while (request != null) {
      if (!sessions.isOver(request.session().id)) { // else they are free already
        try {
          MutateReply late = changes.send(request, Deadline.in(RETURN_MAX));
          if (late.getReservedCount() > 0) {
            giveBack(request.group(), request.session(), late.getNumber(), late.getReservedList());
          }
        } catch (RefusedException e) {
          if (Unanswered.isNoAnswer(e)) {
            return; // it waits again
          }
          // Nothing was reserved, or the session has ended.
        }
      }
      request = changes.unanswered().next();
    }
  }

  /**
   * Freed blocks of a group that are to be discarded on their volumes: within a quarter of the
   * quarantine since before this call, not later.
   *
   * @param done keys that this session was handed and has discarded, or is not going to
   */
  public Discards discards(GroupId group, List<ByteString> done, int rangesMax)
      throws RefusedException {
    return changes.inSession(
        session ->
            meta.read(
                    group,
                    ReadRequest.newBuilder()
                        .setGetDiscards(
                            GetDiscards.newBuilder().addAllDone(done).setRangesMax(rangesMax)),
                    session.id.value())
                .getDiscards());
  }
}
