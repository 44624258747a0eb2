package io.curvefs.client.warmup;

import io.curvefs.client.control.warmup.WarmupJobState;
import io.curvefs.runtime.io.Checksums;
import io.curvefs.runtime.io.LocalFiles;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.json.JsonMapper;

/**
 * Persists the warmup jobs of one mount point. {@code <id>.job} holds the request and progress,
 * {@code <id>.list} the paths; both are fsynced before a job is acknowledged. Per-file results are
 * kept for queries after the job has ended; a resumed job rewrites them. Only one process may use
 * the store at a time.
 *
 * <p>A {@code .job} file is a header with a version and a CRC32C, followed by a {@code
 * SavedWarmupJob} as JSON. The paths in a {@code .list} start at the request's subtree if it has
 * one. The {@code .failed} and {@code .skipped} files list those outcomes, and {@code next} has the
 * next job id.
 */
final class WarmupJobStore implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(WarmupJobStore.class);
  private static final String HEADER = "curvefs-warmup-job 1 ";
  private static final String UPLOAD = "upload-";
  private static final int CHECKSUM_DIGITS = 8;

  /** Enough for an owner with the 65,536 groups that Linux allows. */
  private static final int JOB_BYTES_MAX = 1 << 20;

  private static final JsonMapper JSON = JsonMapper.shared();
  private static final Pattern JOB_FILE_NAME = Pattern.compile("([0-9]{1,9})\\.[a-z_.]+");

  private final Path directory;
  private final FileChannel lockFile;
  private final FileSyncer forcer;

  /** The files stored for a job besides its state. */
  enum JobFileKind {
    /** The paths as submitted, each terminated by NUL. */
    LIST,
    /** The same paths after resolution. */
    LOOKED_AT,
    /** The results of {@link HostLookups}. */
    HOST_ENTRIES,
    FAILED,
    RETRY,
    SKIPPED
  }

  /** The file is not a valid job record; the error is permanent. */
  private static final class CorruptJobException extends IOException {
    private static final long serialVersionUID = 1;

    CorruptJobException(String message) {
      super(message);
    }
  }

  /** Calls fsync(2) on a file or directory. */
  @FunctionalInterface
  interface FileSyncer {
    void force(Path path) throws IOException;
  }

  private WarmupJobStore(Path directory, FileChannel lockFile, FileSyncer forcer) {
    this.directory = directory;
    this.lockFile = lockFile;
    this.forcer = forcer;
  }

  /**
   * Opens the store of a mount point, creating it if necessary.
   *
   * @throws IOException with a message for the user, if another process holds the store
   */
  static WarmupJobStore open(Path directory) throws IOException {
    return open(directory, LocalFiles::force);
  }

  static WarmupJobStore open(Path directory, FileSyncer forcer) throws IOException {
    Files.createDirectories(directory, LocalFiles.OWNER_ONLY_DIRECTORY);
    FileChannel lockFile =
        FileChannel.open(
            directory.resolve("lock"), StandardOpenOption.CREATE, StandardOpenOption.WRITE);
    try {
      if (!LocalFiles.tryLock(lockFile)) {
        throw new IOException(
            "an earlier process of this mount point is still running and holds its warmup jobs ("
                + directory
                + "): try again when it has exited");
      }
      WarmupJobStore store = new WarmupJobStore(directory, lockFile, forcer);
      store.deleteLeftovers();
      return store;
    } catch (IOException | RuntimeException | Error e) {
      lockFile.close();
      throw e;
    }
  }

  /** Deletes uploaded lists that were never submitted, and files that belong to no job. */
  private void deleteLeftovers() throws IOException {
    try (DirectoryStream<Path> files = Files.newDirectoryStream(directory)) {
      for (Path file : files) {
        String name = file.getFileName().toString();
        Matcher of = JOB_FILE_NAME.matcher(name);
        if (name.startsWith(UPLOAD)
            || (of.matches() && Files.notExists(job(Integer.parseInt(of.group(1)))))) {
          deleteLeftover(file);
        }
      }
    }
  }

  private static void deleteLeftover(Path file) {
    try {
      Files.deleteIfExists(file);
    } catch (IOException e) {
      log.warn("{} is unusable and cannot be deleted", file, e);
    }
  }

  Path upload(String token) {
    return directory.resolve(UPLOAD + token);
  }

  /** Makes an uploaded list the path list of a job. It is durable once the job is saved. */
  void adoptUpload(String token, int id) throws IOException {
    forcer.force(upload(token));
    Files.move(upload(token), part(id, JobFileKind.LIST), StandardCopyOption.REPLACE_EXISTING);
  }

  Path part(int id, JobFileKind part) {
    return directory.resolve(id + "." + part.name().toLowerCase(java.util.Locale.ROOT));
  }

  private Path job(int id) {
    return directory.resolve(id + ".job");
  }

  /**
   * Saves a job's state atomically, and durably unless the job is done: that fsync would wait for
   * the device to flush all warmed blocks. After a power failure, such a job may run again or be
   * missing from the list.
   */
  void save(SavedWarmupJob job) throws IOException {
    byte[] json = JSON.writeValueAsBytes(job);
    String header = HEADER + checksum(json) + "\n";
    Path temporary = directory.resolve(job.status().id() + ".job.tmp");
    try (OutputStream out = Files.newOutputStream(temporary)) {
      out.write(header.getBytes(StandardCharsets.US_ASCII));
      out.write(json);
    }
    FileSyncer syncer = job.status().state() == WarmupJobState.DONE ? path -> {} : forcer;
    syncer.force(temporary);
    Files.move(temporary, job(job.status().id()), StandardCopyOption.ATOMIC_MOVE);
    syncer.force(directory);
  }

  private static String checksum(byte[] json) {
    return "%08x".formatted(Checksums.crc32c(ByteBuffer.wrap(json)));
  }

  /** Returns all readable jobs in id order, and deletes corrupt ones. */
  List<SavedWarmupJob> load() throws IOException {
    List<SavedWarmupJob> jobs = new ArrayList<>();
    try (DirectoryStream<Path> files = Files.newDirectoryStream(directory, "*.job")) {
      for (Path file : files) {
        try {
          jobs.add(read(file));
        } catch (CorruptJobException | JacksonException | IllegalArgumentException e) {
          log.warn("{} is damaged; deleting it: {}", file, e.getMessage());
          deleteDamaged(file);
        } catch (IOException e) {
          log.error("{} cannot be read now; the next mount tries again", file, e);
        }
      }
    }
    jobs.sort((a, b) -> Integer.compare(a.status().id(), b.status().id()));
    return jobs;
  }

  private void deleteDamaged(Path file) throws IOException {
    Matcher of = JOB_FILE_NAME.matcher(file.getFileName().toString());
    if (of.matches()) {
      delete(Integer.parseInt(of.group(1)));
    } else {
      Files.deleteIfExists(file);
    }
  }

  static SavedWarmupJob read(Path file) throws IOException {
    byte[] bytes;
    try (InputStream in = Files.newInputStream(file)) {
      bytes = in.readNBytes(JOB_BYTES_MAX + 1);
    }
    if (bytes.length > JOB_BYTES_MAX) {
      throw new CorruptJobException("too long");
    }
    int headerBytes = HEADER.length() + CHECKSUM_DIGITS + 1;
    if (bytes.length < headerBytes) {
      throw new CorruptJobException("too short");
    }
    String header = new String(bytes, 0, headerBytes, StandardCharsets.US_ASCII);
    byte[] json = java.util.Arrays.copyOfRange(bytes, headerBytes, bytes.length);
    if (!header.equals(HEADER + checksum(json) + "\n")) {
      throw new CorruptJobException("of another version, or damaged");
    }
    return JSON.readValue(json, SavedWarmupJob.class);
  }

  /** Returns an id that no job of this mount point has used. */
  int nextId() throws IOException {
    Path file = directory.resolve("next");
    int next = 1;
    try {
      next = Integer.parseInt(Files.readString(file).strip());
    } catch (NoSuchFileException e) {
      // First job.
    } catch (NumberFormatException e) {
      log.warn("{} is damaged", file);
    }
    try (DirectoryStream<Path> jobs = Files.newDirectoryStream(directory, "*.job")) {
      for (Path job : jobs) {
        Matcher of = JOB_FILE_NAME.matcher(job.getFileName().toString());
        if (of.matches()) {
          next = Math.max(next, Integer.parseInt(of.group(1)) + 1);
        }
      }
    }
    Path temporary = directory.resolve("next.tmp");
    Files.writeString(temporary, Integer.toString(next + 1));
    Files.move(temporary, file, StandardCopyOption.ATOMIC_MOVE);
    return next;
  }

  /** Deletes the files that only a running job needs. */
  void deleteWorkFiles(int id) throws IOException {
    Files.deleteIfExists(part(id, JobFileKind.LIST));
    Files.deleteIfExists(part(id, JobFileKind.LOOKED_AT));
    Files.deleteIfExists(part(id, JobFileKind.HOST_ENTRIES));
    Files.deleteIfExists(part(id, JobFileKind.RETRY));
  }

  void delete(int id) throws IOException {
    Files.deleteIfExists(job(id));
    for (JobFileKind part : JobFileKind.values()) {
      Files.deleteIfExists(part(id, part));
    }
  }

  @Override
  public void close() throws IOException {
    lockFile.close();
  }
}
