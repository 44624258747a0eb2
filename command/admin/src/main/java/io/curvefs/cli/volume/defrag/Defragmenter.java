package io.curvefs.cli.volume.defrag;

import com.google.protobuf.ByteString;
import io.curvefs.cli.volume.defrag.DefragResult.DefragOutcome;
import io.curvefs.client.file.volume.FileDefragmenter;
import io.curvefs.client.file.volume.FileDefragmenter.ChunkMoveResult;
import io.curvefs.client.file.volume.VolumeDefragmenter;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.bulk.PagedTreeWalker;
import io.curvefs.client.meta.bulk.PagedTreeWalker.Cursor;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * Walks a file system on volumes and defragments its files. Files are moved in walk order, so those
 * of one directory end up close together and no per-file state accumulates. Not thread-safe.
 */
public final class Defragmenter {
  /** The number of files whose layouts are fetched in one request. */
  private static final int FILES_PER_REQUEST = 256;

  /** This many consecutive failures mean that the metaservers or volumes are unavailable. */
  private static final int FAILURES_MAX = 10;

  /** The most hard-linked files that are remembered; others may be visited once per name. */
  private static final int LINKED_MAX = 1_000_000;

  private static final ByteString SLASH = ByteString.copyFromUtf8("/");

  private final NamespaceClient namespace;
  private final MetaClient meta;

  private record Directory(ByteString path, InodeId id) {}

  public Defragmenter(NamespaceClient namespace, MetaClient meta) {
    this.namespace = namespace;
    this.meta = meta;
  }

  /**
   * Measures the fragmentation of all files, and changes nothing.
   *
   * @throws IOException if some files could not be examined
   */
  public FragmentationTotals survey() throws IOException, InterruptedException {
    return new SurveyPass().run();
  }

  /**
   * Defragments all fragmented files.
   *
   * @return the fragmentation afterwards
   * @throws IOException if the run was aborted after repeated failures
   */
  public FragmentationTotals run(VolumeDefragmenter mover, DefragListener listener)
      throws IOException, InterruptedException {
    return new DefragPass(mover, listener).run();
  }

  /** One walk of the tree that sums up the file layouts. */
  private class SurveyPass {
    private final Map<InodeId, ByteString> waiting = new LinkedHashMap<>();
    private final Set<InodeId> linked = new HashSet<>();
    private FragmentationTotals totals = FragmentationTotals.NONE;

    FragmentationTotals run() throws IOException, InterruptedException {
      PagedTreeWalker<Directory> walker =
          new PagedTreeWalker<>(new Directory(ByteString.EMPTY, InodeId.ROOT), ByteString.EMPTY);
      while (walker.hasNext()) {
        list(walker, walker.next());
      }
      flush();
      return totals;
    }

    private void list(PagedTreeWalker<Directory> walker, Cursor<Directory> cursor)
        throws IOException, InterruptedException {
      Directory directory = cursor.directory();
      NamespaceClient.PageWithAttributes page;
      try {
        page = namespace.listWithAttributes(directory.id, cursor.after());
      } catch (ErrorCodeException e) {
        if (e.errorCode() != ErrorCode.ENOENT) {
          failed(directory.path.isEmpty() ? SLASH : directory.path, e);
        }
        return;
      }
      List<Directory> subdirectories = new ArrayList<>();
      for (NamespaceClient.EntryWithAttributes entry : page.entries()) {
        Attributes child = entry.attributes();
        ByteString path = directory.path.concat(SLASH).concat(entry.name());
        if (child != null && child.isDirectory()) {
          subdirectories.add(new Directory(path, child.id()));
        } else if (child != null && child.isRegular() && isFirstName(child)) {
          file(path, child.id());
        }
      }
      walker.listed(cursor, page.resumeAfter(), subdirectories);
    }

    private boolean isFirstName(Attributes file) {
      return file.nlink() < 2 || linked.size() == LINKED_MAX || linked.add(file.id());
    }

    private void file(ByteString path, InodeId inode) throws IOException, InterruptedException {
      waiting.put(inode, path);
      if (waiting.size() == FILES_PER_REQUEST) {
        flush();
      }
    }

    /** A directory could not be listed, or a file could not be inspected. */
    void failed(ByteString path, IOException reason) throws IOException {
      throw new IOException(text(path) + ": " + reason.getMessage(), reason);
    }

    /** Processes a file, and returns its layout afterwards. */
    FileFragmentation process(ByteString path, InodeId inode, FileFragmentation layout)
        throws IOException, InterruptedException {
      return layout;
    }

    private void flush() throws IOException, InterruptedException {
      namespace.invalidateAll(); // each file is visited once, so caching does not help
      Map<InodeId, FileFragmentation> layouts;
      try {
        layouts = FileFragmentation.of(namespace, meta, waiting.keySet());
      } catch (ErrorCodeException e) {
        for (ByteString path : waiting.values()) {
          failed(path, e);
        }
        waiting.clear();
        return;
      }
      for (Map.Entry<InodeId, ByteString> file : waiting.entrySet()) {
        FileFragmentation layout = layouts.get(file.getKey());
        if (layout != null) {
          totals = totals.plus(process(file.getValue(), file.getKey(), layout));
        }
      }
      waiting.clear();
    }
  }

  /** A walk that also moves fragmented files. */
  private final class DefragPass extends SurveyPass {
    private final VolumeDefragmenter mover;
    private final DefragListener listener;
    private int failures;

    DefragPass(VolumeDefragmenter mover, DefragListener listener) {
      this.mover = mover;
      this.listener = listener;
    }

    @Override
    FileFragmentation process(ByteString path, InodeId inode, FileFragmentation layout)
        throws IOException, InterruptedException {
      if (layout.fragmented().isEmpty()) {
        return layout;
      }
      try {
        DefragResult end = moveFile(path, inode, layout);
        FileFragmentation after = FileFragmentation.of(namespace, meta, List.of(inode)).get(inode);
        listener.fileFinished(end);
        failures = 0;
        return after == null ? FileFragmentation.NOTHING : after;
      } catch (IOException e) {
        failed(path, e);
        return layout;
      }
    }

    private DefragResult moveFile(ByteString path, InodeId inode, FileFragmentation layout)
        throws IOException, InterruptedException {
      FileDefragmenter file = mover.file(inode);
      String left = "";
      for (int chunk : layout.fragmented()) {
        ChunkMoveResult moved = file.move(chunk, listener::copied);
        String reason = reason(moved);
        left = reason.isEmpty() ? left : reason;
        if (!shouldContinue(moved)) {
          break;
        }
      }
      return new DefragResult(
          text(path), left.isEmpty() ? DefragOutcome.MOVED : DefragOutcome.SKIPPED, left);
    }

    @Override
    void failed(ByteString path, IOException reason) throws IOException {

      String message = String.valueOf(reason.getMessage()).replace('\n', ' ');
      listener.fileFinished(new DefragResult(text(path), DefragOutcome.FAILED, message));
      if (++failures == FAILURES_MAX) {
        throw new IOException(
            failures + " files failed in a row, giving up; the last error: " + message, reason);
      }
    }
  }

  /** Returns whether the file's remaining chunks are worth trying. */
  private static boolean shouldContinue(ChunkMoveResult moved) {
    return switch (moved) {
      case DONE, WHOLE, NO_ROOM, SPACE_QUARANTINED -> true;
      case OPEN, CHANGED, GONE -> false;
    };
  }

  /** Returns why a chunk was skipped; empty if it was not. */
  private static String reason(ChunkMoveResult moved) {
    return switch (moved) {
      case DONE, WHOLE -> "";
      case OPEN -> "it is open, or was a moment ago";
      case CHANGED -> "changed meanwhile, again and again";
      case NO_ROOM -> "no contiguous space";
      case SPACE_QUARANTINED ->
          "no contiguous space now; freed or reserved blocks may come free soon";
      case GONE -> "removed meanwhile";
    };
  }

  private static String text(ByteString path) {
    return FileNameCodec.of(path).replace("\n", "\\n");
  }
}
