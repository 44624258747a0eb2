package io.curvefs.client.file.volume;

import com.google.protobuf.ByteString;
import io.curvefs.client.file.AttributesToCommit;
import io.curvefs.client.file.OtherWrites;
import io.curvefs.client.file.StrandedWrites;
import io.curvefs.client.file.cached.VolumeFileVersion;
import io.curvefs.client.meta.Attributes;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.proto.CommitBlocks;
import io.curvefs.proto.Discards;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.SetAttributes;
import io.curvefs.space.BlockRange;
import java.util.List;
import java.util.OptionalLong;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * The metaserver operations that the volume data path needs. Thread-safe; every call has a timeout.
 */
interface VolumeMetadataClient {
  /** Reads chunk rows of a file, together with its inode at the same point in time. */
  ReadReply chunks(InodeId inode, int first, int count) throws ErrorCodeException;

  /** Returns the last cached attributes regardless of age, or null if there are none. */
  @Nullable Attributes lastSeen(InodeId inode);

  /** Fetches the current attributes with one request. */
  Attributes attributes(InodeId inode) throws ErrorCodeException;

  /** See {@link StrandedWrites#otherWrites}. */
  OtherWrites otherWrites(InodeId inode, StrandedWrites writes) throws ErrorCodeException;

  /** See {@link StrandedWrites#versionIfUntouched}. */
  OptionalLong versionIfUntouched(InodeId inode, StrandedWrites writes) throws ErrorCodeException;

  /**
   * Returns a data version that was the latest during this call. Under a lease that needs no
   * request.
   */
  long currentDataVersion(InodeId inode) throws ErrorCodeException;

  /**
   * Returns a data version that is leased, or was the latest within {@code attr_timeout}. Sends a
   * request only if no such version is cached.
   */
  long recentDataVersion(InodeId inode) throws ErrorCodeException;

  /** Returns the last known {@link VolumeFileVersion#historyOf history}. Does not block. */
  long history();

  /** Returns the last known numbers of the file system's volumes. */
  List<Integer> volumes();

  /**
   * Returns the failed volumes whose poolset has another volume that works. They get no new data.
   * Does not block.
   */
  Set<Integer> avoidedVolumes();

  /** Returns the poolset that supplies the file's blocks. */
  String poolSetOf(InodeId inode) throws ErrorCodeException;

  /** Returns a number that identifies the Raft group that supplies the file's space. */
  int groupOf(InodeId inode) throws ErrorCodeException;

  /**
   * Blocks that a session owns until they are committed or returned, or the session ends.
   *
   * @param number a sequence number, higher than that of all earlier grants in the group
   * @param scarce whether the volumes are nearly full, so that blocks not needed soon should be
   *     returned
   */
  record BlockGrant(SessionId session, long number, List<BlockRange> ranges, boolean scarce) {}

  /**
   * Reserves blocks on volumes that this host can reach and does not avoid. Before reporting that
   * they are full, waits briefly for a newly added volume, and stops avoiding any.
   *
   * @param poolSet the poolset to allocate from
   * @param blocksMin the minimum acceptable number of blocks
   * @param afterAddress the address after which the blocks should preferably be placed; 0 for
   *     anywhere
   * @param runBlocks the size of the files that will use the blocks
   * @throws ErrorCodeException ENOSPC; SPACE_QUARANTINED if a retry within the quarantine period
   *     may succeed; SPACE_HELD_OPEN, see {@link #reportClosedFiles}
   */
  BlockGrant reserve(
      InodeId inode, String poolSet, int blocks, int blocksMin, long afterAddress, int runBlocks)
      throws ErrorCodeException;

  /**
   * Reserves at least one block like {@link #reserve}, on a best-effort basis: does not wait for
   * new volumes.
   */
  BlockGrant reserveSpare(InodeId inode, String poolSet, int blocks, long afterAddress)
      throws ErrorCodeException;

  /**
   * Reports files that this mount has closed. Deleted files keep their blocks until their close is
   * reported.
   *
   * @return whether any were reported, so that space may be freed shortly
   */
  boolean reportClosedFiles();

  /**
   * Reserves blocks for defragmenting a file: either all of them, in few ranges, or none.
   *
   * @param afterAddress the address after which the blocks should preferably be placed; 0 for
   *     anywhere
   * @throws ErrorCodeException EBUSY if a client may have the file open; ENOSPC, SPACE_QUARANTINED
   *     and SPACE_HELD_OPEN also if free space is too fragmented
   */
  BlockGrant reserveToMove(InodeId inode, int blocks, int rangesMax, long afterAddress)
      throws ErrorCodeException;

  /**
   * Returns those of the blocks that are still reserved. The caller must no longer write to them.
   *
   * @param numberMax the sequence number of the last grant that they can belong to. An in-doubt
   *     commit may have consumed them, in which case they may since have been freed and granted
   *     again
   */
  void releaseBlocks(int group, SessionId session, long numberMax, List<BlockRange> ranges)
      throws ErrorCodeException;

  /**
   * Recovers blocks that timed-out requests reserved or failed to return, which would otherwise
   * leak. Called periodically.
   */
  void resolveInDoubtRequests();

  /**
   * Makes written blocks part of a file.
   *
   * @param session the session that reserved the blocks, or null if no reservation is needed
   */
  default Attributes commit(CommitBlocks.Builder commit, @Nullable SessionId session)
      throws ErrorCodeException {
    return commit(commit, AttributesToCommit.NONE, session);
  }

  /**
   * Commits blocks and changes attributes atomically.
   *
   * @param attributes at most the mode, owner and access time
   */
  Attributes commit(
      CommitBlocks.Builder commit, SetAttributes attributes, @Nullable SessionId session)
      throws ErrorCodeException;

  /**
   * Deallocates whole blocks of a file.
   *
   * @param first file offset / 4 KiB
   * @param basedOn the required file version, or null to punch unconditionally
   * @throws ErrorCodeException CHANGED if the file's version differs
   */
  Attributes punchHole(
      InodeId inode, long first, long count, BlockMapCache.@Nullable FileVersion basedOn)
      throws ErrorCodeException;

  /** Whether the session's lease is certainly valid now, so that it still owns its reservations. */
  boolean isCurrent(SessionId session);

  /** See {@link io.curvefs.client.meta.locks.LockClient#requireLocksHeld}. */
  void requireLocks(InodeId inode) throws ErrorCodeException;

  /** Returns the id of the latest session, which may have expired. Does not block. */
  int latestSession();

  /** Whether there is a session whose lease is certainly valid now. */
  boolean hasSession();

  /**
   * Waits until the mount has a certainly valid lease, in the same session or a new one.
   *
   * @throws ErrorCodeException BUSY if that takes longer than the request timeout
   */
  void awaitSession() throws ErrorCodeException;

  /**
   * Whether the session has ended and lost its reservations. A session in doubt is neither current
   * nor ended, and can become either.
   */
  boolean hasEnded(SessionId session);

  /** Returns the numbers of the Raft groups. */
  List<Integer> groups();

  /**
   * Fetches freed blocks of a Raft group, which must be discarded within a quarter of the
   * quarantine period, measured from before this call.
   *
   * @param done keys from earlier responses for which no discard is in flight
   */
  Discards discards(int group, List<ByteString> done, int rangesMax) throws ErrorCodeException;

  /** Waits while the session's lease is in doubt. */
  default void awaitSessionResolved(SessionId session) throws ErrorCodeException {
    if (!isCurrent(session) && !hasEnded(session)) {
      awaitSession();
    }
  }

  /** Checks that the session is current. Call this before using blocks that it has reserved. */
  default void requireCurrent(SessionId session) throws ErrorCodeException {
    if (!isCurrent(session)) {
      throw sessionLost();
    }
  }

  static ErrorCodeException sessionLost() {
    return new ErrorCodeException(
        ErrorCode.SESSION_EXPIRED,
        "the session with the metaservers was lost: the reserved blocks no longer belong"
            + " to this mount");
  }

  /** Writes a group's reuse records, without which it releases no blocks. */
  void recordReuse(int group);
}
