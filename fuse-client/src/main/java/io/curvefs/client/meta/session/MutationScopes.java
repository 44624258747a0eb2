package io.curvefs.client.meta.session;

import io.curvefs.id.InodeId;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.MutateRequest.KindCase;
import io.curvefs.proto.MutateRequestOrBuilder;
import io.curvefs.proto.MutationScope;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Predicts the inodes that a mutation changes. The leader checks the prediction, so a wrong one
 * only costs a recall. A mutation without a scope may change any inode of its group.
 */
public final class MutationScopes {
  /** The mutations that change at most the inode to whose group they are sent. */
  private static final Set<KindCase> ONE_INODE =
      EnumSet.of(
          KindCase.CREATE,
          KindCase.CREATE_BATCH,
          KindCase.SET_ATTRIBUTES,
          KindCase.COMMIT,
          KindCase.MARK_PENDING,
          KindCase.DISCARD_PENDING,
          KindCase.COMMIT_BLOCKS,
          KindCase.SET_XATTR,
          KindCase.REMOVE_XATTR,
          KindCase.PUNCH_HOLE,
          KindCase.SET_RIGHTS,
          KindCase.PROMISE,
          KindCase.COMPACT);

  private static final Set<KindCase> NO_INODE =
      EnumSet.of(
          KindCase.SET_LOCK,
          KindCase.SET_MAPPED,
          KindCase.RECLAIM_LOCKS,
          KindCase.RESERVE,
          KindCase.RETURN_BLOCKS);

  private MutationScopes() {}

  /** Sets the scope if it follows from the request alone. */
  static void declare(MutateRequest.Builder request, InodeId where) {
    if (ONE_INODE.contains(request.getKindCase())) {
      request.setScope(MutationScope.newBuilder().addInodes(where.value()));
    } else if (request.hasLink()) {
      request.setScope(
          MutationScope.newBuilder()
              .addInodes(where.value())
              .addInodes(request.getLink().getInode()));
    }
  }

  /** Sets an empty scope if the request changes nothing that is leased. */
  static void declareIfEmpty(MutateRequest.Builder request) {
    if (NO_INODE.contains(request.getKindCase())) {
      request.setScope(MutationScope.getDefaultInstance());
    }
  }

  /** Returns the inodes in a request's scope, or null if it has none. */
  public static @Nullable List<InodeId> of(MutateRequestOrBuilder request) {
    return request.hasScope()
        ? request.getScope().getInodesList().stream().map(InodeId::new).toList()
        : null;
  }
}
