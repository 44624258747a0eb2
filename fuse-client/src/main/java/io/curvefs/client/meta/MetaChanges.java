package io.curvefs.client.meta;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.client.lease.HeldLeases;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.GroupId;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.proto.MutateReply;
import io.curvefs.proto.MutateRequest;
import io.curvefs.rpc.Deadline;
import io.curvefs.rpc.LeaderClient;
import io.curvefs.rpc.RefusalReply;
import io.curvefs.rpc.RpcMethod;
import io.curvefs.time.WallClock;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Changes metadata, each time exactly once however often the request has to be sent: it has a slot
 * of the session and a number there, by which its group knows it again. Thread-safe.
 */
final class MetaChanges {
  private final LeaderClient leaders;
  private final Routes routes;
  private final MetaRequests requests;
  private final SessionKeeper sessions;
  private final HeldLeases leases;
  private final Consumer<GroupId> admission;
  private final WallClock clock;
  private final Duration operationMax;
  private final Unanswered unanswered = new Unanswered();

  /** Files that programs here have locked exclusively, and in which session. */
  private final Map<InodeId, SessionId> locked = new ConcurrentHashMap<>();

  /**
   * @param admission told of each group that is about to admit the session
   * @param operationMax the longest wait for an answer
   */
  MetaChanges(
      LeaderClient leaders,
      Routes routes,
      MetaRequests requests,
      SessionKeeper sessions,
      HeldLeases leases,
      Consumer<GroupId> admission,
      WallClock clock,
      Duration operationMax) {
    this.leaders = leaders;
    this.routes = routes;
    this.requests = requests;
    this.sessions = sessions;
    this.leases = leases;
    this.admission = admission;
    this.clock = clock;
    this.operationMax = operationMax;
  }

  /**
   * Has a file changed in one session only: with its end others get the locks that it had.
   *
   * @param session null: in any
   */
  void fence(InodeId file, @Nullable SessionId session) {
    if (session == null) {
      locked.remove(file);
    } else {
      locked.put(file, session);
    }
  }

  /**
   * @throws RefusedException EIO when the file was locked in a session that is over
   */
  void requireLocks(InodeId file) throws RefusedException {
    SessionId session = locked.get(file);
    if (session != null) {
      inSession(current -> require(session, current, file));
    }
  }

  @CanIgnoreReturnValue
  private static SessionId require(
      SessionId owner, SessionKeeper.ClientSession current, InodeId file) throws RefusedException {
    if (!current.id.equals(owner)) {
      throw new RefusedException(
          Refusal.EIO,
          "session %s was lost, and with it the locks and reserved blocks of inode %s: open the file anew"
              .formatted(owner, file));
    }
    return owner;
  }

  /** Requests about blocks that wait for an answer. */
  Unanswered unanswered() {
    return unanswered;
  }

  @FunctionalInterface
  interface SessionCall<T> {
    T run(SessionKeeper.ClientSession session) throws RefusedException;
  }

  /**
   * Makes a call with the current session; one that turns out to be over is replaced for the next.
   */
  <T> T inSession(SessionCall<T> call) throws RefusedException {
    SessionKeeper.ClientSession session = sessions.current(Deadline.in(operationMax));
    try {
      return call.run(session);
    } catch (RefusedException e) {
      if (e.refusal() == Refusal.SESSION_EXPIRED) {
        sessions.lost(session.id);
      }
      throw e;
    }
  }

  /**
   * What a change has made of inodes, of which some may be repeated without asking.
   *
   * @param question null: none of it may
   * @param leased inodes of which it may
   */
  record Changed(MutateReply reply, HeldLeases.@Nullable Question question, Set<Long> leased) {
    /** What to ask whether the attributes of an inode are still so; null: it is not known. */
    HeldLeases.@Nullable Question leased(InodeId inode) {
      return isLeased(inode) && question != null && question.holds(inode) ? question : null;
    }

    /** The same for the names in a directory. */
    HeldLeases.@Nullable Question leasedNames(InodeId directory) {
      return isLeased(directory) && question != null && question.holdsNames(directory)
          ? question
          : null;
    }

    private boolean isLeased(InodeId inode) {
      return leased.contains(inode.value());
    }
  }

  /**
   * Changes something.
   *
   * @param where an inode of the group that is to carry it out: the directory, or the inode itself
   */
  Changed change(InodeId where, MutateRequest.Builder request) throws RefusedException {
    SessionId locking = locked.get(where);
    if (locking != null) {
      if (request.getCommit().getStagedCount() > 0 && !inSession(now -> now.id.equals(locking))) {
        // A journal tries again after any other refusal, until the fence is gone and it succeeds.
        throw new RefusedException(
            Refusal.ENOENT,
            "inode %s as it was locked is gone with session %s".formatted(where, locking));
      }
      return changeIn(locking, where, request);
    }
    GroupId group = routes.groupOf(where);
    admission.accept(group);
    SessionCall<Changed> call =
        session -> change(group, session, request, Deadline.in(operationMax));
    try {
      return inSession(call);
    } catch (RefusedException e) {
      // The bytes of a host that slept are in the object store, or were overwritten in place on a
      // volume: that may be said in a new session, and whether it was said before can be told.
      boolean again =
          request.hasCommit()
              || (request.hasCommitBlocks() && request.getCommitBlocks().getChunksCount() == 0);
      if (e.refusal() != Refusal.SESSION_EXPIRED || !again) {
        throw e;
      }
    }
    if (request.hasCommit()) {
      request.getCommitBuilder().setRepeated(true);
    }
    return inSession(call);
  }

  MutateReply mutate(
      GroupId group, SessionKeeper.ClientSession session, MutateRequest.Builder request)
      throws RefusedException {
    return mutate(group, session, request, Deadline.in(operationMax));
  }

  MutateReply mutate(
      GroupId group,
      SessionKeeper.ClientSession session,
      MutateRequest.Builder request,
      Deadline deadline)
      throws RefusedException {
    return change(group, session, request, deadline).reply;
  }

  private Changed change(
      GroupId group,
      SessionKeeper.ClientSession session,
      MutateRequest.Builder request,
      Deadline deadline)
      throws RefusedException {
    SessionSlots slots = session.slots(group);
    SessionSlots.Slot slot;
    try {
      slot = slots.take();
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new RefusedException(Refusal.EINTR);
    }
    request
        .setTarget(routes.target(group, session.id.value()))
        .setSlot(slot.number)
        .setSequence(slot.next());
    if (!request.hasTime()) { // else it is of a change that was shown here before
      request.setTime(clock.now());
    }
    HeldLeases.Change change = leases.change(group);
    request.setLease(change.lease());
    return send(new Unanswered.Request(group, session, slot, request.build()), change, deadline);
  }

  /** Sends a request again; its slot is free then, unless it waits on. */
  MutateReply send(Unanswered.Request request, Deadline deadline) throws RefusedException {
    return send(request, leases.change(request.group()), deadline).reply;
  }

  private Changed send(Unanswered.Request request, HeldLeases.Change change, Deadline deadline)
      throws RefusedException {
    boolean waits = false;
    CompletableFuture<Changed> answer =
        requests
            .send(
                request.message().getKindCase(),
                () ->
                    leaders.call(
                        request.group(),
                        RpcMethod.MUTATE,
                        request.message(),
                        MutateReply.class,
                        deadline))
            .whenComplete((reply, failure) -> failed(change, failure))
            .thenApply(reply -> changed(reply, change));
    try {
      return Answers.await(answer);
    } catch (RefusedException e) {
      if (e.refusal() == Refusal.EINTR) { // nobody will remember what names stand for then
        answer.thenAccept(
            changed ->
                changed.reply.getChangedList().forEach(id -> leases.forget(new InodeId(id))));
      }
      waits = Unanswered.isNoAnswer(e) && unanswered.keep(request);
      throw e;
    } finally {
      if (!waits) {
        request.giveSlot();
      }
    }
  }

  /** Also when nobody waits for the answer any more. */
  private void failed(HeldLeases.Change change, @Nullable Throwable failure) {
    if (failure == null) {
      return;
    }
    if (RefusalReply.unwrap(failure) instanceof RefusedException refused
        && !Unanswered.isNoAnswer(refused)) {
      leases.answered(change, List.of());
    } else {
      leases.doubt(change);
    }
  }

  private Changed changed(MutateReply reply, HeldLeases.Change change) {
    if (reply.getChangedBefore()) {
      leases.forgetAll();
    }
    List<InodeId> inodes = reply.getChangedList().stream().map(InodeId::new).toList();
    HeldLeases.Question leased = leases.answered(change, inodes);
    if (reply.getLease() == 0) {
      return new Changed(reply, null, Set.of());
    }
    Set<Long> known = new HashSet<>(reply.getChangedList());
    known.removeAll(reply.getNotLeasedList());
    return new Changed(reply, leased, known);
  }

  /**
   * Changes something by means of what a session has reserved or locked.
   *
   * @throws RefusedException EIO when that session is over
   */
  Changed changeIn(SessionId owner, InodeId where, MutateRequest.Builder request)
      throws RefusedException {
    GroupId group = routes.groupOf(where);
    return inSession(
        session -> {
          require(owner, session, where);
          return change(group, session, request, Deadline.in(operationMax));
        });
  }
}
