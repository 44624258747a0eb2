package io.curvefs.cache.disk;

import static java.nio.file.LinkOption.NOFOLLOW_LINKS;
import static java.nio.file.StandardCopyOption.ATOMIC_MOVE;
import static java.nio.file.StandardOpenOption.CREATE_NEW;
import static java.nio.file.StandardOpenOption.READ;
import static java.nio.file.StandardOpenOption.WRITE;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.BlockId;
import io.curvefs.cache.WholeFile;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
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
 * The content of a file as one plain local file, which a kernel can read by itself. It is put
 * together from the file's blocks as they come, in a directory of its own:
 *
 * <ul>
 *   <li>{@code <uuid>.part}: the content, as long as the file, with holes for what is missing. Once
 *       all is there and on the device it loses its {@code .part}.
 *   <li>{@code <slice>_<index>_<length>@<offset>}: a block that is there, and where. Has the
 *       block's tail, see {@link BlockFormat}.
 * </ul>
 *
 * Bytes never change, so what a kernel has opened stays right whatever happens here. Other
 * processes may add blocks, complete the file or delete it at any time. Thread-safe.
 */
final class FileCopy {
  private static final String PART = ".part";

  /** Other files in a copy's directory, such as those of NFS or an editor, are ignored. */
  private static final Pattern CONTENT_NAME =
      Pattern.compile("[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}(\\.part)?");

  private static final Pattern TAIL_NAME = Pattern.compile("([0-9_]+)@(0|[1-9][0-9]{0,17})");

  /** What its directory and the files of its blocks take, about. */
  private static final int DIRECTORY_BYTES = 8192;

  private final WholeFile file;
  private final Home home;

  /**
   * What all copies of a cache directory share.
   *
   * @param root the directory {@code files/}, which may not be there
   * @param missing gets the bytes that a copy misses, until it is {@link #forgotten}
   */
  record Home(Path root, UUID namespace, NewFile newFile, LongAdder missing) {}

  /** A block of which is known where it belongs. */
  private static final class Place {
    final long offset;
    volatile boolean there;

    /** This process has written it, or found it whole: nothing can have torn it. */
    volatile boolean sound;

    Place(long offset) {
      this.offset = offset;
    }
  }

  /** There may be hundreds of thousands of copies, most of them of one block. */
  private final Map<BlockId, Place> places = new ConcurrentHashMap<>(1);

  /** Blocks that are there. */
  private final AtomicInteger count = new AtomicInteger();

  /**
   * Bytes of the file that are not there; below 0: some are there in two blocks. What changes is
   * passed on to the sum of all copies.
   */
  private volatile long missing;

  @GuardedBy("this")
  private boolean forgotten;

  /** Grows with every block that comes or goes. */
  @GuardedBy("this")
  private long changes;

  /** The name of the file that has the content. */
  private volatile String content;

  private FileCopy(WholeFile file, Home home, String content) {
    this.file = file;
    this.home = home;
    this.content = content;
  }

  /** Disk space of a copy, complete or not: all of it is set aside. */
  static long diskBytes(WholeFile file) {
    return file.length() + file.length() / 1024 + DIRECTORY_BYTES;
  }

  /** Fills an empty directory, which is to be renamed then. */
  static void prepare(WholeFile file, Path directory, NewFile newFile) throws IOException {
    newFile.reserve(directory.resolve(UUID.randomUUID() + PART), file.length());
  }

  /** What is there; null: nothing, or it is just being deleted. */
  static @Nullable FileCopy find(WholeFile file, Home home) throws IOException {
    String content = contentOf(CacheDirectory.filesOf(home.root.resolve(file.toString())));
    if (content == null) {
      return null;
    }
    FileCopy copy = new FileCopy(file, home, content);
    copy.look();
    return copy;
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
   * Learns what others have added, completed or deleted.
   *
   * @return whether it is still there
   */
  @CanIgnoreReturnValue
  synchronized boolean look() throws IOException {
    List<Path> files = CacheDirectory.filesOf(directory());
    String now = contentOf(files);
    Map<BlockId, Long> found = new HashMap<>();
    for (Path path : now == null ? List.<Path>of() : files) {
      Matcher name = TAIL_NAME.matcher(path.getFileName().toString());
      BlockId id = name.matches() ? CacheDirectory.blockNamed(name.group(1)) : null;
      if (id != null) {
        long offset = Long.parseLong(name.group(2));
        if (offset + id.length() <= file.length()) {
          found.put(id, offset);
        }
      }
    }
    boolean changed = false;
    for (BlockId id : there()) {
      if (!found.containsKey(id)) {
        changed |= now != null;
        noteGone(id);
      }
    }
    for (Map.Entry<BlockId, Long> each : found.entrySet()) {
      changed |= !has(each.getKey());
      expect(each.getKey(), each.getValue());
      noteThere(each.getKey());
    }
    changes += changed ? 1 : 0;
    setMissing(file.length() - there().stream().mapToLong(BlockId::length).sum());
    if (now == null) {
      return false;
    }
    if (!now.equals(content)) { // made anew: what was written went into the other one
      places.values().forEach(place -> place.sound = false);
    }
    content = now;
    return true;
  }

  private List<BlockId> there() {
    return places.entrySet().stream()
        .filter(each -> each.getValue().there)
        .map(Map.Entry::getKey)
        .toList();
  }

  /** Whether it was not known to be there. */
  @GuardedBy("this")
  private boolean noteThere(BlockId id) {
    Place place = placeOf(id);
    boolean isNew = !place.there;
    place.there = true;
    count.addAndGet(isNew ? 1 : 0);
    return isNew;
  }

  /** Whether it was known to be there. */
  @GuardedBy("this")
  private boolean noteGone(BlockId id) {
    Place place = placeOf(id);
    boolean was = place.there;
    place.there = false;
    place.sound = false;
    count.addAndGet(was ? -1 : 0);
    return was;
  }

  @GuardedBy("this")
  private void setMissing(long bytes) {
    long before = missing;
    missing = bytes;
    if (!forgotten) {
      home.missing.add(Math.max(0, bytes) - Math.max(0, before));
    }
  }

  /** Others have taken its place, or nothing: what is missing counts no more. */
  synchronized void forgotten() {
    if (!forgotten) {
      forgotten = true;
      home.missing.add(-Math.max(0, missing));
    }
  }

  WholeFile file() {
    return file;
  }

  Path directory() {
    return home.root.resolve(file.toString());
  }

  private Path pathOf(String name) {
    return directory().resolve(name);
  }

  /** Says where blocks belong that are to come. */
  synchronized void expect(BlockId id, long offset) {
    if (offset + id.length() > file.length()) {
      throw new IllegalArgumentException(id + " at " + offset + " is not within " + file);
    }
    Place known = places.get(id);
    if (known == null || known.offset != offset) {
      Place place = new Place(offset);
      place.there = known != null && known.there;
      place.sound = known != null && known.sound;
      places.put(id, place);
    }
  }

  /**
   * The blocks there that have bytes of these, which follow each other from an offset on: a
   * compaction has made these of them. None if these are known, or if the file is complete, which
   * is right as it is.
   */
  List<BlockId> replacedBy(long offset, List<BlockId> blocks) {
    if (plain() != null || places.keySet().containsAll(blocks)) {
      return List.of();
    }
    long length = blocks.stream().mapToLong(BlockId::length).sum();
    return there().stream()
        .filter(id -> overlaps(id, offset, length))
        .filter(id -> !blocks.contains(id))
        .toList();
  }

  private boolean overlaps(BlockId id, long offset, long length) {
    return offsetOf(id) < offset + length && offsetOf(id) + id.length() > offset;
  }

  boolean has(BlockId id) {
    Place place = places.get(id);
    return place != null && place.there;
  }

  /** All blocks of which is known where they belong. */
  Set<BlockId> blocks() {
    return places.keySet();
  }

  boolean isEmpty() {
    return count.get() == 0;
  }

  /** The plain file; null as long as something is missing. */
  @Nullable Path plain() {
    String now = content;
    return now.endsWith(PART) ? null : pathOf(now);
  }

  private Path tailOf(BlockId id, long offset) {
    return pathOf(id + "@" + offset);
  }

  /**
   * Opens a block that is there.
   *
   * @throws NoSuchFileException if it is not any more
   */
  BlockFile open(BlockId id) throws IOException {
    long offset = offsetOf(id);
    ByteBuffer tail = ByteBuffer.wrap(Files.readAllBytes(tailOf(id, offset)));
    return new BlockFile(openContent(), offset, tail, false, false);
  }

  private long offsetOf(BlockId id) {
    return placeOf(id).offset;
  }

  private Place placeOf(BlockId id) {
    Place place = places.get(id);
    if (place == null) {
      throw new IllegalStateException(id + " does not belong into " + file);
    }
    return place;
  }

  private FileChannel openContent() throws IOException {
    try {
      return FileChannel.open(pathOf(content), READ);
    } catch (NoSuchFileException e) {
      if (!look()) {
        throw e;
      }
      return FileChannel.open(pathOf(content), READ); // another process has completed it
    }
  }

  /**
   * Adds an expected block.
   *
   * @throws NoSuchFileException if the copy was deleted
   */
  void write(BlockId id, List<ByteBuffer> bytes, ByteBuffer tail) throws IOException {
    home.newFile.writeInto(pathOf(content), offsetOf(id), bytes);
    add(id, tail);
  }

  private synchronized void add(BlockId id, ByteBuffer tail) throws IOException {
    Path path = tailOf(id, offsetOf(id));
    try (FileChannel out =
        FileChannel.open(path, Set.of(CREATE_NEW, WRITE), home.newFile.permissions())) {
      while (tail.hasRemaining()) {
        out.write(tail);
      }
    } catch (FileAlreadyExistsException e) {
      // Another process was faster; the bytes are the same.
    }
    placeOf(id).sound = true;
    changes++;
    if (noteThere(id)) {
      setMissing(missing - id.length());
    }
  }

  /** Takes a block out. Whoever has the plain file open goes on reading it. */
  synchronized void remove(BlockId id) throws IOException {
    Path whole = plain();
    if (whole != null) {
      String part = whole.getFileName() + PART;
      Files.move(whole, pathOf(part), ATOMIC_MOVE);
      content = part;
    }
    boolean twice = missing < 0;
    drop(id);
    if (twice) { // it was complete before a compaction, whose blocks were added all the same
      for (BlockId other : there()) {
        if (overlaps(other, offsetOf(id), id.length())) {
          drop(other);
        }
      }
    }
  }

  @GuardedBy("this")
  private void drop(BlockId id) throws IOException {
    changes++;
    if (noteGone(id)) {
      setMissing(missing + id.length());
    }
    Files.deleteIfExists(tailOf(id, offsetOf(id)));
  }

  /** Whether nothing but {@link #complete} is left to do. */
  boolean isAllThere() {
    return content.endsWith(PART) && missing == 0 && count.get() > 0;
  }

  /**
   * Whether each byte is in one block. A compaction makes other blocks of the same bytes: with some
   * of both, the sum of their lengths may be right and a part of the file missing.
   */
  private boolean isCovered() {
    long end = 0;
    for (BlockId id : there().stream().sorted(Comparator.comparingLong(this::offsetOf)).toList()) {
      if (offsetOf(id) != end) {
        return false;
      }
      end += id.length();
    }
    return end == file.length();
  }

  /** Whether all of it was written by this process. */
  boolean isOwn() {
    return places.values().stream().allMatch(place -> place.sound || !place.there);
  }

  /**
   * Makes it a plain file, if all is there: checks what this process has not written, for a power
   * cut may have torn it, and brings the bytes to the device. That may take minutes, in which
   * others use the copy; what they change is for a later call.
   */
  void complete() throws IOException {
    long before;
    synchronized (this) {
      before = changes;
    }
    for (BlockId id : there()) {
      if (!placeOf(id).sound && !isWhole(id)) {
        remove(id);
      }
    }
    String part = content;
    if (!isAllThere()) {
      return;
    }
    try (FileChannel out = FileChannel.open(pathOf(part), WRITE)) {
      out.force(false);
    }
    completeForced(part, before);
  }

  private synchronized void completeForced(String part, long at) throws IOException {
    if (changes != at || !isAllThere()) {
      return;
    }
    if (!isCovered()) {
      for (BlockId id : there()) {
        remove(id);
      }
      return;
    }
    String whole = part.substring(0, part.length() - PART.length());
    Files.move(pathOf(part), pathOf(whole), ATOMIC_MOVE);
    content = whole;
  }

  private boolean isWhole(BlockId id) throws IOException {
    ByteBuffer some = ByteBuffer.allocate(16 * BlockFormat.PIECE_BYTES);
    try (BlockFile block = open(id)) {
      for (int from = 0; from < id.length(); from += some.capacity()) {
        some.clear().limit(Math.min(some.capacity(), id.length() - from));
        BlockReader.read(block, home.namespace, id, from, List.of(some));
      }
      placeOf(id).sound = true;
      return true;
    } catch (CorruptBlockException | NoSuchFileException e) {
      return false;
    }
  }

  /** Whether its content is there, be it in a copy that another process has made anew. */
  boolean isThere() throws IOException {
    return Files.exists(pathOf(content), NOFOLLOW_LINKS) || look();
  }

  /** Whether no process evicts it. */
  boolean isPinned() throws IOException {
    return isThere() && CacheDirectory.isPinned(pathOf(content));
  }

  /**
   * Keeps it from being evicted by any process, complete or not. Only root has the kernel read
   * files by itself, and writes to them all the same.
   */
  synchronized void pin() throws IOException {
    CacheDirectory.makePinned(pathOf(content));
  }

  /** Takes {@link #pin} back, also that of another process; whether it was pinned. */
  synchronized boolean unpin() throws IOException {
    return CacheDirectory.unpin(pathOf(content));
  }
}
