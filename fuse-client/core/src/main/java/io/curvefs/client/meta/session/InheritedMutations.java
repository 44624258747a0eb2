package io.curvefs.client.meta.session;

import static io.curvefs.client.meta.session.SessionRequestSlots.GROUP;
import static io.curvefs.client.meta.session.SessionRequestSlots.LOCKED_INODE;
import static io.curvefs.client.meta.session.SessionRequestSlots.SEQUENCE;
import static io.curvefs.client.meta.session.SessionRequestSlots.SESSION;
import static io.curvefs.client.meta.session.SessionRequestSlots.SLOT;

import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.state.StateRecord;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.GroupSplits;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.SessionId;
import io.curvefs.proto.EmptyTrash;
import io.curvefs.proto.FileLock;
import io.curvefs.proto.FileType;
import io.curvefs.proto.MutateReply;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.RequestId;
import io.curvefs.proto.SetLock;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * The mutations that earlier workers had in flight. Before this worker sends any, each of them is
 * either found to be applied or prevented from ever being applied: a late one would overtake newer
 * changes, and the leader would recall no lease for it. A resent FUSE request whose mutation was
 * applied gets the original reply. Thread-safe.
 */
final class InheritedMutations {
  /** The words of {@link RecordKind#MUTATION} after those that it shares with a slot's record. */
  private static final int KIND = 4;

  private static final int WHERE = 5;

  private final MountState state;
  private final SessionKeeper sessions;
  private final MountRoutingTable routes;
  private final OpenFileTracker openFiles;

  /** By note. An inherited note that has no reply here has an unknown outcome. */
  private final Map<StateRecord, MutateReply> replies = new ConcurrentHashMap<>();

  /**
   * A request in a slot.
   *
   * @param group the origin of the groups that share the slot
   */
  private record GroupRequest(RaftGroupId group, RequestId id) {
    static GroupRequest of(StateRecord record, GroupSplits splits) {
      return new GroupRequest(
          splits.originOf(new RaftGroupId((int) record.get(GROUP))),
          RequestId.newBuilder()
              .setSession((int) record.get(SESSION))
              .setSlot((int) record.get(SLOT))
              .setSequence(record.get(SEQUENCE))
              .build());
    }

    SessionId session() {
      return new SessionId(id.getSession());
    }
  }

  InheritedMutations(
      MountState state,
      SessionKeeper sessions,
      MountRoutingTable routes,
      OpenFileTracker openFiles) {
    this.routes = routes;
    this.state = state;
    this.sessions = sessions;
    this.openFiles = openFiles;
  }

  /** Notes a mutation of the current FUSE request that is about to be sent. */
  StateRecord note(InodeId where, MutateRequest request) {
    return state
        .currentRequest()
        .note(
            RecordKind.MUTATION,
            request.getTarget().getSession(),
            request.getTarget().getGroup(),
            request.getSlot(),
            request.getSequence(),
            request.getKindCase().getNumber(),
            where.value());
  }

  /**
   * Makes all outcomes final. A successor can repeat this after a kill.
   *
   * @param admission notified of each group that may admit the session meanwhile
   */
  void resolve(MutationSender sender, Consumer<RaftGroupId> admission) throws ErrorCodeException {
    Set<GroupRequest> resolved = new HashSet<>();
    for (StateRecord note : state.inheritedNotes(RecordKind.MUTATION)) {
      resolved.add(GroupRequest.of(note, routes.splits()));
      resolveNote(note, sender);
    }
    for (StateRecord slot : state.inherited(RecordKind.REQUEST_SLOT)) {
      GroupRequest request = GroupRequest.of(slot, routes.splits());
      // The requests of an expired session have passed their deadlines.
      if (slot.get(SEQUENCE) != 0
          && !resolved.contains(request)
          && !sessions.hasEnded(request.session())) {
        var unused =
            routes.retryAfterSplit(
                () -> resolveSlot(request, slot.get(LOCKED_INODE), sender, admission));
      }
      slot.remove();
    }
  }

  /** Supersedes a request in each group that may have received it, and returns those groups. */
  private List<RaftGroupId> resolveSlot(
      GroupRequest request,
      long lockedInode,
      MutationSender sender,
      Consumer<RaftGroupId> admission)
      throws ErrorCodeException {
    List<RaftGroupId> groups =
        lockedInode != 0
            ? List.of(routes.groupOf(new InodeId(lockedInode)))
            : routes.splits().successorsOf(request.group).stream()
                .filter(routes.groups()::contains)
                .toList();
    for (RaftGroupId group : groups) {
      admission.accept(group);
      try {
        sender.supersede(group, request.id, noOp(lockedInode));
      } catch (ErrorCodeException e) {
        if (!MutationSender.isReplyGone(e)) {
          throw e;
        }
      }
    }
    return groups;
  }

  private void resolveNote(StateRecord note, MutationSender sender) throws ErrorCodeException {
    GroupRequest request = GroupRequest.of(note, routes.splits());
    MutateReply reply;
    try {
      InodeId where = new InodeId(note.get(WHERE));
      reply =
          routes
              .retryAfterSplit(
                  () ->
                      Optional.ofNullable(
                          sender.supersede(routes.groupOf(where), request.id, noOp(0))))
              .orElse(null);
    } catch (ErrorCodeException e) {
      if (MutationSender.isReplyGone(e)) {
        return;
      }
      throw e;
    }
    // The reply may be that to an earlier successor's no-op. All noted mutations return an inode.
    if (reply == null || !(reply.hasInode() || reply.hasParent())) {
      note.remove();
      return;
    }
    replies.put(note, reply);
    keepUntilResent(note, request);
    if (note.get(KIND) == MutateRequest.CREATE_FIELD_NUMBER
        && reply.getInode().getType() == FileType.REGULAR) {
      InodeId created = new InodeId(reply.getInode().getId()); // it has no handle yet
      openFiles.inherit(created);
      state.afterResends(() -> openFiles.close(created));
    }
  }

  /** Keeps the reply in the group too, in case this worker dies before it has used it. */
  private void keepUntilResent(StateRecord note, GroupRequest request) {
    SessionKeeper.ClientSession session = sessions.find(request.session());
    SessionRequestSlots slots = session == null ? null : session.slots(request.group);
    SessionRequestSlots.RequestSlot slot =
        slots == null ? null : slots.withhold(request.id.getSlot());
    state.afterResends(
        () -> {
          note.remove();
          replies.remove(note);
          if (slots != null && slot != null) {
            slots.release(slot);
          }
        });
  }

  /**
   * Returns a mutation that changes nothing and that all metaserver versions accept.
   *
   * @param lockedInode not 0 if it supersedes a lock change; a read-only token allows only those
   */
  private static MutateRequest.Builder noOp(long lockedInode) {
    return lockedInode == 0
        ? MutateRequest.newBuilder().setEmptyTrash(EmptyTrash.getDefaultInstance())
        : MutateRequest.newBuilder()
            .setSetLock( // an unlock for an owner that does not exist
                SetLock.newBuilder().setInode(lockedInode).setLock(FileLock.getDefaultInstance()));
  }

  /** Whether an earlier worker has applied a mutation for the current FUSE request. */
  boolean isApplied() {
    return !replies.isEmpty()
        && state.currentRequest().inherited(RecordKind.MUTATION).stream()
            .anyMatch(replies::containsKey);
  }

  /**
   * Returns the reply to this mutation of the current FUSE request, or null if it was never
   * applied.
   *
   * @throws ErrorCodeException EIO if that is unknown
   */
  @Nullable MutateReply replyTo(InodeId where, MutateRequest.KindCase kind)
      throws ErrorCodeException {
    boolean isUnknown = false;
    for (StateRecord note : state.currentRequest().inherited(RecordKind.MUTATION)) {
      if (note.get(KIND) == kind.getNumber() && note.get(WHERE) == where.value()) {
        MutateReply reply = replies.get(note);
        if (reply != null) {
          return reply;
        }
        isUnknown = true;
      }
    }
    if (isUnknown) {
      throw new ErrorCodeException(
          ErrorCode.EIO,
          "the previous worker died during a change of inode %s, and the metaservers cannot tell whether it was applied"
              .formatted(where));
    }
    return null;
  }
}
