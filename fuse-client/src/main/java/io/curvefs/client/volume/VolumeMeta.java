package io.curvefs.client.volume;

import com.google.protobuf.ByteString;
import io.curvefs.client.content.AttributesToCommit;
import io.curvefs.client.meta.Attributes;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.proto.CommitBlocks;
import io.curvefs.proto.Discards;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.SetAttributes;
import io.curvefs.space.BlockRange;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** What the data path asks of the metaservers. Thread-safe; every call ends within a bound. */
interface VolumeMeta {
  /** Chunk rows of a file, with the inode they belong to at that moment. */
  ReadReply chunks(InodeId inode, int first, int count) throws RefusedException;

  /** Attributes as last heard of, however old; null: never. */
  @Nullable Attributes lastSeen(InodeId inode);

  /** Attributes as they are now: one request. */
  Attributes attributes(InodeId inode) throws RefusedException;

  /** Numbers of the file system's volumes, as last heard of. */
  List<Integer> volumes();

  /** Where blocks of the file come from. */
  String poolSetOf(InodeId inode) throws RefusedException;

  /** The raft group that space for the file comes from; any number that stands for it. */
  int groupOf(InodeId inode) throws RefusedException;

  /**
   * Blocks that are the session's own until they are committed, given back, or its end.
   *
   * @param number higher than that of what was granted in the group before
   * @param scarce the volumes are nearly full: what is not needed soon is to be given back
   */
  record Granted(SessionId session, long number, List<BlockRange> ranges, boolean scarce) {}

  /**
   * Reserves blocks, on volumes that are reached from here. Before it says that these are full, it
   * waits a little for one that was added.
   *
   * @param poolSet where from
   * @param blocksMin of the wanted blocks so many must be had
   * @param behind address of the block behind which they are best; 0: anywhere
   * @throws RefusedException ENOSPC; SPACE_RESTS: worth another try within the quarantine;
   *     SPACE_HELD_OPEN: see {@link #tellClosed}
   */
  Granted reserve(InodeId inode, String poolSet, int blocks, int blocksMin, long behind)
      throws RefusedException;

  /** Reserves one block, as above, for who can do without: waits for no volume. */
  Granted reserveSpare(InodeId inode, String poolSet, long behind) throws RefusedException;

  /**
   * Tells of files that were closed here: removed ones keep their blocks until it is known.
   *
   * @return whether some were, so that there may be more space in a moment
   */
  boolean tellClosed();

  /**
   * Reserves blocks, as above, to move what a file has: all of them, in few ranges, or none.
   *
   * @param behind as above
   * @throws RefusedException EBUSY when somebody may have the file open; ENOSPC, SPACE_RESTS and
   *     SPACE_HELD_OPEN also when there are not so few ranges
   */
  Granted reserveToMove(InodeId inode, int blocks, int rangesMax, long behind)
      throws RefusedException;

  /**
   * Gives reserved blocks back, as far as they still are; nothing is written to them any more.
   *
   * @param numberMax of the last grant that they can be of. A commit that was not answered may have
   *     used them up: then they may be free by now, and granted again
   */
  void giveBack(int group, SessionId session, long numberMax, List<BlockRange> ranges)
      throws RefusedException;

  /**
   * Has come back what was reserved, or should have been given back, by requests that were not
   * answered in time: nobody knows of these blocks. To be called again and again.
   */
  void settle();

  /**
   * Makes written blocks part of a file.
   *
   * @param session whose reservations they are; null: none are needed
   */
  default Attributes commit(CommitBlocks.Builder commit, @Nullable SessionId session)
      throws RefusedException {
    return commit(commit, AttributesToCommit.NONE, session);
  }

  /**
   * The same, with attributes that change in the same moment.
   *
   * @param attributes mode, owner and access time at most
   */
  Attributes commit(
      CommitBlocks.Builder commit, SetAttributes attributes, @Nullable SessionId session)
      throws RefusedException;

  /**
   * Makes a hole of whole blocks of a file.
   *
   * @param first file offset / 4 KiB
   * @param basedOn the only version of the file in which that is right; null: it always is
   * @throws RefusedException CHANGED when it has another by now
   */
  Attributes punchHole(InodeId inode, long first, long count, KnownBlocks.@Nullable Version basedOn)
      throws RefusedException;

  /** Whether the session's lease surely runs now: what it has reserved is still its own. */
  boolean isCurrent(SessionId session);

  /** See {@link io.curvefs.client.meta.LockClient#requireKept}. */
  void requireLocks(InodeId inode) throws RefusedException;

  /** Whether there is a session whose lease surely runs now. */
  boolean hasSession();

  /**
   * Waits until the mount's lease surely runs: of the same session, or of a new one.
   *
   * @throws RefusedException BUSY when it does not within the bound of a request
   */
  void awaitSession() throws RefusedException;

  /**
   * Whether the session has ended: what it had reserved is not its own any more. A session may be
   * neither current nor over, and become either.
   */
  boolean isOver(SessionId session);

  /** Numbers of the raft groups. */
  List<Integer> groups();

  /**
   * Freed blocks of a raft group, to be discarded within a quarter of the quarantine since before
   * this call.
   *
   * @param done keys of earlier answers: nothing of them is under way
   */
  Discards discards(int group, List<ByteString> done, int rangesMax) throws RefusedException;

  /** Waits while the session's lease is in doubt. */
  default void awaitVerdictOn(SessionId session) throws RefusedException {
    if (!isCurrent(session) && !isOver(session)) {
      awaitSession();
    }
  }

  /** Before blocks that the session has reserved are used. */
  default void requireCurrent(SessionId session) throws RefusedException {
    if (!isCurrent(session)) {
      throw sessionLost();
    }
  }

  static RefusedException sessionLost() {
    return new RefusedException(
        Refusal.SESSION_EXPIRED,
        "the session with the metaservers was lost: the reserved blocks no longer belong"
            + " to this mount");
  }
}
