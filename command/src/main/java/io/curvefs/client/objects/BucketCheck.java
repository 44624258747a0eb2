package io.curvefs.client.objects;

import io.curvefs.client.inspect.InodeReads;
import io.curvefs.client.inspect.WorkProgress;
import io.curvefs.client.profile.AccessProfile.Line;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.BlockKey;
import io.curvefs.objectstore.ListPage;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.proto.ScanChunks;
import io.curvefs.proto.ScannedChunk;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Verifies that every object referenced by a file exists in the bucket and is intact. An object
 * counts as damaged only if its file references it both before and after the bucket reported the
 * problem, so concurrent writes, deletions and compactions cause no false alarms. Not thread-safe;
 * single use.
 */
public final class BucketCheck {
  /** The maximum number of damaged objects that are listed individually. All are counted. */
  public static final int DAMAGES_MAX = 10_000;

  private static final int THREADS = 16;
  private static final int SUSPECTS_MAX = 1000;

  /** A clone is rolled back within this time if its source lost its objects concurrently. */
  private static final Duration CLONE_TAKEN_BACK = Duration.ofSeconds(1);

  /** The kind of damage to an object. */
  public enum Problem {
    MISSING,
    /** Its length differs from the one in its key. */
    WRONG_LENGTH,
    /** Its data does not match its checksum. */
    CORRUPT
  }

  /**
   * A missing or damaged object that a file references.
   *
   * @param offset the file offset of the first byte stored in it
   * @param length the length of the file range up to the last such byte
   * @param foundBytes the object's actual length
   */
  public record Damage(
      InodeId file, BlockKey object, Problem problem, long offset, long length, long foundBytes) {}

  /**
   * The result of the check.
   *
   * @param files the files that have data, including those in the trash
   * @param objects the objects that they reference
   * @param damaged the damaged objects, counted once per referencing chunk
   * @param damages the first {@link #DAMAGES_MAX} of them
   */
  public record Findings(
      long files, long objects, long bytes, long bytesRead, long damaged, List<Damage> damages) {}

  private enum State {
    LISTED,
    NEEDED,
    GONE,
    CORRUPT
  }

  private record Suspect(
      InodeId file, int index, boolean shared, BlockKey object, boolean corrupt) {}

  /**
   * The result of rechecking a suspect object.
   *
   * @param problem null if there is none
   */
  private record Looked(Suspect suspect, @Nullable Problem problem, long foundBytes) {}

  private record Read(int at, State state) {}

  private final InodeReads reads;
  private final ObjectStore store;
  private final String fsUuid;
  private final boolean readsBytes;
  private final WorkProgress progress;
  private final List<Suspect> suspects = new ArrayList<>();
  private final List<Damage> damages = new ArrayList<>();
  private long files;
  private long objects;
  private long bytes;
  private long bytesRead;
  private long damaged;

  /**
   * Creates a check.
   *
   * @param readsBytes whether to read the objects and verify their checksums
   */
  public BucketCheck(
      InodeReads reads, ObjectStore store, boolean readsBytes, WorkProgress progress) {
    this.reads = reads;
    this.store = store;
    this.fsUuid = reads.fileSystem().getUuid();
    this.readsBytes = readsBytes;
    this.progress = progress;
  }

  public Findings run() throws IOException {
    return run(BucketRuns.OBJECTS_MAX);
  }

  Findings run(int objectsMax) throws IOException {
    try (StoreThreads threads = new StoreThreads(THREADS)) {
      BucketRuns runs = new BucketRuns(store, fsUuid, threads, objectsMax, progress);
      while (runs.hasNext()) {
        String after = runs.lastKey();
        ListedObjects<State> run = runs.next(State.class, item -> State.LISTED);
        compare(run, after, runs.hasNext() ? runs.lastKey() : null, threads);
        if (readsBytes && !readAll(run, threads)) {
          findOwners(run, threads);
        }
      }
    }
    return new Findings(files, objects, bytes, bytesRead, damaged, List.copyOf(damages));
  }

  /**
   * Compares a batch of listed objects with the metadata.
   *
   * @param after the batch covers the keys after this one
   * @param last up to and including this one; null for all remaining keys
   */
  private void compare(
      ListedObjects<State> run, String after, @Nullable String last, StoreThreads threads)
      throws IOException {
    scan(
        threads,
        (chunk, object) -> {
          int at = run.find(object);
          if (at < 0) {
            String key = ObjectKeys.block(object);
            if (key.compareTo(after) > 0 && (last == null || key.compareTo(last) <= 0)) {
              count(object);
              suspect(chunk, object, false);
            }
          } else if (run.bytes(at) != object.blockLength()) {
            count(object);
            suspect(chunk, object, false);
          } else if (run.mark(at) == State.LISTED) {
            count(object);
            run.mark(at, State.NEEDED);
          }
        });
  }

  private void findOwners(ListedObjects<State> run, StoreThreads threads) throws IOException {
    scan(
        threads,
        (chunk, object) -> {
          int at = run.find(object);
          if (at >= 0 && (run.mark(at) == State.GONE || run.mark(at) == State.CORRUPT)) {
            suspect(chunk, object, run.mark(at) == State.CORRUPT);
          }
        });
  }

  private void count(BlockKey object) {
    objects++;
    bytes += object.blockLength();
  }

  private void suspect(ScannedChunk chunk, BlockKey object, boolean corrupt) {
    suspects.add(
        new Suspect(
            new InodeId(chunk.getInode()),
            chunk.getIndex(),
            chunk.getChunk().getShared(),
            object,
            corrupt));
  }

  /** Visits each object that is needed to read a chunk. */
  private void scan(StoreThreads threads, BiConsumer<ScannedChunk, BlockKey> visitor)
      throws IOException {
    reads.reader().latestRouting();
    long total = reads.count();
    long[] seen = {0};
    Map<Integer, Long> lastFiles = new HashMap<>(); // by partition
    files = 0;
    reads.scan(
        ScanChunks.newBuilder(),
        page -> {
          for (ScannedChunk chunk : page.getScannedList()) {
            if (chunk.getHolder() != ScannedChunk.Holder.NOBODY) {
              Long last =
                  lastFiles.put(new InodeId(chunk.getInode()).partition(), chunk.getInode());
              files += last != null && last == chunk.getInode() ? 0 : 1;
              ObjectPiece.of(fsUuid, chunk.getIndex(), chunk.getChunk()).stream()
                  .map(ObjectPiece::object)
                  .distinct()
                  .forEach(object -> visitor.accept(chunk, object));
            }
            if (suspects.size() >= SUSPECTS_MAX) {
              examine(threads);
            }
          }
          seen[0] += page.getRowsScanned();
          progress.show("reading metadata", seen[0], total);
        });
    examine(threads);
  }

  /** Rechecks each suspect object in the bucket, and then whether its file still references it. */
  private void examine(StoreThreads threads) throws IOException {
    List<Looked> bad = new ArrayList<>();
    StoreThreads.Line<Looked> looks = threads.new Line<>(bad::add);
    for (Suspect suspect : suspects) {
      looks.add(() -> look(suspect));
    }
    looks.finish();
    suspects.clear();
    bad.removeIf(looked -> looked.problem == null);
    if (bad.stream().anyMatch(looked -> looked.suspect.shared)) {
      LockSupport.parkNanos(CLONE_TAKEN_BACK.toNanos());
    }
    StoreThreads.Line<Optional<Damage>> owners =
        threads.new Line<>(found -> found.ifPresent(this::note));
    for (Looked looked : bad) {
      owners.add(() -> stillNeeded(looked));
    }
    owners.finish();
  }

  private Looked look(Suspect suspect) throws IOException {
    Optional<ListPage.Item> found = BucketRuns.look(store, suspect.object);
    if (found.isEmpty()) {
      return new Looked(suspect, Problem.MISSING, 0);
    }
    long length = found.get().bytes();
    if (length != suspect.object.blockLength()) {
      return new Looked(suspect, Problem.WRONG_LENGTH, length);
    }
    return new Looked(suspect, suspect.corrupt ? Problem.CORRUPT : null, length);
  }

  private Optional<Damage> stillNeeded(Looked looked) throws IOException {
    Suspect suspect = looked.suspect;
    List<ObjectPiece> pieces =
        reads.chunks(suspect.file, suspect.index, 1).stream()
            .flatMap(chunk -> ObjectPiece.of(fsUuid, chunk.getIndex(), chunk.getChunk()).stream())
            .filter(piece -> piece.object().equals(suspect.object))
            .toList();
    if (pieces.isEmpty()) {
      return Optional.empty();
    }
    long offset = pieces.get(0).offset();
    ObjectPiece last = pieces.get(pieces.size() - 1);
    return Optional.of(
        new Damage(
            suspect.file,
            suspect.object,
            Objects.requireNonNull(looked.problem),
            offset,
            last.offset() + last.length() - offset,
            looked.foundBytes));
  }

  private void note(Damage damage) {
    if (damaged++ < DAMAGES_MAX) {
      damages.add(damage);
    }
  }

  /** Reads all referenced objects, and returns whether they are intact. */
  private boolean readAll(ListedObjects<State> run, StoreThreads threads) throws IOException {
    int[] needed = run.marked(State.NEEDED);
    long before = bytesRead;
    long total = Arrays.stream(needed).mapToLong(run::bytes).sum();
    BlockingQueue<ByteBuffer> buffers = new LinkedBlockingQueue<>();
    StoreThreads.Line<Read> line =
        threads
        .new Line<>(
            read -> {
              run.mark(read.at, read.state);
              bytesRead += run.bytes(read.at);
              progress.show("reading KiB", (bytesRead - before) >> 10, total >> 10);
            });
    for (int at : needed) {
      BlockKey object = run.block(at);
      line.add(() -> new Read(at, read(object, buffers)));
    }
    line.finish();
    return run.marked(State.NEEDED).length == needed.length;
  }

  /**
   * Reads one object and verifies its checksum.
   *
   * @param buffers the pool of idle buffers, which grows to one per thread
   */
  private State read(BlockKey object, BlockingQueue<ByteBuffer> buffers) throws IOException {
    int length = object.blockLength();
    ByteBuffer buffer = buffers.poll();
    if (buffer == null || buffer.capacity() < length) {
      buffer = ByteBuffer.allocate(length);
    }
    try {
      store.get(ObjectKeys.block(object), length, 0, length, List.of(buffer.slice(0, length)));
      return State.NEEDED;
    } catch (ObjectStoreException e) {
      return switch (e.kind()) {
        case NOT_FOUND -> State.GONE;
        case CORRUPT -> State.CORRUPT;
        case NO_SUCH_BUCKET, ACCESS_DENIED, UNREACHABLE, OVERLOADED, REJECTED -> throw e;
      };
    } finally {
      buffers.add(buffer);
    }
  }
}
