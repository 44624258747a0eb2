package io.curvefs.cli.copy;

import com.google.protobuf.ByteString;
import io.curvefs.cli.copy.CopySource.Segment;
import io.curvefs.cli.local.FileStatus;
import io.curvefs.cli.local.NoAtimeChannel;
import io.curvefs.cli.parallel.OrderedTasks;
import io.curvefs.cli.parallel.WorkerPool;
import io.curvefs.cli.parallel.WorkerPool.InterruptPolicy;
import io.curvefs.cli.support.NioExceptionMessages;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.tree.copy.CopyPermissions;
import io.curvefs.client.tree.copy.CopyRules;
import io.curvefs.client.tree.copy.CopyStreamWriter;
import io.curvefs.client.tree.importing.ImportFilter;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.CopyEntry;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.Xattr;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.SeekableByteChannel;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Compares a source with its copy, which it reads through the mount: contents byte by byte, and
 * attributes. Small files are compared in parallel. Not thread-safe; single use.
 */
final class CopyChecker {
  static final int LISTED_MAX = 10_000;

  private static final int SETUID_AND_SETGID = 06000;
  private static final int SETGID = 02000;
  private static final int PENDING_MAX = 1024;
  private static final long PENDING_BYTES_MAX = 64 << 20;

  /**
   * The outcome of a check.
   *
   * @param listed the reasons of the first differences, by path
   */
  record CheckResult(long entries, long bytes, long differences, Map<String, String> listed) {}

  /** The result for one entry. The difference is empty if there is none. */
  private record Comparison(String path, String difference) {}

  private final CopySource source;
  private final Path destination;
  private final boolean comparesOwners;
  private final boolean comparesContents;
  private final CopyAclPolicy acls;
  private final boolean supportsAcls;
  private final WorkerPool workers;
  private final OrderedTasks<Comparison> comparisons;
  private final byte[] buffer = new byte[CopyStreamWriter.SEGMENT_BYTES_MAX];
  private final Map<String, String> listed = new LinkedHashMap<>();
  private final SeparatedLinks separated = new SeparatedLinks();
  private long unlisted;
  private long entries;
  private long bytes;

  /** The last directory that is known to be reached without a symbolic link. */
  private Path directory;

  /**
   * @param destination a real path
   * @param comparesOwners false for a user who cannot preserve owners, nor then the setuid and
   *     setgid bits
   */
  CopyChecker(
      CopySource source,
      Path destination,
      boolean comparesOwners,
      boolean comparesContents,
      CopyAclPolicy acls,
      int threads) {
    this.source = source;
    this.destination = destination;
    this.directory = destination;
    this.comparesOwners = comparesOwners;
    this.comparesContents = comparesContents;
    this.acls = acls;
    this.supportsAcls = new LocalXattrs(destination).supportsAcls();
    this.workers =
        new WorkerPool(Scheduler.SYSTEM, "copy-check", threads, InterruptPolicy.KEEP_WAITING);
    this.comparisons = new OrderedTasks<>(workers, PENDING_MAX, PENDING_BYTES_MAX, this::collect);
  }

  /**
   * Runs the check.
   *
   * @param progress receives the number of entries so far
   */
  void run(LongConsumer progress) throws IOException {
    try (workers) {
      for (CopyEntry entry = source.next(); entry != null; entry = source.next()) {
        acls.onEntry(entry);
        start(entry);
        progress.accept(entries);
      }
      comparisons.finish();
    }
  }

  /** Adds the entries that only the destination has. Call it after {@link #run}. */
  void addExtras(Path sourceDirectory, ImportFilter filter) throws IOException {
    ExtraEntries.Visitor visitor =
        new ExtraEntries.Visitor() {
          @Override
          public boolean found(Path path, ExtraEntries.Removal removal) {
            failed(path, "only in the destination");
            return true;
          }

          @Override
          public void failed(Path path, String reason) {
            if (!listed.containsKey(FileNameCodec.of(path))) {
              collect(new Comparison(FileNameCodec.of(path), reason));
            }
          }
        };
    new ExtraEntries(sourceDirectory, destination, filter, visitor).walk(EntrySelection.ALL);
  }

  CheckResult result() {
    return new CheckResult(entries, bytes, listed.size() + unlisted, listed);
  }

  /** If an archive has several entries for a path, the last one counts. */
  private void collect(Comparison result) {
    String difference = result.difference();
    listed.remove(result.path());
    if (!difference.isEmpty() && listed.size() < LISTED_MAX) {
      listed.put(result.path(), difference);
    } else if (!difference.isEmpty()) {
      unlisted++;
    }
  }

  private void start(CopyEntry entry) throws IOException {
    String name = FileNameCodec.of(entry.getPath());
    String difference = entry.getProblem();
    try {
      if (difference.isEmpty()) {
        Path copy = resolve(entry.getPath());
        if (copy.equals(destination) && entry.getInode().getType() == FileType.DIRECTORY) {
          return; // a destination that existed keeps its own attributes
        }
        name = FileNameCodec.of(destination.relativize(copy));
        difference = reachParent(copy);
        if (difference.isEmpty()) {
          startComparing(entry, name, copy);
          return;
        }
      }
    } catch (ErrorCodeException | CopySource.UnreadableFileException e) {
      difference = String.valueOf(e.getMessage());
    }
    addResult(name, difference);
  }

  private void addResult(String name, String difference) throws IOException {
    entries++;
    comparisons.addResult(new Comparison(name, difference));
  }

  private Path resolve(ByteString path) throws ErrorCodeException {
    Path resolved = destination;
    for (ByteString name : CopyRules.names(path)) {
      resolved = resolved.resolve(FileNameCodec.path(FileNameCodec.of(name)));
    }
    return resolved;
  }

  /** Returns a difference if the path leads through a symbolic link. */
  private String reachParent(Path copy) {
    for (Path above = copy.getParent();
        above != null && !directory.startsWith(above);
        above = above.getParent()) {
      if (Files.isSymbolicLink(above)) {
        return "its path leads through a symbolic link";
      }
    }
    Path parent = copy.getParent();
    directory = parent != null && parent.startsWith(destination) ? parent : destination;
    return "";
  }

  private void startComparing(CopyEntry entry, String name, Path copy) throws IOException {
    Inode inode = entry.getInode();
    Path target = entry.hasHardLink() ? resolve(entry.getHardLink()) : null;
    boolean hasData = comparesContents && CopyStreamWriter.hasData(entry);
    bytes += hasData ? inode.getLength() : 0;
    if (hasData && inode.getLength() > buffer.length) {
      String difference = compare(entry, copy, null, null);
      addResult(name, difference.isEmpty() ? compareLarge(copy, inode.getLength()) : difference);
      return;
    }
    byte[] data = hasData ? readWhole((int) inode.getLength()) : null;
    entries++;
    comparisons.add(
        data == null ? 0 : data.length,
        () -> new Comparison(name, compare(entry, copy, target, data)));
  }

  private byte[] readWhole(int length) throws IOException {
    byte[] data = new byte[length];
    for (Segment next = source.read(buffer); next != null; next = source.read(buffer)) {
      System.arraycopy(buffer, 0, data, (int) next.offset(), next.length());
    }
    return data;
  }

  private String compare(
      CopyEntry entry, Path copy, @Nullable Path target, byte @Nullable [] data) {
    try {
      FileStatus found = FileStatus.of(copy);
      if (target != null) {
        return found.isSameInode(FileStatus.of(target)) ? "" : "the hard link differs";
      }
      if (!entry.getOmitted().isEmpty()) {
        return "a copy skips " + entry.getOmitted();
      }
      LocalXattrs xattrs = new LocalXattrs(copy);
      Inode inode = xattrs.withAcls(LocalInodes.of(copy, found));
      String difference = compareAttributes(expected(entry.getInode(), inode, copy), inode);
      if (difference.isEmpty()) {
        difference = compareXattrs(entry, xattrs);
      }
      // An archive has no link counts, and may repeat a name.
      if (difference.isEmpty()
          && source instanceof DirectorySource
          && separated.sharesCopy(entry, inode, copy)) {
        difference = "only the copy is a hard link of another file";
      }
      if (difference.isEmpty() && data != null) {
        try (SeekableByteChannel file = NoAtimeChannel.open(copy, true)) {
          // One more byte shows a file that has grown since its size was compared.
          ByteBuffer content = ByteBuffer.allocate(data.length + 1);
          fill(file, content);
          return contentDifference(0, ByteBuffer.wrap(data).mismatch(content.flip()));
        }
      }
      return difference;
    } catch (IOException e) {
      return describe(e);
    }
  }

  /** Returns the permissions that a copy by this user has. */
  private Inode expected(Inode original, Inode found, Path copy) throws IOException {
    Inode wanted =
        acls.inherits() || !supportsAcls ? CopyPermissions.withoutAcls(original) : original;
    if (comparesOwners || wanted.getGid() == found.getGid()) {
      return wanted;
    }
    boolean isSharedWithGroup =
        source instanceof TarSource
            && !acls.isExact()
            && wanted.getExtras().getAcl().isEmpty()
            && (FileStatus.of(
                            found.getType() == FileType.DIRECTORY ? copy : copy.resolveSibling("."))
                        .permissions()
                    & SETGID)
                != 0;
    return isSharedWithGroup ? wanted : CopyPermissions.forAnotherGroup(wanted);
  }

  private static String compareXattrs(CopyEntry entry, LocalXattrs found) throws IOException {
    for (Xattr xattr : entry.getXattrsList()) {
      if (!xattr.getValue().equals(found.get(xattr.getName()))) {
        return "the attribute " + FileNameCodec.of(xattr.getName()) + " differs";
      }
    }
    return "";
  }

  private String compareAttributes(Inode wanted, Inode found) {
    int ignored = comparesOwners ? 0 : SETUID_AND_SETGID;
    if (wanted.getType() != found.getType()) {
      return "the type differs";
    }
    if (!wanted.getSymlinkTarget().equals(found.getSymlinkTarget())) {
      return "the target differs";
    }
    if (wanted.getLength() != found.getLength()) {
      return "the size is %d instead of %d".formatted(found.getLength(), wanted.getLength());
    }
    if (wanted.getRdev() != found.getRdev()) {
      return "the device number differs";
    }
    if (!CopyPermissions.hasSameAcls(wanted, found)) {
      return "the ACL differs";
    }
    if ((wanted.getMode() | ignored) != (found.getMode() | ignored)) {
      return "the mode is %o instead of %o".formatted(found.getMode(), wanted.getMode());
    }
    if (comparesOwners && !owner(wanted).equals(owner(found))) {
      return "the owner or group differs";
    }
    return wanted.getMtime().equals(found.getMtime()) ? "" : "the modification time differs";
  }

  private static List<Integer> owner(Inode inode) {
    return List.of(inode.getUid(), inode.getGid());
  }

  /** Compares segment by segment. The copy must have zeros between them. */
  private String compareLarge(Path copy, long length) throws IOException {
    SeekableByteChannel opened;
    try {
      opened = NoAtimeChannel.open(copy, true);
    } catch (IOException e) {
      return describe(e);
    }
    try (SeekableByteChannel file = opened) {
      byte[] zeros = new byte[buffer.length];
      ByteBuffer found = ByteBuffer.allocate(buffer.length);
      Segment next = source.read(buffer);
      for (long at = 0; at < length; at += found.limit()) {
        boolean isData = next != null && next.offset() == at;
        long end = next == null ? length : next.offset() + (isData ? next.length() : 0);
        found.clear().limit((int) Math.min(zeros.length, end - at));
        String difference = compareRange(file, at, found, isData ? buffer : zeros);
        if (!difference.isEmpty()) {
          return difference;
        }
        next = isData ? source.read(buffer) : next;
      }
      return "";
    }
  }

  /** Stops early at the end of the file. */
  private static void fill(SeekableByteChannel file, ByteBuffer buffer) throws IOException {
    for (int count = 0; count >= 0 && buffer.hasRemaining(); ) {
      count = file.read(buffer);
    }
  }

  private static String compareRange(
      SeekableByteChannel file, long at, ByteBuffer found, byte[] wanted) {
    try {
      fill(file.position(at), found);
    } catch (IOException e) {
      return describe(e);
    }
    return contentDifference(
        at, ByteBuffer.wrap(wanted, 0, found.limit()).mismatch(found.duplicate().flip()));
  }

  private static String contentDifference(long offset, int mismatch) {
    return mismatch < 0 ? "" : "the content differs at byte " + (offset + mismatch);
  }

  private static String describe(IOException failure) {
    return failure instanceof NoSuchFileException
        ? "missing"
        : "cannot be read: " + NioExceptionMessages.reason(failure);
  }
}
