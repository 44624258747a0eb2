package io.curvefs.client.meta;

import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.proto.FileLock;
import io.curvefs.proto.GetLocks;
import io.curvefs.proto.MutateReply;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.SetLock;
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
   * Takes a lock, or lets go of one, in the session that it names.
   *
   * @return the file at that moment; null: it is gone
   * @throws RefusedException EAGAIN when another's is in the way; EIO when that session is over
   */
  public @Nullable Attributes set(InodeId file, FileLock lock) throws RefusedException {
    meta.use(meta.space().groupOf(file));
    SetLock.Builder set = SetLock.newBuilder().setInode(file.value()).setLock(lock);
    MutateReply reply =
        meta.changes()
            .changeIn(
                new SessionId(lock.getSession()), file, MutateRequest.newBuilder().setSetLock(set))
            .reply();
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
   * From now on nothing of a file is changed but in the session that has locked it exclusively.
   *
   * @param session null: none has
   */
  public void fence(InodeId file, @Nullable SessionId session) {
    meta.changes().fence(file, session);
  }

  /**
   * Before a file is written to; waits while the session's lease is in doubt.
   *
   * @throws RefusedException EIO when it is {@link #fence fenced}, and that session is over
   */
  public void requireKept(InodeId file) throws RefusedException {
    meta.changes().requireLocks(file);
  }
}
