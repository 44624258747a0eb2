package io.curvefs.client.warmup;

import com.google.protobuf.ByteString;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.client.file.object.FileBlockLister.FilePart;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Fetches the block lists of files in batches: small files share a request, and a large file is
 * fetched part by part. Not thread-safe.
 */
final class BlockListFetcher {
  /** Maximum attempts for a large file that changes between two of its parts. */
  private static final int ATTEMPTS = 3;

  private static final int PATHS_BYTES_MAX = 128 << 10;

  private final WarmupNamespace tree;
  private final WarmupShare share;
  private final int filesPerRequest;
  private final FileSink sink;
  private final CancellationToken cancellation;
  private final List<TargetFile> waiting = new ArrayList<>();
  private int pathsBytes;

  /** A file for a job to process. */
  record TargetFile(ByteString path, InodeId inode, long length) {
    WarmupEntry failure(String reason) {
      return new WarmupEntry(
          WarmupEntry.Kind.FILE, path, ByteString.EMPTY, reason, inode.value(), length);
    }
  }

  /** Processes the blocks of one file. */
  interface FileBlockHandler {
    void part(FilePart part) throws InterruptedException;

    /** The file has changed; all of its parts follow again. */
    void restart();

    /** All parts have been delivered. */
    void end() throws InterruptedException;

    void failed(String reason);

    void skipped(String reason);
  }

  /** Receives the files and their blocks. */
  @FunctionalInterface
  interface FileSink {
    /** Announces the blocks that are likely to come next, in order. */
    default void expect(List<SliceBlockId> blocks) {}

    FileBlockHandler begin(TargetFile target) throws InterruptedException;
  }

  BlockListFetcher(
      WarmupNamespace tree,
      WarmupShare share,
      int filesPerRequest,
      FileSink sink,
      CancellationToken cancellation) {
    this.cancellation = cancellation;
    this.tree = tree;
    this.share = share;
    this.filesPerRequest = filesPerRequest;
    this.sink = sink;
  }

  void add(TargetFile target) throws InterruptedException {
    waiting.add(target);
    pathsBytes += target.path().size();
    if (waiting.size() >= filesPerRequest || pathsBytes > PATHS_BYTES_MAX) {
      flush();
    }
  }

  /** Processes the files in the pending batch. */
  void flush() throws InterruptedException {
    if (waiting.isEmpty()) {
      return;
    }
    List<TargetFile> targets = List.copyOf(waiting);
    waiting.clear();
    pathsBytes = 0;
    HashSet<InodeId> inodes = new HashSet<>();
    targets.forEach(target -> inodes.add(target.inode()));
    Map<InodeId, FilePart> parts = new HashMap<>();
    try {
      tree.firstParts(inodes, share).forEach(part -> parts.put(part.inode(), part));
    } catch (ErrorCodeException e) {
      for (TargetFile target : targets) {
        sink.begin(target).failed(WarmupFailureReasons.of(e));
      }
      return;
    }
    List<SliceBlockId> expected = new ArrayList<>();
    for (TargetFile target : targets) {
      FilePart first = parts.get(target.inode());
      expected.addAll(first == null ? List.of() : first.blocks());
    }
    sink.expect(expected);
    for (TargetFile target : targets) {
      processAllParts(target.inode(), parts.get(target.inode()), sink.begin(target));
    }
  }

  private FilePart firstPartAfterUpload(InodeId file) throws ErrorCodeException {
    tree.awaitUpload(
        file,
        upload -> {
          if (cancellation.isCancelled()) {
            throw new ErrorCodeException(ErrorCode.EINTR);
          }
        });
    return tree.partFrom(file, 0, share);
  }

  private void processAllParts(InodeId file, @Nullable FilePart first, FileBlockHandler work)
      throws InterruptedException {
    try {
      FilePart part = first != null ? first : firstPartAfterUpload(file);
      for (int attempt = 1; ; attempt++) {
        long version = part.dataVersion();
        work.part(part);
        while (!part.isLast() && part.dataVersion() == version) {
          part = tree.partFrom(part.inode(), part.nextChunk(), share);
          if (part.dataVersion() == version) {
            work.part(part);
          }
        }
        if (part.dataVersion() == version) {
          work.end();
          return;
        }
        if (attempt == ATTEMPTS) {
          work.skipped(WarmupFailureReasons.CHANGED);
          return;
        }
        work.restart();
        part = tree.partFrom(file, 0, share);
      }
    } catch (ErrorCodeException e) {
      if (e.errorCode() == ErrorCode.EINTR) {
        cancellation.throwIfCancelled();
      }
      if (e.errorCode() == ErrorCode.ENOENT) {
        work.skipped(WarmupFailureReasons.VANISHED);
      } else {
        work.failed(WarmupFailureReasons.of(e));
      }
    }
  }
}
