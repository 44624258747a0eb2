package io.curvefs.client.tree.importing;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedInputStream;
import io.curvefs.client.job.MemoryAllowance;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.tree.InputParser;
import io.curvefs.client.tree.InputParser.MemoryClaim;
import io.curvefs.client.tree.TaskGroup;
import io.curvefs.client.tree.TreeJob;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.copy.CopyDirectory;
import io.curvefs.client.tree.copy.CopyRules;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.ImportEntry;
import io.curvefs.proto.ImportPage;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.ImportTree;
import io.curvefs.slice.ImportSources;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Makes a directory follow the listing that {@code curvefs import} sends. Pages are independent of
 * each other and are imported in parallel. Files are removed only once the listing is complete.
 * Every batch leaves a valid tree, so the job keeps no state between runs. Single use.
 *
 * <p>Pages arrive in any order, and if both {@code a} and {@code a/b} exist, the result must not
 * depend on it. A new object therefore waits for the end of the job if another key could make a
 * directory of its name. A replacement is part of a batched create, which is never a transaction,
 * so an old inode in another Raft group is removed first.
 */
public final class ImportJob implements TreeJob {
  // The names of the job's counts. OBJECTS counts the entries of the pages that are finished.
  public static final String OBJECTS = "objects";
  public static final String ADDED = "added";
  public static final String UPDATED = "updated";
  public static final String UNCHANGED = "unchanged";
  public static final String REMOVED = "removed";
  public static final String KEPT = "kept";
  public static final String BYTES = "bytes";
  public static final String DIRECTORIES_ADDED = "directories_added";
  public static final String DIRECTORIES_REMOVED = "directories_removed";

  private static final int PAGE_BYTES_MAX = 16 << 20;

  /** The heap of an object, besides its strings. */
  private static final int ENTRY_BYTES = 512;

  private static final int POSTPONED_INCLUDED_BYTES = 64 << 10;

  private final Vfs vfs;
  private final ImportTree request;

  /**
   * Objects that wait for the end, because a directory has their name or may get it. A page usually
   * has one. Those that the budget has no room for are imported at once.
   */
  private final Queue<ImportEntry> postponed = new ConcurrentLinkedQueue<>();

  public ImportJob(Vfs vfs, ImportTree request) {
    this.vfs = vfs;
    this.request = request;
  }

  @Override
  public void run(TreeJobContext job) throws IOException {
    run(job, source(), memory -> read(job.input(), memory));
  }

  /** Supplies the pages of a listing, up to the one that completes it. */
  @FunctionalInterface
  interface PageSupplier {
    ImportPage next(MemoryClaim memory) throws IOException;
  }

  /** Imports from a source that the caller may use. */
  void run(TreeJobContext job, ImportSource source, PageSupplier pages) throws IOException {
    if (!request.getPrefix().startsWith(source.getPrefix())
        || (request.getNoDestination() && !request.getDryRun())) {
      throw new ErrorCodeException(ErrorCode.EINVAL);
    }
    ImportContext context = new ImportContext(job, vfs, request, source);
    ImportDirectories directories = new ImportDirectories(context);
    ImportSweep sweep = new ImportSweep(context);
    CopyDirectory root = directories.open("");
    TaskGroup workers = job.newGroup();
    MemoryAllowance postponedMemory = job.reservation().allowance(POSTPONED_INCLUDED_BYTES);
    for (boolean isComplete = false; !isComplete; ) {
      MemoryAllowance memory = job.reservation().allowance(TreeJobContext.TASK_BYTES);
      ImportPage page =
          pages.next(
              bytes -> {
                if (!memory.tryAdd(bytes)) {
                  workers.join(); // the earlier pages return their memory
                  memory.require(bytes);
                }
              });
      isComplete = page.getComplete();
      workers.run(
          () -> {
            try (memory) {
              importPage(context, directories, page.getEntriesList(), postponedMemory);
            }
          });
    }
    workers.join();
    if (request.getDelete() && root != null && !root.isNew) {
      sweep.run();
    }
    for (Map.Entry<String, List<ImportEntry>> some : byDirectory(postponed).entrySet()) {
      workers.run(
          () -> new ImportBatch(context, directories, some.getKey(), null).run(some.getValue()));
    }
    workers.join();
  }

  /** Returns a registered source. The nonce proves that the caller has a token that may use it. */
  static ImportSource registeredSource(MetaClient meta, int id, ByteString nonce)
      throws ErrorCodeException {
    ImportSource source =
        ImportSources.find(meta.latestFileSystem(), id).orElse(ImportSource.getDefaultInstance());
    if (nonce.isEmpty()
        || !MessageDigest.isEqual(source.getNonce().toByteArray(), nonce.toByteArray())) {
      throw new ErrorCodeException(
          ErrorCode.EACCES,
          "the source is not registered in the mount's file system: check --meta");
    }
    return source;
  }

  private ImportSource source() throws ErrorCodeException {
    ImportSource source = request.getSource();
    return request.getDryRun()
        ? source
        : registeredSource(vfs.trees().meta(), source.getId(), source.getNonce());
  }

  static ImportPage read(InputStream input, MemoryClaim memory) throws IOException {
    int first = input.read();
    if (first < 0) {
      throw new ErrorCodeException(ErrorCode.EINTR, "the listing is incomplete");
    }
    int length = CodedInputStream.readRawVarint32(first, input);
    boolean isValid = length >= 0 && length <= PAGE_BYTES_MAX;
    memory.require(isValid ? (long) length * InputParser.COPIES : 0);
    byte[] bytes = isValid ? input.readNBytes(length) : null;
    if (bytes == null || bytes.length < length) {
      throw new ErrorCodeException(
          ErrorCode.BAD_REQUEST, "the input of the import job is malformed");
    }
    return InputParser.parse(ImportPage.parser(), bytes, ENTRY_BYTES, memory);
  }

  private void importPage(
      ImportContext context,
      ImportDirectories directories,
      List<ImportEntry> page,
      MemoryAllowance postponedMemory)
      throws IOException {
    List<ImportEntry> valid = new ArrayList<>();
    for (ImportEntry entry : page) {
      String problem = pathProblem(entry.getPath());
      if (problem == null) {
        valid.add(entry);
      } else {
        context.skip(entry.getPath(), problem);
      }
    }
    Map<String, List<ImportEntry>> groups = byDirectory(valid);
    Predicate<String> mayBeDirectory = mayBeDirectory(groups.keySet(), page);
    ImportBatch.Postponer postponer =
        (entry, isDirectory) ->
            (isDirectory ? request.getDelete() : mayBeDirectory.test(entry.getPath()))
                && postponedMemory.tryRequire((long) ENTRY_BYTES + entry.getSerializedSize())
                && postponed.offer(entry);
    TaskGroup workers = context.job.newGroup();
    for (Map.Entry<String, List<ImportEntry>> some : groups.entrySet()) {
      workers.run(
          () ->
              new ImportBatch(context, directories, some.getKey(), postponer).run(some.getValue()));
    }
    workers.join();
    context.job.count(OBJECTS, page.size());
  }

  /**
   * Tests whether other keys may make a directory of a path. In key order, they are either in the
   * same page, or the page's last key starts with the path.
   */
  private static Predicate<String> mayBeDirectory(Set<String> parents, List<ImportEntry> page) {
    Set<String> known = new HashSet<>();
    for (String parent : parents) {
      String path = parent;
      while (known.add(path)) {
        path = ImportDirectories.parentOf(path);
      }
    }
    String last = page.isEmpty() ? "" : page.get(page.size() - 1).getPath();
    return path -> known.contains(path) || last.startsWith(path);
  }

  private static Map<String, List<ImportEntry>> byDirectory(Iterable<ImportEntry> entries) {
    Map<String, List<ImportEntry>> groups = new LinkedHashMap<>();
    for (ImportEntry entry : entries) {
      groups
          .computeIfAbsent(ImportDirectories.parentOf(entry.getPath()), path -> new ArrayList<>())
          .add(entry);
    }
    return groups;
  }

  /**
   * Returns why a key cannot be a path, or null. Keys are never normalized, so that no two of them
   * map to one file. A final slash marks a directory.
   */
  static @Nullable String pathProblem(String path) {
    if (path.indexOf('\0') >= 0) {
      return "the key contains a NUL character";
    }
    String[] names = path.split("/", -1);
    for (int i = 0; i < names.length; i++) {
      String name = names[i];
      if (name.isEmpty() && i < names.length - 1) {
        return "the key has an empty component ('//')";
      }
      if (name.equals(".") || name.equals("..")) {
        return "the key has the component '" + name + "'";
      }
      if (name.getBytes(StandardCharsets.UTF_8).length > CopyRules.NAME_BYTES_MAX) {
        return "a component of the key is longer than " + CopyRules.NAME_BYTES_MAX + " bytes";
      }
    }
    return path.getBytes(StandardCharsets.UTF_8).length > CopyRules.PATH_BYTES_MAX
        ? "the key is longer than " + CopyRules.PATH_BYTES_MAX + " bytes"
        : null;
  }
}
