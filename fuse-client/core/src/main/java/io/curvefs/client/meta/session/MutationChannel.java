package io.curvefs.client.meta.session;

import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.proto.MutateRequest;

/** Passes the mutations of one {@code NamespaceClient} to the mount's sender. Thread-safe. */
public record MutationChannel(MutationSender sender, boolean isSnapshotJob) {
  public MutationResult change(InodeId where, MutateRequest.Builder request)
      throws ErrorCodeException {
    return sender.change(where, request.setSnapshotJob(isSnapshotJob));
  }

  public MutationResult change(InodeId where, MutateRequest.Builder request, Runnable beforeAttempt)
      throws ErrorCodeException {
    return sender.change(where, request.setSnapshotJob(isSnapshotJob), beforeAttempt);
  }

  public MutationResult changeOnce(InodeId where, MutateRequest.Builder request)
      throws ErrorCodeException {
    return sender.changeOnce(where, request.setSnapshotJob(isSnapshotJob));
  }

  public MutationResult changeIn(SessionId owner, InodeId where, MutateRequest.Builder request)
      throws ErrorCodeException {
    return sender.changeIn(owner, where, request.setSnapshotJob(isSnapshotJob));
  }
}
