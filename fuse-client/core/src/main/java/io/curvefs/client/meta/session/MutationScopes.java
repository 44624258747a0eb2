package io.curvefs.client.meta.session;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.lease.EntryName;
import io.curvefs.id.InodeId;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.MutateRequest.KindCase;
import io.curvefs.proto.MutateRequestOrBuilder;
import io.curvefs.proto.MutationScope;
import io.curvefs.proto.Rename;
import java.util.EnumSet;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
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
          KindCase.SET_SECURITY_ATTRIBUTES,
          KindCase.PREALLOCATE,
          KindCase.COMPACT);

  private static final Set<KindCase> NO_INODE =
      EnumSet.of(
          KindCase.SET_LOCK,
          KindCase.SET_MAPPED,
          KindCase.RECLAIM_LOCKS,
          KindCase.RESERVE,
          KindCase.RETURN_BLOCKS,
          KindCase.PUT_WRITE_INTENT,
          KindCase.END_WRITE_INTENTS);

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

  /** Returns the names that a request may remove or give to another inode. */
  static Set<EntryName> removedNames(MutateRequestOrBuilder request) {
    return switch (request.getKindCase()) {
      case UNLINK -> Set.of(entry(request.getUnlink().getParent(), request.getUnlink().getName()));
      case REMOVE_DIR ->
          Set.of(entry(request.getRemoveDir().getParent(), request.getRemoveDir().getName()));
      case RENAME -> bothNames(List.of(request.getRename()));
      case RENAME_TO_NEW -> bothNames(List.of(request.getRenameToNew()));
      case EXCHANGE -> bothNames(List.of(request.getExchange()));
      case SWAP_ENTRIES -> bothNames(request.getSwapEntries().getPairsList());
      case REMOVE_ENTRIES -> {
        long parent = request.getRemoveEntries().getParent();
        yield request.getRemoveEntries().getEntriesList().stream()
            .map(each -> entry(parent, each.getName()))
            .collect(Collectors.toSet());
      }
      default -> Set.of();
    };
  }

  private static Set<EntryName> bothNames(List<Rename> renames) {
    Set<EntryName> names = new HashSet<>();
    for (Rename each : renames) {
      names.add(entry(each.getParent(), each.getName()));
      names.add(entry(each.getNewParent(), each.getNewName()));
    }
    return names;
  }

  private static EntryName entry(long parent, ByteString name) {
    return new EntryName(new InodeId(parent), name);
  }
}
