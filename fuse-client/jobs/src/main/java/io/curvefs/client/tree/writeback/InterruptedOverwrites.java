package io.curvefs.client.tree.writeback;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.text.CheckpointNames;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Inode;
import io.curvefs.proto.PendingWrite;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * Finds the checkpoints that a mount was overwriting in place when it died. They have no mark,
 * because they were never closed, but the trash has their former content. Not thread-safe.
 */
final class InterruptedOverwrites {
  private static final Duration PAUSE = Duration.ofSeconds(2);

  /** A session that lasts this long belongs to a live mount, whose file is left alone. */
  private static final int PAUSES_MAX = 30;

  private final NamespaceClient namespace;
  private final MetaClient meta;
  private final TreeJobContext job;
  private final Map<Long, ByteString> open = new TreeMap<>();

  InterruptedOverwrites(NamespaceClient namespace, MetaClient meta, TreeJobContext job) {
    this.namespace = namespace;
    this.meta = meta;
    this.job = job;
  }

  /** Takes a file that was truncated and has not been closed since. */
  void add(ByteString path, Inode file) {
    String text = FileNameCodec.of(path);
    if (!text.contains(CheckpointNames.LOST_DIRECTORY)
        && CheckpointNames.isSavedState(text.substring(text.lastIndexOf('/') + 1))) {
      open.put(file.getId(), path);
    }
  }

  /**
   * Waits until each added file is closed or its session has ended. Returns the latter files, with
   * a lost mark that is dated like the removal of their former content.
   */
  List<PendingUpload> await() throws IOException {
    List<PendingUpload> interrupted = new ArrayList<>();
    for (int pauses = 0; !open.isEmpty() && pauses <= PAUSES_MAX; pauses++) {
      job.pause(pauses == 0 ? Duration.ZERO : PAUSE);
      Set<Integer> sessions = meta.liveSessions();
      for (Map.Entry<Long, ByteString> entry : new TreeMap<>(open).entrySet()) {
        Inode file = inode(entry.getKey());
        Inode former = file == null ? null : largerFormerContent(file);
        if (file == null || former == null) {
          open.remove(entry.getKey());
        } else if (hasEnded(file.getExtras().getRewrite().getSession(), sessions)) {
          open.remove(entry.getKey());
          PendingWrite.Builder mark = PendingWrite.newBuilder();
          mark.getAgeBuilder().setTime(former.getTrashed().getTime());
          interrupted.add(
              new PendingUpload(entry.getValue(), file, List.of(), List.of(mark.build()), null));
        }
      }
    }
    open.clear();
    return interrupted;
  }

  /** A session may have begun after the list was read. */
  private boolean hasEnded(int session, Set<Integer> listed) throws ErrorCodeException {
    return !listed.contains(session) && !meta.liveSessions().contains(session);
  }

  /** A file that is as large as before may be complete: a mount reports a close only afterwards. */
  private @Nullable Inode largerFormerContent(Inode file) throws ErrorCodeException {
    long kept = file.getExtras().getRewrite().getKept();
    Inode former = kept != 0 && file.getExtras().getRewrite().getOpen() ? inode(kept) : null;
    return former != null
            && former.getTrashed().getSuccessor() == file.getId()
            && file.getAllocated() < former.getAllocated()
        ? former
        : null;
  }

  private @Nullable Inode inode(long id) throws ErrorCodeException {
    return namespace.remover().inodes(List.of(new InodeId(id))).get(id);
  }
}
