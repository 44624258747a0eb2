package io.curvefs.client.meta;

import io.curvefs.error.RefusedException;
import io.curvefs.id.GroupId;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileLock;
import io.curvefs.proto.GetLocks;
import io.curvefs.proto.MutateReply;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.SetLock;
import io.curvefs.rpc.Deadline;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** Locks of files, as the metaservers keep them for all mounts. Thread-safe. */
public final class LockClient {
  private final MetaClient meta;
  private final MetadataCache cache;

  LockClient(MetaClient meta, MetadataCache cache) {
    this.meta = meta;
    this.cache = cache;
  }

  /**
   * The first lock of a file, with the claim that it starts.
   *
   * @param file at that moment; null: it is gone
   * @param doubt why it is unknown whether the lock was taken; null: it was
   */
  public record First(
      LockClaim claim, @Nullable Attributes file, @Nullable RefusedException doubt) {}

  /**
   * Takes a lock of a file on which this mount holds none. The claim lasts until {@link #end}.
   *
   * @throws RefusedException EAGAIN when another's is in the way
   */
  public First first(InodeId file, FileLock lock) throws RefusedException {
    GroupId group = meta.space().groupOf(file);
    meta.use(group);
    Deadline deadline = meta.changes().deadline();
    First first =
        meta.changes()
            .inSession(
                deadline,
                session -> {
                  LockClaim claim = new LockClaim(file, session.id);
                  try {
                    MutateReply reply =
                        meta.changes().mutate(group, session, request(file, lock), deadline);
                    return new First(claim, attributes(file, reply), null);
                  } catch (RefusedException e) {
                    if (!isInDoubt(e)) {
                      throw e;
                    }
                    return new First(claim, null, e);
                  }
                });
    meta.reclaimer().add(first.claim);
    return first;
  }

  /**
   * Takes a further lock, changes one or releases one.
   *
   * @return the file at that moment; null: it is gone
   * @throws RefusedException EAGAIN when another's is in the way; EIO when the claim is lost
   */
  public @Nullable Attributes set(LockClaim claim, FileLock lock) throws RefusedException {
    InodeId file = claim.file();
    return attributes(file, meta.changes().changeLocks(claim, request(file, lock)).reply());
  }

  /** Whether the locks of a claim are still held; waits while the session's lease is in doubt. */
  public boolean holds(LockClaim claim) throws RefusedException {
    return meta.changes().holds(claim, meta.changes().deadline());
  }

  /** A claim has no locks any more. */
  public void end(LockClaim claim) {
    meta.reclaimer().remove(claim);
  }

  private static MutateRequest.Builder request(InodeId file, FileLock lock) {
    return MutateRequest.newBuilder()
        .setSetLock(SetLock.newBuilder().setInode(file.value()).setLock(lock));
  }

  private @Nullable Attributes attributes(InodeId file, MutateReply reply) {
    if (!reply.hasInode()) {
      return null;
    }
    Attributes now = Attributes.of(reply.getInode());
    Attributes last = cache.lastAttributes(file);
    if (last == null || last.version() < now.version()) { // else what is leased stays so
      cache.put(now);
    }
    return now;
  }

  /** Whether a failure of {@link #set} leaves open what has come of it. */
  public static boolean isInDoubt(RefusedException failure) {
    return Unanswered.isNoAnswer(failure);
  }

  /** The locks of all mounts. */
  public List<FileLock> of(InodeId file) throws RefusedException {
    GetLocks.Builder get = GetLocks.newBuilder().setInode(file.value());
    return meta.read(file, ReadRequest.newBuilder().setGetLocks(get)).getLocksList();
  }

  /**
   * From now on a file is changed only while the locks of a claim are held.
   *
   * @param claim that has an exclusive lock; null: none has
   */
  public void fence(InodeId file, @Nullable LockClaim claim) {
    meta.changes().fence(file, claim);
  }

  /**
   * Before a file is written to; waits while the session's lease is in doubt.
   *
   * @throws RefusedException EIO when it is {@link #fence fenced}, and those locks are lost
   */
  public void requireKept(InodeId file) throws RefusedException {
    meta.changes().requireLocks(file);
  }
}
