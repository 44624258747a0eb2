package io.curvefs.client.meta.locks;

import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.session.HeldFileLocks;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.session.MutationSender;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.FileLock;
import io.curvefs.proto.GetLocks;
import io.curvefs.proto.LockTurn;
import io.curvefs.proto.MutateReply;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.SetLock;
import io.curvefs.runtime.rpc.Deadline;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** Acquires and releases the file locks that the metaservers manage for all mounts. Thread-safe. */
public final class LockClient {
  private final MetaClient meta;
  private final long jobOwner;
  private final MutationSender changes;
  private final FileAttributeCache cache;
  private final Set<InodeId> lockedByJobs = ConcurrentHashMap.newKeySet();

  public LockClient(MetaClient meta, FileAttributeCache cache) {
    this.meta = meta;
    this.changes = meta.mutations();
    this.cache = cache;
    this.jobOwner = meta.scheduler().random().nextLong();
  }

  MetaClient meta() {
    return meta;
  }

  /** Returns the directories on which this process has a {@link DirectoryJobLock}. */
  Set<InodeId> lockedByJobs() {
    return lockedByJobs;
  }

  FileAttributeCache cache() {
    return cache;
  }

  /**
   * Returns the owner of the locks that tree jobs take. It tells this process from a crashed
   * worker, whose session and locks it has inherited.
   */
  public long jobOwner() {
    return jobOwner;
  }

  /**
   * The result of acquiring the first lock on a file, with the new claim.
   *
   * @param file the file's attributes at that moment, or null if it no longer exists
   * @param doubt the failure that left the outcome unknown, or null if the lock was acquired
   */
  public record FirstLockResult(
      HeldFileLocks claim, @Nullable Attributes file, @Nullable ErrorCodeException doubt) {}

  /**
   * Acquires a lock on a file on which this mount holds none. The claim lasts until {@link #end}.
   *
   * @throws ErrorCodeException EAGAIN if another owner holds a conflicting lock
   */
  public FirstLockResult first(InodeId file, FileLock lock) throws ErrorCodeException {
    return first(file, request(file, lock, LockContention.IMMEDIATE), reply -> {});
  }

  /** Like {@link #first(InodeId, FileLock)}, for any request that takes a lock. */
  FirstLockResult first(InodeId file, MutateRequest.Builder request, Consumer<MutateReply> onReply)
      throws ErrorCodeException {
    RaftGroupId group = meta.groupOf(file);
    meta.use(group);
    Deadline deadline = changes.deadline();
    FirstLockResult first =
        changes.inSession(
            deadline,
            session -> {
              try {
                MutateReply reply = changes.mutate(file, session, request.clone(), deadline);
                onReply.accept(reply);
                return new FirstLockResult(
                    new HeldFileLocks(meta.state(), file, session.id),
                    attributes(file, reply),
                    null);
              } catch (ErrorCodeException e) {
                if (!e.isInDoubt()) {
                  throw e;
                }
                return new FirstLockResult(
                    new HeldFileLocks(meta.state(), file, session.id), null, e);
              }
            });
    meta.reclaimer().add(first.claim);
    return first;
  }

  /**
   * Acquires an additional lock, or changes or releases one.
   *
   * @return the file's attributes at that moment, or null if it no longer exists
   * @throws ErrorCodeException EAGAIN if another owner holds a conflicting lock; EIO if the claim
   *     is lost
   */
  public @Nullable Attributes set(HeldFileLocks claim, FileLock lock) throws ErrorCodeException {
    MutateRequest.Builder request = request(claim.file(), lock, LockContention.IMMEDIATE);
    return attributes(claim.file(), changes.changeLocks(claim, request).reply());
  }

  /**
   * A place in the leader's queue for a lock.
   *
   * @param cancel gives up the place, without blocking
   */
  public record QueuedLock(CompletableFuture<LockTurn> turn, Runnable cancel) {}

  /** Queues for a lock. This acquires nothing: the caller requests the lock in its turn. */
  public QueuedLock queue(InodeId file, FileLock lock) throws ErrorCodeException {
    RaftGroupId group = meta.groupOf(file);
    int session = meta.session().value();
    GetLocks.Builder get = GetLocks.newBuilder().setInode(file.value()).setWanted(lock);
    return new QueuedLock(
        meta.reads().queueForLock(group, get, session).thenApply(ReadReply::getLockTurn),
        () -> meta.reads().queueForLock(group, get.clone().setCancel(true), session));
  }

  /** Whether the locks of a claim are still held; waits while the session's lease is in doubt. */
  public boolean holds(HeldFileLocks claim) throws ErrorCodeException {
    return changes.holds(claim, changes.deadline());
  }

  /** Discards a claim that no longer holds any locks. */
  public void end(HeldFileLocks claim) {
    meta.reclaimer().remove(claim);
    claim.discard();
  }

  static MutateRequest.Builder request(InodeId file, FileLock lock, LockContention contention) {
    return contention
        .newRequest()
        .setSetLock(SetLock.newBuilder().setInode(file.value()).setLock(lock));
  }

  @Nullable Attributes attributes(InodeId file, MutateReply reply) {
    if (!reply.hasInode()) {
      return null;
    }
    Attributes now = Attributes.of(reply.getInode());
    cache.cacheIfNewer(now);
    return now;
  }

  /** Returns the locks that all mounts hold on a file. */
  public List<FileLock> of(InodeId file) throws ErrorCodeException {
    return meta.reads().locksOf(file);
  }

  /**
   * Allows further changes to a file only while the locks of a claim are held.
   *
   * @param claim the claim that holds an exclusive lock, or null to remove the fence
   */
  public void fence(InodeId file, @Nullable HeldFileLocks claim) {
    changes.fence(file, claim);
  }

  /**
   * Checks the fence before a write to a file. Waits while the session's lease is in doubt.
   *
   * @throws ErrorCodeException EIO if the file is {@link #fence fenced} and its locks are lost
   */
  public void requireLocksHeld(InodeId file) throws ErrorCodeException {
    changes.requireLocks(file);
  }
}
