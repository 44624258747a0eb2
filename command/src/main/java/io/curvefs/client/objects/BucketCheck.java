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
 * Finds out whether every object that a file needs is in the bucket, and whole. One counts as
 * damaged only if its file refers to it both before and after the bucket has said so: what is
 * written, removed or compacted meanwhile raises no alarm. For one thread, and one check.
 */
public final class BucketCheck {
  /** So many are told one by one; all are counted. */
  public static final int DAMAGES_MAX = 10_000;

  private static final int THREADS = 16;
  private static final int SUSPECTS_MAX = 1000;

  /** A clone whose original has lost its objects meanwhile is taken back within this time. */
  private static final Duration CLONE_TAKEN_BACK = Duration.ofSeconds(1);

  /** What is wrong with an object. */
  public enum Problem {
    MISSING,
    /** Shorter, or longer, than its key says. */
    WRONG_LENGTH,
    /** Its bytes do not match its checksum. */
    CORRUPT
  }

  /**
   * An object that a file needs and cannot have.
   *
   * @param offset of the first byte of the file that lies in it
   * @param length up to the last one
   * @param foundBytes how long the object is
   */
  public record Damage(
      InodeId file, BlockKey object, Problem problem, long offset, long length, long foundBytes) {}

  /**
   * @param files that have bytes, those in the trash included
   * @param objects that these need
   * @param damaged objects, once for each chunk that needs one
   * @param damages the first {@link #DAMAGES_MAX}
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
   * @param problem null: there is none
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
   * @param readsBytes whether objects are read, and compared with their checksums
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
   * @param after the run has all keys behind this one
   * @param last up to this one; null: to the end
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

  /** Visits each object that readers of a chunk need. */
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

  /** Asks the bucket again, and then the file. */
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

  /** Returns whether all that are needed are whole. */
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
   * @param buffers that no thread uses now; there come to be as many as threads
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
