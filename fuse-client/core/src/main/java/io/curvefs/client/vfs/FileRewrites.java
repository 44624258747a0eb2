package io.curvefs.client.vfs;

import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.session.PendingWriteClient;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Rewrite;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.Trashed;
import java.io.IOException;
import java.time.Duration;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Tells the metaserver when a program begins and ends overwriting a file with write-back, so that
 * the trash holds the old content until the new one is in the bucket. If the end is never reported,
 * it stays for the write-back retention. Thread-safe.
 */
record FileRewrites(
    NamespaceClient namespace, MetaClient meta, OpenFiles files, WritebackSelector writeback) {
  private static final Logger log = LoggerFactory.getLogger(FileRewrites.class);

  /**
   * For how long saves may drop their predecessors' uploads. Otherwise none might ever complete.
   */
  static final Duration INCOMPLETE_MAX = Duration.ofMinutes(10);

  boolean mayKeepContent(SetAttributes.Builder set) {
    PendingWriteClient marks = meta.pendingWrites();
    return set.hasLength() && set.getLength() == 0 && marks.isEnabled();
  }

  void beforeTruncation(SetAttributes.Builder set) throws IOException {
    InodeId inode = new InodeId(set.getInode());
    Trashed.Builder name = mayKeepContent(set) ? writeback.trashName(inode) : null;
    if (name == null) {
      return;
    }
    Attributes last = namespace.lastCached(inode);
    if (last != null && isUploadOverdue(last)) {
      try {
        files.drain(inode);
      } catch (IOException e) {
        log.warn("inode {} is overwritten again before its upload: {}", inode, e.getMessage());
      }
    }
    set.getKeepBuilder().setTrash(name.setRewriting(files.isOpenForWriting(inode)));
  }

  private static boolean isUploadOverdue(Attributes file) {
    long due = file.extras().getRewrite().getSince() + INCOMPLETE_MAX.toMillis();
    return file.extras().hasRewrite()
        && file.pending().stream().anyMatch(mark -> mark.getAge().getTime() >= due);
  }

  /** Call it after a writable handle was released with all its data committed or marked. */
  void afterRelease(InodeId inode) {
    // Read before the handles, so that it cannot be the rewrite of a later open.
    Attributes last = namespace.lastCached(inode);
    Rewrite rewrite = last == null ? Rewrite.getDefaultInstance() : last.extras().getRewrite();
    try {
      if (rewrite.getOpen()
          && !files.isOpenForWriting(inode)
          && rewrite.getSession() == meta.session().value()) {
        namespace.setAttributesOnce(
            SetAttributes.newBuilder().setInode(inode.value()).setCloseRewrite(rewrite.getIndex()));
      }
    } catch (ErrorCodeException e) {
      log.info("inode {}: its former content stays in the trash longer: {}", inode, e.getMessage());
    }
  }
}
