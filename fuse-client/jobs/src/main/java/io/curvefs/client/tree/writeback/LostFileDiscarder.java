package io.curvefs.client.tree.writeback;

import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.trash.TrashClient;
import io.curvefs.client.text.CheckpointNames;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Inode;
import io.curvefs.proto.MarkPending;
import io.curvefs.proto.PendingFile;
import io.curvefs.proto.PendingWrite;
import io.curvefs.slice.PendingWrites;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Consumer;

/**
 * Gives up lost data. The file keeps its marks, so that its readers go on failing, and gets one
 * that is {@link PendingWrites#DISCARDED}. By then each of its names ends in {@code .lost}.
 *
 * @param keepsNames ends the marks instead, which makes the uploaded part readable under its name
 */
record LostFileDiscarder(CallerTree tree, boolean keepsNames) {
  /** Reports the outcome for each file. The hard links of a file must come in one call. */
  void run(List<PendingUpload> uploads) throws IOException {
    Map<Long, List<PendingUpload>> files = new LinkedHashMap<>();
    uploads.forEach(
        link -> files.computeIfAbsent(link.inode().getId(), id -> new ArrayList<>()).add(link));
    for (List<PendingUpload> links : files.values()) {
      PendingFile.Builder result = tree.describe(links.get(0));
      try {
        discard(links, result);
      } catch (ErrorCodeException e) {
        switch (e.errorCode()) {
          case EACCES, EBUSY, EMLINK, EEXIST, ENOENT, E2BIG ->
              result.setErrno(e.errorCode().code());
          default -> throw e;
        }
      }
      tree.send(result);
    }
  }

  private void discard(List<PendingUpload> links, PendingFile.Builder result) throws IOException {
    PendingUpload file = links.get(0);
    tree.require(file.inode(), JobCaller.WRITE);
    if (!file.isLost()) {
      throw new ErrorCodeException(ErrorCode.EBUSY);
    }
    NamespaceClient namespace = tree.mount().namespace();
    if (!keepsNames && file.inode().hasTrashed()) {
      new TrashClient(tree.mount().meta()).empty(List.of(file.inode())); // its marks end with it
      return;
    }
    // A job on a file does not know its name, so the command has renamed it.
    if (!keepsNames && !file.path().isEmpty()) {
      for (EntryVersion link : allLinks(links)) {
        result
            .setPath(link.relativePath())
            .setLostName(
                CheckpointNames.isLost(link.name())
                    ? EntryVersion.bytes(link.name())
                    : tree.renameToLost(link, link.parent()));
      }
    }
    InodeId inode = new InodeId(file.inode().getId());
    if (keepsNames) {
      namespace
          .content()
          .discardPending(inode, file.lost().stream().map(PendingWrite::getWriter).toList());
    } else if (namespace.content().markPending(discardedMark(file)) == null) {
      throw new ErrorCodeException(ErrorCode.E2BIG);
    }
    tree.mount().invalidateKernelAttributes(inode);
  }

  private static MarkPending.Builder discardedMark(PendingUpload lost) {
    Inode file = lost.inode();
    return MarkPending.newBuilder()
        .setInode(file.getId())
        .setMtime(file.getMtime())
        .setWrite(
            lost.lost().get(0).toBuilder()
                .setWriter(PendingWrites.DISCARDED)
                .setSequence(PendingWrites.watermark(file, PendingWrites.DISCARDED) + 1));
  }

  private Collection<EntryVersion> allLinks(List<PendingUpload> known) throws IOException {
    Inode file = known.get(0).inode();
    Map<String, EntryVersion> links = new TreeMap<>();
    Consumer<EntryVersion> addIfLink =
        entry -> {
          if (entry.inode().getId() == file.getId()) {
            links.put(entry.path(), entry);
          }
        };
    for (PendingUpload link : known) {
      Optional.ofNullable(tree.find(link.path())).ifPresent(addIfLink);
      // A scan reports only one of the names that a file has in a directory.
      EntryVersion parent = file.getNlink() > 1 ? tree.findParent(link.path()) : null;
      if (parent != null) {
        tree.list(parent, addIfLink);
      }
    }
    if (links.size() < file.getNlink()) {
      throw new ErrorCodeException(links.isEmpty() ? ErrorCode.ENOENT : ErrorCode.EMLINK);
    }
    return links.values();
  }
}
