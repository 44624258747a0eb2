package io.curvefs.client.meta.trash;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.session.RpcFutures;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.EmptyTrash;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.GetUsage;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ListTrash;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Restore;
import io.curvefs.slice.PendingWrites;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/** Lists, restores and empties the file system's trash across all Raft groups. Thread-safe. */
public final class TrashClient {
  /** The maximum number of inodes in one mutation. */
  public static final int INODES_MAX = 500;

  /** A walk holds two pages of each group for each level of a deleted tree. */
  private static final int ENTRIES_PER_PAGE = 512;

  private final MetaClient meta;

  public TrashClient(MetaClient meta) {
    this.meta = meta;
  }

  private CompletableFuture<ReadReply> send(RaftGroupId group, ListTrash.Builder list) {
    return meta.reads().send(group, ReadRequest.newBuilder().setListTrash(list), 0);
  }

  /**
   * Returns a page of a group's trash, with one entry of each former directory. That may be in the
   * trash itself, or no longer exist.
   *
   * @param after empty, or the {@code trash_after} of the previous page
   * @throws ErrorCodeException WRONG_GROUP if the group has been split
   */
  public ReadReply onePerDirectory(RaftGroupId group, ByteString after, int limit)
      throws ErrorCodeException {
    return RpcFutures.await(
        meta.scheduler(), send(group, ListTrash.newBuilder().setAfter(after).setLimit(limit)));
  }

  /** Returns the trashed entries of a directory, which need not exist any more. */
  public TrashEntryIterator names(InodeId directory) {
    return names(ListTrash.newBuilder().setParent(directory.value()));
  }

  /**
   * Returns the trashed inodes that had a given name in a directory, most recently removed first.
   */
  public List<Inode> named(InodeId directory, ByteString name) throws ErrorCodeException {
    return names(ListTrash.newBuilder().setParent(directory.value()).setName(name)).next();
  }

  private TrashEntryIterator names(ListTrash.Builder list) {
    return new TrashEntryIterator(
        meta,
        (group, after) -> send(group, list.clone().setAfter(after).setLimit(ENTRIES_PER_PAGE)));
  }

  /**
   * Restores inodes under their former names in this directory, either all or none. Directories are
   * restored empty.
   *
   * @param inodes at most {@link #INODES_MAX}; those of one Raft group are restored in one step
   * @throws ErrorCodeException EEXIST if a name is in use, ESTALE if the directory does not exist,
   *     ENOENT if an inode is no longer in the trash
   */
  public void restore(InodeId directory, Collection<InodeId> inodes) throws ErrorCodeException {
    Restore.Builder restore = Restore.newBuilder().setParent(directory.value());
    inodes.forEach(inode -> restore.addInodes(inode.value()));
    meta.mutations().change(directory, MutateRequest.newBuilder().setRestore(restore));
  }

  /**
   * Purges inodes before their retention period ends, even if write-back holds them. Inodes
   * restored since they were listed are kept.
   *
   * @param inodes at most {@link #INODES_MAX}; those of one partition are purged in one step
   */
  public void empty(List<Inode> inodes) throws ErrorCodeException {
    purge(inodes, MutateRequest.newBuilder().setPurgeHeld(true));
  }

  /** Like {@link #empty}, but skips the inodes that write-back holds, and returns their ids. */
  public Set<Long> emptyUnlessHeld(List<Inode> inodes) throws ErrorCodeException {
    return purge(inodes, MutateRequest.newBuilder().setSkipHeld(true));
  }

  /**
   * Returns the held inodes. A group silently skips the inodes of other groups, and a split may
   * separate any two partitions before a request arrives, so each partition gets its own.
   */
  @CanIgnoreReturnValue
  private Set<Long> purge(List<Inode> inodes, MutateRequest.Builder flags)
      throws ErrorCodeException {
    Map<Integer, EmptyTrash.Builder> byPartition = new TreeMap<>();
    for (Inode inode : inodes) {
      EmptyTrash.Builder empty =
          byPartition.computeIfAbsent(
              new InodeId(inode.getId()).partition(), partition -> EmptyTrash.newBuilder());
      empty
          .addInodes(inode.getId())
          .setUntil(Math.max(empty.getUntil(), inode.getTrashed().getTime()));
    }
    Set<Long> held = new HashSet<>();
    for (EmptyTrash.Builder empty : byPartition.values()) {
      MutateRequest.Builder request = flags.clone().setEmptyTrash(empty);
      held.addAll(
          meta.mutations().change(new InodeId(empty.getInodes(0)), request).reply().getHeldList());
    }
    return held;
  }

  /**
   * Returns the time after which removed entries may be the only complete predecessors of
   * write-back data, as in {@code Trashed.time}.
   */
  public long unprotectedUntil() throws ErrorCodeException {
    FileSystem fileSystem = meta.latestFileSystem();
    long until = Long.MAX_VALUE;
    if (fileSystem.getWriteBack() != FileSystem.WriteBack.UNUSED
        && !PendingWrites.retention(fileSystem).isZero()) {
      for (ReadReply usage : meta.retryAfterSplit(this::pendingUsages)) {
        long age =
            usage.getPendingMillis() == 0
                ? 0
                : usage.getPendingMillis() + PendingWrites.CLOCK_SKEW_MILLIS;
        long limit = PendingWrites.limitMillis(fileSystem, usage.getNowMillis());
        until = Math.min(until, usage.getNowMillis() - Math.min(age, limit));
      }
    }
    return until;
  }

  /**
   * Returns an upper bound of the difference between the clocks of the group leaders, which date
   * marks and removals, or 0 if it is too small to measure.
   */
  public long clockSkewMillis() throws ErrorCodeException {
    return meta.retryAfterSplit(this::measureClockSkewMillis);
  }

  private long measureClockSkewMillis() throws ErrorCodeException {
    long ahead = Long.MIN_VALUE;
    long behind = Long.MAX_VALUE;
    long roundTripMax = 0;
    for (RaftGroupId group : meta.groups()) {
      long sent = TimeUnit.NANOSECONDS.toMillis(meta.scheduler().nanoTime());
      long now = pendingUsage(group).getNowMillis();
      long received = TimeUnit.NANOSECONDS.toMillis(meta.scheduler().nanoTime());
      ahead = Math.max(ahead, now - received);
      behind = Math.min(behind, now - sent);
      roundTripMax = Math.max(roundTripMax, received - sent + 1);
    }
    // Each of the two offsets is uncertain by a round trip. The clocks' rounding proves no skew.
    return ahead - behind > 1 ? ahead - behind + 2 * roundTripMax : 0;
  }

  private List<ReadReply> pendingUsages() throws ErrorCodeException {
    List<ReadReply> usages = new ArrayList<>();
    for (RaftGroupId group : meta.groups()) {
      usages.add(pendingUsage(group));
    }
    return usages;
  }

  private ReadReply pendingUsage(RaftGroupId group) throws ErrorCodeException {
    GetUsage.Builder usage = GetUsage.newBuilder().setPending(true);
    return meta.reads().read(group, ReadRequest.newBuilder().setGetUsage(usage), 0);
  }

  /** Returns the Raft group that stores an inode, until that is split. */
  public RaftGroupId groupOf(InodeId inode) throws ErrorCodeException {
    return meta.groupOf(inode);
  }
}
