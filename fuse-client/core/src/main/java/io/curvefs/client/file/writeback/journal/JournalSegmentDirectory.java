package io.curvefs.client.file.writeback.journal;

import static java.nio.file.LinkOption.NOFOLLOW_LINKS;
import static java.nio.file.StandardOpenOption.CREATE;
import static java.nio.file.StandardOpenOption.CREATE_NEW;
import static java.nio.file.StandardOpenOption.READ;
import static java.nio.file.StandardOpenOption.TRUNCATE_EXISTING;
import static java.nio.file.StandardOpenOption.WRITE;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.runtime.io.LocalFiles;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.AccessDeniedException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.nio.file.attribute.PosixFilePermission;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.locks.LockSupport;
import java.util.function.LongSupplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Stores segments as files in a directory that one process at a time may use. It contains {@code
 * <number, 16 hex>.segment} files and {@code lock}; segments that were set aside are in {@code
 * damaged}.
 */
public final class JournalSegmentDirectory implements JournalSegmentStore {
  private static final Duration READ_RETRY_PAUSE = Duration.ofMillis(100);
  private static final Logger log = LoggerFactory.getLogger(JournalSegmentDirectory.class);
  private static final Pattern NAME = Pattern.compile("([0-9a-f]{16})\\.segment");
  private static final int PID_BYTES_MAX = 32;
  private static final String NOTE = ".txt";

  private final Path directory;

  /** The directory of segments that were set aside, as hard links, and of their notes. */
  private final Path damaged;

  private final FileChannel lock;
  private final LongSupplier reservedBytes;

  /** The directory's device and inode number, to detect another disk being mounted over it. */
  private final @Nullable Object identity;

  /**
   * The lock file's device and inode number. If the file is deleted, another mount can take over
   * the directory.
   */
  private final @Nullable Object lockIdentity;

  private JournalSegmentDirectory(Path directory, FileChannel lock, LongSupplier reservedBytes)
      throws IOException {
    this.reservedBytes = reservedBytes;
    this.directory = directory;
    this.damaged = directory.resolve("damaged");
    this.lock = lock;
    this.identity = identity(directory);
    this.lockIdentity = identity(directory.resolve("lock"));
  }

  private static @Nullable Object identity(Path directory) throws IOException {
    return Files.readAttributes(directory, BasicFileAttributes.class).fileKey();
  }

  /** The directory is in use by another process. */
  public static final class InUseException extends IOException {
    private static final long serialVersionUID = 1;

    private InUseException(Path directory, String pid) {
      super(
          "the write-back journal "
              + directory
              + " is in use by process "
              + pid
              + ": another mount of this file system, or one that is still uploading. Wait for it,"
              + " or give this mount a directory of its own: -o writeback_dir=DIR");
    }
  }

  /**
   * Locks the directory for this process, creating it if necessary.
   *
   * @throws InUseException if another process holds the lock
   * @throws IOException with a one-line message for the user that names the problem and the fix
   */
  public static JournalSegmentDirectory open(Path directory) throws IOException {
    return open(directory, () -> 0);
  }

  /** Like {@link #open(Path)}, on a disk whose free space is partly reserved for others. */
  public static JournalSegmentDirectory open(Path directory, LongSupplier reservedBytes)
      throws IOException {
    FileChannel channel;
    try {
      createDurably(directory);
      requirePrivate(directory);
      channel =
          FileChannel.open(
              directory.resolve("lock"), Set.of(CREATE, READ, WRITE), LocalFiles.OWNER_ONLY_FILE);
    } catch (AccessDeniedException e) {
      throw unusable(directory, "cannot be written: change its owner, or choose", e);
    } catch (FileAlreadyExistsException e) {
      throw unusable(
          directory, "cannot be used: " + e.getFile() + " is not a directory. Choose", e);
    } catch (FileSystemException e) {
      throw unusable(directory, "cannot be used: " + e.getMessage() + ". Choose", e);
    }
    boolean locked = false;
    try {
      if (!LocalFiles.tryLock(channel)) {
        throw new InUseException(directory, pid(channel));
      }
      recordPid(channel);
      locked = true;
      return new JournalSegmentDirectory(directory, channel, reservedBytes);
    } finally {
      if (!locked) {
        channel.close();
      }
    }
  }

  /**
   * Checks that {@link #open} can take over another process's directory once that has released it.
   * Changes nothing.
   *
   * @return the total size of its segments
   */
  @CanIgnoreReturnValue
  public static long requireOpenable(Path directory) throws IOException {
    try {
      requirePrivate(directory);
      FileChannel.open(directory.resolve("lock"), READ, WRITE).close();
    } catch (NoSuchFileException | AccessDeniedException e) { // their message is only the path
      throw new IOException(e.getFile() + " is missing or inaccessible", e);
    }
    return bytesIn(directory);
  }

  /**
   * Writes the process id to the lock file, for error messages. Best effort, because opening must
   * also work on a full disk.
   */
  private static void recordPid(FileChannel lock) {
    String pid = Long.toString(ProcessHandle.current().pid());
    try {
      lock.write(ByteBuffer.wrap((pid + "\n").getBytes(StandardCharsets.UTF_8)), 0);
    } catch (IOException e) {
      log.debug("cannot record the process ID in the lock file: {}", e.getMessage());
    }
  }

  /**
   * Builds the error for an unusable directory.
   *
   * @param why the reason, ending with the verb that introduces the advice to use another directory
   */
  private static IOException unusable(Path directory, String why, @Nullable IOException cause) {
    return new IOException(
        "write-back journal " + directory + " " + why + " another with -o writeback_dir=DIR",
        cause);
  }

  /** Durably creates a directory, accessible only to its owner, and any missing parents. */
  public static void createDurably(Path directory) throws IOException {
    List<Path> changed = new ArrayList<>();
    Path at = directory.toAbsolutePath();
    while (at != null && !Files.exists(at)) {
      changed.add(at);
      at = at.getParent();
    }
    if (at != null) {
      changed.add(at);
    }
    Files.createDirectories(directory, LocalFiles.OWNER_ONLY_DIRECTORY);
    for (Path made : changed) {
      LocalFiles.force(made);
    }
  }

  private static String pid(FileChannel lock) throws IOException {
    ByteBuffer text = ByteBuffer.allocate(PID_BYTES_MAX);
    lock.read(text, 0);
    return StandardCharsets.UTF_8.decode(text.flip()).toString().lines().findFirst().orElse("?");
  }

  private static void requirePrivate(Path directory) throws IOException {
    Set<PosixFilePermission> allowed = Files.getPosixFilePermissions(directory, NOFOLLOW_LINKS);
    if (allowed.contains(PosixFilePermission.GROUP_WRITE)
        || allowed.contains(PosixFilePermission.OTHERS_WRITE)) {
      throw unusable(directory, "is writable by other users: chmod 700 it, or choose", null);
    }
  }

  /** Whether a file has the name of a segment. */
  public static boolean isSegment(Path file) {
    Path name = file.getFileName();
    return name != null && NAME.matcher(name.toString()).matches();
  }

  /**
   * Returns the total size of the segments in a directory, even if it is in use; 0 if it is missing
   * or empty.
   *
   * @throws IOException with a one-line message for the user
   */
  public static long bytesIn(Path directory) throws IOException {
    try {
      long sum = 0;
      for (long number : numbers(directory)) {
        sum += size(directory.resolve(fileName(number)));
      }
      return sum;
    } catch (AccessDeniedException e) {
      throw unusable(directory, "cannot be read by this user: change its owner, or choose", e);
    }
  }

  private static long size(Path segment) throws IOException {
    try {
      return Files.size(segment);
    } catch (NoSuchFileException e) {
      return 0; // the owning process has just deleted it
    }
  }

  private static List<Long> numbers(Path directory) throws IOException {
    if (!Files.isDirectory(directory)) {
      return List.of();
    }
    List<Long> found = new ArrayList<>();
    for (Path file : files(directory)) {
      Matcher name = NAME.matcher(file.getFileName().toString());
      if (name.matches()) {
        found.add(Long.parseUnsignedLong(name.group(1), 16));
      }
    }
    return found;
  }

  /** Lists the files, sorted by name. */
  private static List<Path> files(Path directory) throws IOException {
    try (Stream<Path> files = Files.list(directory)) {
      return files.sorted().toList();
    } catch (UncheckedIOException e) {
      throw e.getCause();
    }
  }

  private static String fileName(long number) {
    return String.format(Locale.ROOT, "%016x.segment", number);
  }

  @Override
  public List<Long> list() throws IOException {
    return numbers(directory);
  }

  @Override
  public Segment create(long number) throws IOException {
    Path file = file(number);
    FileChannel channel =
        FileChannel.open(file, Set.of(CREATE_NEW, READ, WRITE), LocalFiles.OWNER_ONLY_FILE);
    boolean made = false;
    try {
      LocalFiles.force(directory);
      Segment segment = new JournalSegmentFile(channel, opener(number).open(READ), opener(number));
      made = true;
      return segment;
    } finally {
      if (!made) {
        channel.close();
        Files.deleteIfExists(file);
      }
    }
  }

  private JournalSegmentFile.ChannelOpener opener(long number) {
    return how -> FileChannel.open(file(number), how);
  }

  @Override
  public Segment open(long number) throws IOException {
    FileChannel channel = FileChannel.open(file(number), READ, WRITE);
    return new JournalSegmentFile(channel, channel, opener(number));
  }

  @Override
  public void delete(long number) throws IOException {
    Files.deleteIfExists(file(number));
    LocalFiles.force(directory);
  }

  /**
   * Returns a segment's path after verifying the directory's identity. Files in a different
   * directory must never be touched, because they may hold the only copy of some data.
   */
  private Path file(long number) throws IOException {
    if (!Objects.equals(identity, identity(directory))) {
      throw new IOException(
          "another disk was mounted over "
              + directory
              + ": mount the file system after that disk (x-systemd.requires-mounts-for=)");
    }
    Path lockFile = directory.resolve("lock");
    if (Files.exists(lockFile) && !Objects.equals(lockIdentity, identity(lockFile))) {
      throw new IOException(directory + " was emptied, and another mount uses it now");
    }
    return directory.resolve(fileName(number));
  }

  @Override
  public boolean exists(long number) throws IOException {
    return Files.exists(file(number));
  }

  @Override
  public String setAside(long number) throws IOException {
    Path segment = file(number);
    createDurably(damaged);
    for (int generation = 1; ; generation++) { // an emptied journal restarts its numbering at 1
      Path kept = damaged.resolve(generation + "-" + fileName(number));
      if (!Files.exists(kept)) {
        // a hard link needs no space and also preserves unreadable ranges
        Files.createLink(kept, segment);
        LocalFiles.force(damaged);
      }
      if (Files.isSameFile(kept, segment)) {
        return kept.toString();
      }
    }
  }

  @Override
  public void writeNote(String name, String text) throws IOException {
    Path note = Path.of(name + NOTE);
    try (FileChannel channel =
        FileChannel.open(
            note, Set.of(CREATE, TRUNCATE_EXISTING, WRITE), LocalFiles.OWNER_ONLY_FILE)) {
      ByteBuffer line = ByteBuffer.wrap((text + "\n").getBytes(StandardCharsets.UTF_8));
      while (line.hasRemaining()) {
        channel.write(line);
      }
      channel.force(true);
    }
    LocalFiles.force(damaged);
  }

  @Override
  public Map<String, String> notes() throws IOException {
    if (!Files.isDirectory(damaged)) {
      return Map.of();
    }
    Map<String, String> notes = new HashMap<>();
    for (Path file : files(damaged)) {
      String name = file.toString();
      if (name.endsWith(NOTE)) {
        notes.put(name.substring(0, name.length() - NOTE.length()), Files.readString(file).strip());
      }
    }
    return notes;
  }

  @Override
  public void pause() {
    LockSupport.parkNanos(READ_RETRY_PAUSE.toNanos());
  }

  @Override
  public long freeBytes() {
    return directory.toFile().getUsableSpace() - reservedBytes.getAsLong();
  }

  @Override
  public String name() {
    return directory.toString();
  }

  @Override
  public void close() throws IOException {
    lock.close();
  }
}
