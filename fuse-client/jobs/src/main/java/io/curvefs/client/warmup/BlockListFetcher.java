package io.curvefs.client.warmup;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.client.control.warmup.WarmupShare;
import io.curvefs.client.file.object.FileBlockLister.FilePart;
import io.curvefs.client.job.JobReservation;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Fetches the block lists of files in batches: small files share a request, and a large file is
 * fetched part by part. The sink gets the files in order, on the calling thread. Not thread-safe.
 */
final class BlockListFetcher {
  /** Maximum attempts for a large file that changes between two of its parts. */
  private static final int ATTEMPTS = 3;

  private static final int PATHS_BYTES_MAX = 128 << 10;

  private static final int PREFETCHED_BATCHES_MAX = 4;

  /** The block lists of more data than this would become stale while they wait. */
  private static final long PREFETCHED_BYTES_MAX = 1L << 30;

  private static final int FILES_PER_REQUEST = 256;

  /**
   * An ordered job's files wait for the reader, so block lists fetched early would become stale.
   */
  private static final int ORDERED_FILES_PER_REQUEST = 16;

  private final WarmupNamespace tree;
  private final WarmupShare share;
  private final boolean ordered;
  private final JobReservation reservation;
  private final FileSink sink;
  private final CancellationToken cancellation;
  private final List<TargetFile> waiting = new ArrayList<>();
  private int pathsBytes;
  private final Deque<Batch> batches = new ArrayDeque<>();

  private record Batch(
      List<TargetFile> targets, long bytes, MetadataPrefetch<Map<InodeId, FilePart>> firstParts) {}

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
      boolean ordered,
      JobReservation reservation,
      FileSink sink,
      CancellationToken cancellation) {
    this.cancellation = cancellation;
    this.tree = tree;
    this.share = share;
    this.ordered = ordered;
    this.reservation = reservation;
    this.sink = sink;
  }

  void add(TargetFile target) throws InterruptedException {
    waiting.add(target);
    pathsBytes += target.path().size();
    int filesMax = ordered ? ORDERED_FILES_PER_REQUEST : FILES_PER_REQUEST;
    if (waiting.size() < filesMax && pathsBytes <= PATHS_BYTES_MAX) {
      return;
    }
    Batch batch = endBatch();
    boolean prefetches = !ordered && batch.firstParts.tryStart();
    while (!batches.isEmpty() && (!prefetches || isTooFarAhead())) {
      process(batches.remove());
    }
  }

  private boolean isTooFarAhead() {
    return batches.size() > PREFETCHED_BATCHES_MAX
        || batches.stream().mapToLong(Batch::bytes).sum() > PREFETCHED_BYTES_MAX;
  }

  /** Processes all files that have been added. */
  void flush() throws InterruptedException {
    if (!waiting.isEmpty()) {
      endBatch();
    }
    while (!batches.isEmpty()) {
      process(batches.remove());
    }
  }

  @CanIgnoreReturnValue
  private Batch endBatch() {
    List<TargetFile> targets = List.copyOf(waiting);
    waiting.clear();
    pathsBytes = 0;
    long bytes = targets.stream().mapToLong(TargetFile::length).sum();
    batches.add(
        new Batch(targets, bytes, new MetadataPrefetch<>(reservation, () -> firstParts(targets))));
    return batches.getLast();
  }

  private Map<InodeId, FilePart> firstParts(List<TargetFile> targets) throws ErrorCodeException {
    HashSet<InodeId> inodes = new HashSet<>();
    targets.forEach(target -> inodes.add(target.inode()));
    Map<InodeId, FilePart> parts = new HashMap<>();
    tree.firstParts(inodes, share).forEach(part -> parts.put(part.inode(), part));
    return parts;
  }

  private void process(Batch batch) throws InterruptedException {
    List<TargetFile> targets = batch.targets;
    Map<InodeId, FilePart> parts;
    try {
      parts = batch.firstParts.get();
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
