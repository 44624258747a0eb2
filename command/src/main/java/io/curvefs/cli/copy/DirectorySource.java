package io.curvefs.cli.copy;

import io.curvefs.cli.parallel.WorkerPool;
import io.curvefs.cli.parallel.WorkerPool.InterruptPolicy;
import io.curvefs.cli.support.NioExceptionMessages;
import io.curvefs.client.tree.copy.CopyPermissions;
import io.curvefs.client.tree.copy.CopyRules;
import io.curvefs.client.tree.copy.CopyStreamWriter;
import io.curvefs.proto.CopyEntry;
import io.curvefs.proto.Inode;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Reads a local directory. Small files are read ahead in parallel, because the source may be a slow
 * disk or a network file system.
 */
final class DirectorySource implements CopySource {
  private static final int SMALL_FILE_BYTES = CopyStreamWriter.SEGMENT_BYTES_MAX;
  private static final int READ_AHEAD_ENTRIES = 64;

  /** An entry, with the copy that makes it unchanged, or with its data if it is a small file. */
  @SuppressWarnings("ArrayRecordComponent") // never compared or shared
  private record Prepared(
      CopyEntry entry,
      CopyEntryScanner.Found found,
      @Nullable Inode kept,
      byte @Nullable [] data) {}

  private final CopyEntryScanner scanner;
  private final ReplacementRule rule;
  private final boolean readsData;
  private final WorkerPool readers;
  private final Deque<CompletableFuture<Prepared>> ahead = new ArrayDeque<>();
  private final SeparatedLinks separated = new SeparatedLinks();
  private byte @Nullable [] smallFile;
  private @Nullable LocalFileReader largeFile;

  /**
   * Takes ownership of a scanner. Does not read the files that an earlier copy already has, and
   * reports those as problems that the rule keeps although they differ.
   *
   * @param readsData false to report every file as unchanged, and to open none
   */
  DirectorySource(CopyEntryScanner scanner, ReplacementRule rule, boolean readsData, int threads) {
    this.scanner = scanner;
    this.rule = rule;
    this.readsData = readsData;
    this.readers =
        new WorkerPool(
            Scheduler.SYSTEM,
            "copy-reader",
            Math.min(threads, READ_AHEAD_ENTRIES),
            InterruptPolicy.KEEP_WAITING);
  }

  @Override
  public @Nullable CopyEntry next() throws IOException {
    closeFile();
    while (ahead.size() < READ_AHEAD_ENTRIES) {
      CopyEntryScanner.Found found = scanner.next();
      if (found == null) {
        break;
      }
      ahead.add(readers.submit(() -> prepare(found)));
    }
    if (ahead.isEmpty()) {
      return null;
    }
    Prepared next = readers.await(ahead.remove());
    CopyEntry entry = next.entry();
    // In the order of the entries, because the mount keeps a file for the first that it matches.
    if (separated.sharesCopy(entry, next.kept(), next.found().copy())) {
      entry = entry.toBuilder().setUnchanged(false).build();
    }
    smallFile = next.data();
    if (smallFile != null || !CopyStreamWriter.hasData(entry)) {
      return entry;
    }
    try {
      largeFile = new LocalFileReader(next.found().path(), entry.getInode());
      return entry.toBuilder().setSparse(largeFile.skipHoles()).build();
    } catch (UnreadableFileException e) {
      return entry.toBuilder().setProblem(NioExceptionMessages.reason(e)).build();
    }
  }

  private Prepared prepare(CopyEntryScanner.Found found) {
    CopyEntry entry = new LocalXattrs(found.path()).addTo(found.entry());
    Inode existing = rule == ReplacementRule.ALL ? null : found.existing();
    if (existing != null && rule.keepsAsNewer(entry.getInode(), existing)) {
      return new Prepared(
          entry.toBuilder().setProblem(ReplacementRule.NEWER).build(), found, null, null);
    }
    if (CopyStreamWriter.hasData(entry)
        && (!readsData
            || (existing != null && isUnchanged(entry, existing, found.copy(), scanner)))) {
      return new Prepared(entry.toBuilder().setUnchanged(true).build(), found, existing, null);
    }
    if (!CopyStreamWriter.hasData(entry) || entry.getInode().getLength() > SMALL_FILE_BYTES) {
      return new Prepared(entry, found, null, null);
    }
    byte[] data = new byte[(int) entry.getInode().getLength()];
    try (LocalFileReader file = new LocalFileReader(found.path(), entry.getInode())) {
      file.read(data);
      file.read(data); // reaches the end, and so detects a change
      return new Prepared(entry, found, null, data);
    } catch (IOException e) {
      return new Prepared(
          entry.toBuilder().setProblem(NioExceptionMessages.reason(e)).build(), found, null, null);
    }
  }

  static boolean isUnchanged(
      CopyEntry entry, Inode found, @Nullable Path copy, CopyEntryScanner scanner) {
    Inode source = entry.getInode();
    if (copy == null || !CopyRules.hasRealTime(source)) {
      return false;
    }
    try {
      Inode existing = found;
      if (existing.getNlink() > 1) {
        if (CopyPermissions.hasAcls(source) || entry.getXattrsCount() > 0) {
          return false; // only the mount knows whether it must replace the file
        }
        existing = new LocalXattrs(copy).withAcls(existing);
      }
      return CopyRules.isUnchanged(source, existing) && !scanner.isImported(copy);
    } catch (IOException e) {
      return false;
    }
  }

  @Override
  public @Nullable Segment read(byte[] buffer) throws IOException {
    if (smallFile == null) {
      return largeFile == null ? null : largeFile.read(buffer);
    }
    Segment whole = new Segment(0, smallFile.length);
    System.arraycopy(smallFile, 0, buffer, 0, whole.length());
    smallFile = null;
    return whole;
  }

  private void closeFile() throws IOException {
    if (largeFile != null) {
      largeFile.close();
      largeFile = null;
    }
  }

  @Override
  public void close() throws IOException {
    readers.close();
    closeFile();
    scanner.close();
  }
}
