package io.curvefs.client.meta.session;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.posix.LockList;
import io.curvefs.proto.FileLock;
import io.curvefs.proto.LockDelegation;
import io.curvefs.proto.MutateReply;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.SetLock;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** Returns a file's lock delegation to the leader, for this worker or for an earlier one. */
public final class LockDelegationReturn {
  private LockDelegationReturn() {}

  /**
   * Replaces a delegation by the locks that were granted under it, if the session holds it.
   *
   * @param claim null if no claim was made, because the request for the delegation had no reply
   * @return false if the delegation remains, because a downgraded leader cannot replace it
   */
  public static boolean run(
      MetaClient meta, InodeId file, @Nullable HeldFileLocks claim, LockDelegation delegation)
      throws ErrorCodeException {
    MutateRequest.Builder request =
        setLock(file, FileLock.getDefaultInstance()).setReturnDelegation(delegation);
    try {
      if (send(meta, file, claim, request).getDelegationReturned()) {
        return true;
      }
      List<FileLock> left =
          meta.reads().locksOf(file).stream()
              .filter(lock -> lock.getOwner() == delegation.getId())
              .toList();
      if (delegation.getLocksCount() > 0) {
        return left.isEmpty();
      }
      for (FileLock lock : left) {
        send(meta, file, claim, setLock(file, LockList.unlock(lock)));
      }
    } catch (ErrorCodeException e) {
      if (claim == null || !claim.isLost()) {
        throw e;
      }
    }
    return true;
  }

  @CanIgnoreReturnValue
  private static MutateReply send(
      MetaClient meta, InodeId file, @Nullable HeldFileLocks claim, MutateRequest.Builder request)
      throws ErrorCodeException {
    MutationSender changes = meta.mutations();
    return (claim == null ? changes.change(file, request) : changes.changeLocks(claim, request))
        .reply();
  }

  private static MutateRequest.Builder setLock(InodeId file, FileLock lock) {
    return MutateRequest.newBuilder()
        .setSetLock(SetLock.newBuilder().setInode(file.value()).setLock(lock));
  }
}
