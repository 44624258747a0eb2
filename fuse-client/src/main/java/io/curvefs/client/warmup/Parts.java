package io.curvefs.client.warmup;

import com.google.protobuf.ByteString;
import io.curvefs.cache.BlockId;
import io.curvefs.client.data.BlockLists.FilePart;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;

/**
 * Fetches the block lists of files in batches: small files share a request, and a large file is
 * fetched part by part. Not thread-safe.
 */
final class Parts {
  /** Maximum attempts for a large file that changes between two of its parts. */
  private static final int ATTEMPTS = 3;

  private final FileTree tree;
  private final Share share;
  private final int filesPerRequest;
  private final Sink sink;
  private final List<Target> waiting = new ArrayList<>();

  /** A file for a job to process. */
  record Target(ByteString path, InodeId inode, long length) {}

  /** Processes the blocks of one file. */
  interface FileWork {
    void part(FilePart part) throws InterruptedException;

    /** The file has changed; all of its parts follow again. */
    void again();

    /** All parts have been delivered. */
    void end() throws InterruptedException;

    void failed(String reason);

    void skipped(String reason);
  }

  /** Receives the files and their blocks. */
  @FunctionalInterface
  interface Sink {
    /** Announces the blocks that are likely to come next, in order. */
    default void expect(List<BlockId> blocks) {}

    FileWork begin(Target target) throws InterruptedException;
  }

  Parts(FileTree tree, Share share, int filesPerRequest, Sink sink) {
    this.tree = tree;
    this.share = share;
    this.filesPerRequest = filesPerRequest;
    this.sink = sink;
  }

  void add(Target target) throws InterruptedException {
    waiting.add(target);
    if (waiting.size() >= filesPerRequest) {
      flush();
    }
  }

  /** Processes the files in the pending batch. */
  void flush() throws InterruptedException {
    if (waiting.isEmpty()) {
      return;
    }
    List<Target> targets = List.copyOf(waiting);
    waiting.clear();
    HashSet<InodeId> inodes = new HashSet<>();
    targets.forEach(target -> inodes.add(target.inode()));
    Map<InodeId, FilePart> parts = new HashMap<>();
    try {
      tree.firstParts(inodes, share).forEach(part -> parts.put(part.inode(), part));
    } catch (RefusedException e) {
      for (Target target : targets) {
        sink.begin(target).failed(Reasons.of(e));
      }
      return;
    }
    List<BlockId> expected = new ArrayList<>();
    for (Target target : targets) {
      FilePart first = parts.get(target.inode());
      expected.addAll(first == null ? List.of() : first.blocks());
    }
    sink.expect(expected);
    for (Target target : targets) {
      FileWork work = sink.begin(target);
      FilePart first = parts.get(target.inode());
      if (first == null) {
        work.skipped(Reasons.VANISHED);
      } else {
        all(first, work);
      }
    }
  }

  private void all(FilePart first, FileWork work) throws InterruptedException {
    try {
      FilePart part = first;
      for (int attempt = 1; ; attempt++) {
        long version = part.dataVersion();
        work.part(part);
        while (!part.isLast() && part.dataVersion() == version) {
          part = tree.partFrom(part.inode(), part.chunksBehind(), share);
          if (part.dataVersion() == version) {
            work.part(part);
          }
        }
        if (part.dataVersion() == version) {
          work.end();
          return;
        }
        if (attempt == ATTEMPTS) {
          work.skipped(Reasons.CHANGED);
          return;
        }
        work.again();
        part = tree.partFrom(part.inode(), 0, share);
      }
    } catch (RefusedException e) {
      if (e.refusal() == Refusal.ENOENT) {
        work.skipped(Reasons.VANISHED);
      } else {
        work.failed(Reasons.of(e));
      }
    }
  }
}
