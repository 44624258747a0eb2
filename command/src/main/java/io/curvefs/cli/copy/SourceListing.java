package io.curvefs.cli.copy;

import com.google.protobuf.ByteString;
import io.curvefs.cli.local.FileStatus;
import io.curvefs.cli.parallel.WorkerPool;
import io.curvefs.cli.parallel.WorkerPool.InterruptPolicy;
import io.curvefs.cli.support.NioExceptionMessages;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.tree.importing.ImportFilter;
import io.curvefs.proto.CopyEntry;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeExtras;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Deque;
import java.util.Iterator;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Lists a local tree as a {@code CompareTree} job expects it, without data. Attributes are read in
 * parallel. What cannot be read, or does not fit in memory, appears as a problem, with nothing
 * below it.
 */
final class SourceListing implements CopySource {
  private static final int BATCH_ENTRIES = 128;

  /** Limits the heap for one directory's names, and that for the directories not listed yet. */
  private static final long NAMES_BYTES_MAX = 96 << 20;

  private static final int NAME_BYTES = 64;
  private static final int BATCHES_AHEAD_MAX = 32;

  private final Path root;
  private final ImportFilter filter;
  private final Predicate<String> isNeeded;
  private final WorkerPool readers;
  private final Deque<CompletableFuture<List<CopyEntry>>> ahead = new ArrayDeque<>();

  /** The relative paths of the directories that are not listed yet, each with a final slash. */
  private final Deque<String> waiting = new ArrayDeque<>(List.of(""));

  private long waitingBytes;

  /** The directory whose names are being submitted, and those of them that are left. */
  private String submitting = "";

  private List<Path> unsubmitted = List.of();

  /** The directory whose entries are being returned, and the rest of their batch. */
  private String returning = "";

  private Iterator<CopyEntry> batch = Collections.emptyIterator();

  /**
   * Starts a walk.
   *
   * @param isNeeded whether a directory, given by its relative path, still has to be listed
   */
  SourceListing(Path root, ImportFilter filter, Predicate<String> isNeeded, int threads) {
    this.root = root;
    this.filter = filter;
    this.isNeeded = isNeeded;
    this.readers =
        new WorkerPool(Scheduler.SYSTEM, "copy-lister", threads, InterruptPolicy.KEEP_WAITING);
  }

  @Override
  public @Nullable CopyEntry next() throws IOException {
    while (!batch.hasNext()) {
      while (ahead.size() < BATCHES_AHEAD_MAX && !(unsubmitted.isEmpty() && waiting.isEmpty())) {
        submitBatch();
      }
      if (ahead.isEmpty()) {
        return null;
      }
      batch = readers.await(ahead.remove()).iterator();
    }
    CopyEntry entry = batch.next();
    if (entry.getStartsListing()) {
      returning = FileNameCodec.of(entry.getPath());
    } else if (entry.getInode().getType() == FileType.DIRECTORY) {
      if (waitingBytes > NAMES_BYTES_MAX) {
        return problem(entry.getPath(), "too many directories");
      }
      String path = returning + FileNameCodec.of(entry.getPath()) + "/";
      waiting.push(path);
      waitingBytes += heapOf(path);
    }
    return entry;
  }

  private static long heapOf(String name) {
    return NAME_BYTES + 2L * name.length();
  }

  private void submitBatch() {
    boolean isFirst = unsubmitted.isEmpty();
    if (isFirst && !enterNext()) {
      return;
    }
    String prefix = submitting;
    int count = Math.min(BATCH_ENTRIES, unsubmitted.size());
    List<Path> names = List.copyOf(unsubmitted.subList(0, count));
    unsubmitted = unsubmitted.subList(count, unsubmitted.size());
    ahead.add(readers.submit(() -> describe(prefix, isFirst, names)));
  }

  /** Returns false if the next directory gets no listing. */
  private boolean enterNext() {
    submitting = waiting.pop();
    waitingBytes -= heapOf(submitting);
    if (!isNeeded.test(submitting)) {
      return false;
    }
    try {
      unsubmitted = sortedNames(root.resolve(FileNameCodec.path(submitting)));
      return true;
    } catch (IOException | DirectoryIteratorException e) {
      CopyEntry failed = problem(FileNameCodec.byteString(submitting), "cannot be listed");
      ahead.add(CompletableFuture.completedFuture(List.of(asStart(failed))));
      return false;
    }
  }

  /** On Linux, paths sort by their bytes, as the names of a mount do. */
  private static List<Path> sortedNames(Path directory) throws IOException {
    List<Path> names = new ArrayList<>();
    long bytes = 0;
    try (DirectoryStream<Path> entries = Files.newDirectoryStream(directory)) {
      for (Path entry : entries) {
        Path name = entry.getFileName();
        names.add(name);
        bytes += NAME_BYTES + heapOf(name.toString());
        if (bytes > NAMES_BYTES_MAX) {
          throw new IOException("too many entries");
        }
      }
    }
    Collections.sort(names);
    return names;
  }

  private List<CopyEntry> describe(String prefix, boolean isFirst, List<Path> names) {
    Path directory = root.resolve(FileNameCodec.path(prefix));
    List<CopyEntry> entries = new ArrayList<>(names.size() + 1);
    if (isFirst) {
      entries.add(asStart(describe(directory, prefix)));
    }
    for (Path name : names) {
      String text = FileNameCodec.of(name);
      CopyEntry entry = describe(directory.resolve(name), text);
      FileType type = entry.getInode().getType();
      if (!entry.getProblem().isEmpty()
          || CopyEntryScanner.isIncluded(filter, prefix + text, type == FileType.DIRECTORY)) {
        entries.add(entry);
      }
    }
    return entries;
  }

  private static CopyEntry describe(Path path, String name) {
    ByteString bytes = FileNameCodec.byteString(name);
    try {
      Inode inode =
          LocalInodes.compared(path, FileStatus.of(path))
              .setExtras(InodeExtras.getDefaultInstance())
              .build();
      CopyEntry entry =
          new LocalXattrs(path)
              .complete(CopyEntry.newBuilder().setPath(bytes).setUnchanged(true), inode);
      return entry.getOmitted().isEmpty() ? entry : problem(bytes, entry.getOmitted());
    } catch (IOException e) {
      return problem(bytes, NioExceptionMessages.reason(e));
    }
  }

  private static CopyEntry problem(ByteString path, String reason) {
    return CopyEntry.newBuilder().setPath(path).setProblem(reason).build();
  }

  private static CopyEntry asStart(CopyEntry directory) {
    return directory.toBuilder().setStartsListing(true).build();
  }

  @Override
  public @Nullable Segment read(byte[] buffer) {
    return null;
  }

  @Override
  public void close() {
    readers.close();
  }
}
