package io.curvefs.cache.disk;

import static java.nio.file.LinkOption.NOFOLLOW_LINKS;
import static java.nio.file.StandardCopyOption.ATOMIC_MOVE;
import static java.nio.file.StandardOpenOption.WRITE;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.FileContentVersionId;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.runtime.libc.NativeMemory;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.LongAdder;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * A file's contents cached as one plain local file, which the kernel can read directly. It is
 * assembled from the file's blocks as they arrive, in its own directory:
 *
 * <ul>
 *   <li>{@code <uuid>.part}: the content, at full length, with holes for missing blocks. The {@code
 *       .part} suffix is removed once all blocks are written and synced.
 *   <li>{@code <slice>_<index>_<length>@<offset>}: marks a block as present at that offset.
 *       Contains the block's tail, see {@link CachedBlockFileFormat}.
 * </ul>
 *
 * Written data never changes, so a file that the kernel has opened always stays correct. Other
 * processes may add blocks, complete the copy or delete it at any time. Thread-safe.
 *
 * <p>A copy is evicted as a unit, because the kernel would read a hole in an open backing file as
 * zeros.
 */
final class WholeFileCopy {
  private static final String PART = ".part";

  /** Other files in a copy's directory, such as those of NFS or an editor, are ignored. */
  private static final Pattern CONTENT_NAME =
      Pattern.compile("[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}(\\.part)?");

  private static final Pattern TAIL_NAME = Pattern.compile("([0-9_]+)@(0|[1-9][0-9]{0,17})");

  /** Approximate disk overhead of the copy's directory and block marker files. */
  private static final int DIRECTORY_BYTES = 8192;

  private final FileContentVersionId file;
  private final CopyContext context;

  /**
   * State shared by all copies of a cache directory.
   *
   * @param root the directory {@code files/}, which may not exist
   * @param missing total bytes missing from the copies; a copy counts until {@link #unregistered}
   *     is called
   */
  record CopyContext(Path root, UUID namespace, DirectFileWriter newFile, LongAdder missing) {}

  /** The offset and state of one block within the copy. */
  private static final class BlockSlot {
    final long offset;
    volatile boolean present;

    /** Whether this process wrote or verified the block, so that it cannot be torn. */
    volatile boolean verified;

    BlockSlot(long offset) {
      this.offset = offset;
    }
  }

  /**
   * Minimal initial capacity: there may be hundreds of thousands of copies, most with a single
   * block.
   */
  private final Map<SliceBlockId, BlockSlot> slots = new ConcurrentHashMap<>(1);

  /** Number of blocks present. */
  private final AtomicInteger count = new AtomicInteger();

  /**
   * Bytes of the file not yet present; negative if blocks overlap. Changes are propagated to the
   * total over all copies.
   */
  private volatile long missing;

  @GuardedBy("this")
  private boolean unregistered;

  /** Incremented whenever a block is added or removed. */
  @GuardedBy("this")
  private long changes;

  /** The name of the content file. */
  private volatile String content;

  private WholeFileCopy(FileContentVersionId file, CopyContext context, String content) {
    this.file = file;
    this.context = context;
    this.content = content;
  }

  /** Returns the disk space of a copy, which is reserved in full even while it is incomplete. */
  static long diskBytes(FileContentVersionId file) {
    return file.length() + file.length() / 1024 + DIRECTORY_BYTES;
  }

  /** Creates the content file in an empty directory, which the caller then renames. */
  static void prepare(FileContentVersionId file, Path directory) throws IOException {
    DirectFileWriter.createSparse(directory.resolve(UUID.randomUUID() + PART), file.length());
  }

  /** Loads a copy from disk; returns null if it does not exist or is being deleted. */
  static @Nullable WholeFileCopy find(FileContentVersionId file, CopyContext context)
      throws IOException {
    String content = contentOf(CacheDirectory.filesOf(context.root.resolve(file.toString())));
    if (content == null) {
      return null;
    }
    WholeFileCopy copy = new WholeFileCopy(file, context, content);
    copy.refresh();
    return copy;
  }

  /** Returns whether a path is a directory that holds nothing but the files of a copy. */
  static boolean hasOnlyOwnFiles(Path directory) throws IOException {
    return Files.isDirectory(directory, LinkOption.NOFOLLOW_LINKS)
        && CacheDirectory.filesOf(directory).stream()
            .map(path -> path.getFileName().toString())
            .allMatch(
                name -> CONTENT_NAME.matcher(name).matches() || TAIL_NAME.matcher(name).matches());
  }

  private static @Nullable String contentOf(List<Path> files) {
    for (Path file : files) {
      String name = file.getFileName().toString();
      if (CONTENT_NAME.matcher(name).matches()) {
        return name;
      }
    }
    return null;
  }

  /**
   * Rereads the directory to pick up changes by other processes.
   *
   * @return whether the copy still exists
   */
  @CanIgnoreReturnValue
  synchronized boolean refresh() throws IOException {
    List<Path> files = CacheDirectory.filesOf(directory());
    String now = contentOf(files);
    Map<SliceBlockId, Long> found = new HashMap<>();
    for (Path path : now == null ? List.<Path>of() : files) {
      Matcher name = TAIL_NAME.matcher(path.getFileName().toString());
      SliceBlockId id = name.matches() ? CacheDirectory.parseBlockName(name.group(1)) : null;
      if (id != null) {
        long offset = Long.parseLong(name.group(2));
        if (offset + id.length() <= file.length()) {
          found.put(id, offset);
        }
      }
    }
    boolean changed = false;
    for (SliceBlockId id : presentBlocks()) {
      if (!found.containsKey(id)) {
        changed |= now != null;
        markAbsent(id);
      }
    }
    for (Map.Entry<SliceBlockId, Long> each : found.entrySet()) {
      changed |= !has(each.getKey());
      expect(each.getKey(), each.getValue());
      markPresent(each.getKey());
    }
    changes += changed ? 1 : 0;
    setMissing(file.length() - presentBlocks().stream().mapToLong(SliceBlockId::length).sum());
    if (now == null) {
      return false;
    }
    if (!now.equals(content)) { // recreated: this process's writes went to the old file
      slots.values().forEach(place -> place.verified = false);
    }
    content = now;
    return true;
  }

  private List<SliceBlockId> presentBlocks() {
    return slots.entrySet().stream()
        .filter(each -> each.getValue().present)
        .map(Map.Entry::getKey)
        .toList();
  }

  /** Marks the block as present; returns whether it was absent before. */
  @GuardedBy("this")
  private boolean markPresent(SliceBlockId id) {
    BlockSlot place = slotOf(id);
    boolean isNew = !place.present;
    place.present = true;
    count.addAndGet(isNew ? 1 : 0);
    return isNew;
  }

  /** Marks the block as absent; returns whether it was present before. */
  @GuardedBy("this")
  private boolean markAbsent(SliceBlockId id) {
    BlockSlot place = slotOf(id);
    boolean was = place.present;
    place.present = false;
    place.verified = false;
    count.addAndGet(was ? -1 : 0);
    return was;
  }

  @GuardedBy("this")
  private void setMissing(long bytes) {
    long before = missing;
    missing = bytes;
    if (!unregistered) {
      context.missing.add(Math.max(0, bytes) - Math.max(0, before));
    }
  }

  /** Excludes this copy from the total of missing bytes, after it was replaced or deleted. */
  synchronized void markUnregistered() {
    if (!unregistered) {
      unregistered = true;
      context.missing.add(-Math.max(0, missing));
    }
  }

  FileContentVersionId file() {
    return file;
  }

  Path directory() {
    return context.root.resolve(file.toString());
  }

  private Path pathOf(String name) {
    return directory().resolve(name);
  }

  /** Registers the offset of an expected block. */
  synchronized void expect(SliceBlockId id, long offset) {
    if (offset + id.length() > file.length()) {
      throw new IllegalArgumentException(id + " at " + offset + " is not within " + file);
    }
    BlockSlot known = slots.get(id);
    if (known == null || known.offset != offset) {
      BlockSlot place = new BlockSlot(offset);
      place.present = known != null && known.present;
      place.verified = known != null && known.verified;
      slots.put(id, place);
    }
  }

  /**
   * Returns the present blocks that overlap the given consecutive blocks, which replaced them
   * through compaction. Empty if the given blocks are already known, or if the copy is complete and
   * therefore still correct.
   */
  List<SliceBlockId> replacedBy(long offset, List<SliceBlockId> blocks) {
    if (plainFile() != null || slots.keySet().containsAll(blocks)) {
      return List.of();
    }
    long length = blocks.stream().mapToLong(SliceBlockId::length).sum();
    return presentBlocks().stream()
        .filter(id -> overlaps(id, offset, length))
        .filter(id -> !blocks.contains(id))
        .toList();
  }

  private boolean overlaps(SliceBlockId id, long offset, long length) {
    return offsetOf(id) < offset + length && offsetOf(id) + id.length() > offset;
  }

  boolean has(SliceBlockId id) {
    BlockSlot place = slots.get(id);
    return place != null && place.present;
  }

  /** Returns all blocks with a known offset. */
  Set<SliceBlockId> blocks() {
    return slots.keySet();
  }

  boolean isEmpty() {
    return count.get() == 0;
  }

  /** Returns the plain file, or null while the copy is incomplete. */
  @Nullable Path plainFile() {
    String now = content;
    return now.endsWith(PART) ? null : pathOf(now);
  }

  private Path tailOf(SliceBlockId id, long offset) {
    return pathOf(id + "@" + offset);
  }

  /**
   * Opens a present block.
   *
   * @throws NoSuchFileException if it has since been removed
   */
  OpenCacheFile open(SliceBlockId id) throws IOException {
    long offset = offsetOf(id);
    ByteBuffer tail;
    try (ReadOnlyFile marker = ReadOnlyFile.open(tailOf(id, offset))) {
      tail =
          marker.head(CachedBlockFileFormat.tailBytes(id) + 1); // detects a file that is too long
    }
    return new OpenCacheFile(openContent(), offset, tail, null, false, false);
  }

  private long offsetOf(SliceBlockId id) {
    return slotOf(id).offset;
  }

  private BlockSlot slotOf(SliceBlockId id) {
    BlockSlot place = slots.get(id);
    if (place == null) {
      throw new IllegalStateException(id + " does not belong into " + file);
    }
    return place;
  }

  private ReadOnlyFile openContent() throws IOException {
    try {
      return ReadOnlyFile.open(pathOf(content));
    } catch (NoSuchFileException e) {
      if (!refresh()) {
        throw e;
      }
      return ReadOnlyFile.open(pathOf(content)); // another process has completed it
    }
  }

  /**
   * Adds an expected block.
   *
   * @throws NoSuchFileException if the copy was deleted
   */
  void write(SliceBlockId id, List<ByteBuffer> bytes, ByteBuffer tail) throws IOException {
    context.newFile.writeInto(pathOf(content), offsetOf(id), bytes);
    add(id, tail);
  }

  private synchronized void add(SliceBlockId id, ByteBuffer tail) throws IOException {
    Path path = tailOf(id, offsetOf(id));
    try (FileChannel out = DirectFileWriter.create(path)) {
      while (tail.hasRemaining()) {
        out.write(tail);
      }
    } catch (FileAlreadyExistsException e) {
      // Another process wrote it first; the data is identical.
    }
    slotOf(id).verified = true;
    changes++;
    if (markPresent(id)) {
      setMissing(missing - id.length());
    }
  }

  /** Removes a block. Open descriptors of the plain file remain readable. */
  synchronized void remove(SliceBlockId id) throws IOException {
    Path whole = plainFile();
    if (whole != null) {
      String part = whole.getFileName() + PART;
      Files.move(whole, pathOf(part), ATOMIC_MOVE);
      content = part;
    }
    boolean twice = missing < 0;
    drop(id);
    if (twice) { // the copy was complete before a compaction, whose blocks were added on top
      for (SliceBlockId other : presentBlocks()) {
        if (overlaps(other, offsetOf(id), id.length())) {
          drop(other);
        }
      }
    }
  }

  @GuardedBy("this")
  private void drop(SliceBlockId id) throws IOException {
    changes++;
    if (markAbsent(id)) {
      setMissing(missing + id.length());
    }
    Files.deleteIfExists(tailOf(id, offsetOf(id)));
  }

  /** Returns whether all data is present and only {@link #complete} remains to be done. */
  boolean isReadyToComplete() {
    return content.endsWith(PART) && missing == 0 && count.get() > 0;
  }

  /**
   * Returns whether every byte is in exactly one block. With blocks from before and after a
   * compaction, the lengths may add up although part of the file is missing.
   */
  private boolean isCovered() {
    long end = 0;
    for (SliceBlockId id :
        presentBlocks().stream().sorted(Comparator.comparingLong(this::offsetOf)).toList()) {
      if (offsetOf(id) != end) {
        return false;
      }
      end += id.length();
    }
    return end == file.length();
  }

  /** Returns whether this process wrote or verified all present blocks. */
  boolean isVerified() {
    return slots.values().stream().allMatch(place -> place.verified || !place.present);
  }

  /**
   * Finalizes the plain file if all data is present: verifies blocks that this process did not
   * write, which a power loss may have torn, and syncs the file. This may take minutes, during
   * which the copy stays in use; if it changes meanwhile, a later call must finalize it.
   */
  void complete() throws IOException {
    long before;
    synchronized (this) {
      before = changes;
    }
    for (SliceBlockId id : presentBlocks()) {
      if (Thread.currentThread().isInterrupted()) {
        throw new InterruptedIOException("interrupted while verifying " + directory());
      }
      if (!slotOf(id).verified && !verifyBlock(id)) {
        remove(id);
      }
    }
    String part = content;
    if (!isReadyToComplete()) {
      return;
    }
    try (FileChannel out = FileChannel.open(pathOf(part), WRITE)) {
      out.force(false);
    }
    completeForced(part, before);
  }

  private synchronized void completeForced(String part, long at) throws IOException {
    if (changes != at || !isReadyToComplete()) {
      return;
    }
    if (!isCovered()) {
      for (SliceBlockId id : presentBlocks()) {
        remove(id);
      }
      return;
    }
    String whole = part.substring(0, part.length() - PART.length());
    Files.move(pathOf(part), pathOf(whole), ATOMIC_MOVE);
    content = whole;
  }

  private boolean verifyBlock(SliceBlockId id) throws IOException {
    int bytes = 16 * CachedBlockFileFormat.CHECKSUM_UNIT_BYTES;
    long memory = NativeMemory.allocateUninitialized(bytes);
    try (OpenCacheFile block = open(id)) {
      ByteBuffer some = NativeMemory.buffer(memory, bytes);
      for (int from = 0; from < id.length(); from += some.capacity()) {
        some.clear().limit(Math.min(some.capacity(), id.length() - from));
        CacheFileReader.read(block, context.namespace, id, from, List.of(some));
      }
      slotOf(id).verified = true;
      return true;
    } catch (CorruptBlockException | NoSuchFileException e) {
      return false;
    } finally {
      NativeMemory.free(memory);
    }
  }

  /**
   * Returns whether the content file exists, possibly in a copy that another process has recreated.
   */
  boolean exists() throws IOException {
    return Files.exists(pathOf(content), NOFOLLOW_LINKS) || refresh();
  }

  /** Returns whether the copy is pinned against eviction by any process. */
  boolean isPinned() throws IOException {
    return exists() && CacheDirectory.isPinned(pathOf(content));
  }

  /**
   * Protects the copy, complete or not, from eviction by any process. The pin makes it read-only,
   * but only root uses passthrough, and root can still write to it.
   */
  synchronized void pin() throws IOException {
    CacheDirectory.makePinned(pathOf(content));
  }

  /** Reverts {@link #pin}, even another process's; returns whether the copy was pinned. */
  synchronized boolean unpin() throws IOException {
    return CacheDirectory.unpin(pathOf(content));
  }
}
