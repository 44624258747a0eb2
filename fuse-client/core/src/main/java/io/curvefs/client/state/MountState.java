package io.curvefs.client.state;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.state.RequestScope.RequestNote;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;

/**
 * What a mount's worker leaves to its successor. The records are in shared memory that the
 * supervisor keeps, so changing them takes no system call and they survive kill -9. See
 * docs/internals/restarts.md. Thread-safe.
 */
public final class MountState {
  /** The version of the layout. A worker opens no other. */
  public static final int VERSION = 1;

  /** The header starts with a line of text, for the supervisor: this, and the supervisor's id. */
  private static final String FIRST_LINE = "curvefs-state %17s\n";

  private static final int VERSION_WORD = 4;
  private static final int PREPARED_WORD = 5;
  private static final int GENERATION_WORD = 6;
  private static final int CRASHES_WORD = 7;
  private static final int UPGRADES_WORD = 8;
  private static final int LOST_DATA_WORD = 9;
  private static final int AUTHENTICATED_WORD = 10;

  /** Why this worker was started. */
  public enum Origin {
    MOUNT,
    CRASH,

    /** Every {@link HandoverParticipant} was prepared, and no request has been served since. */
    UPGRADE
  }

  private final RecordStore store;
  private final Origin origin;
  private final long generation;
  private final long crashes;
  private final long upgrades;

  /** By the code of their kind. Not modified after construction. */
  private final Map<Integer, List<StateRecord>> inherited = new HashMap<>();

  /** The inherited notes that no resent request has claimed, by request id. */
  private final Map<Long, List<RequestNote>> notes = new ConcurrentHashMap<>();

  private final List<HandoverParticipant> participants = new CopyOnWriteArrayList<>();
  private final ThreadLocal<RequestScope> current;

  @GuardedBy("this")
  private final List<Runnable> resendActions = new ArrayList<>();

  @GuardedBy("this")
  private boolean awaitsResends;

  private MountState(RecordStore store) {
    this.store = store;
    if (store.get(0, VERSION_WORD) == 0) {
      origin = Origin.MOUNT;
    } else {
      origin = store.get(0, PREPARED_WORD) == 0 ? Origin.CRASH : Origin.UPGRADE;
    }
    awaitsResends = origin != Origin.MOUNT;
    generation = origin == Origin.MOUNT ? 0 : store.get(0, GENERATION_WORD) + 1;
    crashes = store.get(0, CRASHES_WORD) + (origin == Origin.CRASH ? 1 : 0);
    upgrades = store.get(0, UPGRADES_WORD) + (origin == Origin.UPGRADE ? 1 : 0);
    store.set(0, GENERATION_WORD, generation);
    store.set(0, VERSION_WORD, VERSION);
    store.recover().forEach(this::inherit);
    notes.values().forEach(list -> list.sort(Comparator.comparingLong(RequestNote::position)));
    RequestScope none = new RequestScope(store, 0, false, List.of());
    none.end();
    current = ThreadLocal.withInitial(() -> none);
  }

  private void inherit(int slot) {
    long tag = store.get(slot, 0);
    if ((tag & RecordStore.NOTE) == 0) {
      inherited
          .computeIfAbsent((int) tag, kind -> new ArrayList<>())
          .add(new StateRecord(store, slot, 1));
    } else {
      notes
          .computeIfAbsent(store.get(slot, RequestScope.ID_WORD), id -> new ArrayList<>())
          .add(
              new RequestNote(
                  (int) tag,
                  store.get(slot, RequestScope.POSITION_WORD),
                  new StateRecord(store, slot, RequestScope.FIRST_WORD)));
    }
  }

  /** Returns an empty state that ends with this process. */
  public static MountState inMemory() {
    return of(new byte[0]);
  }

  /** Returns the records of words that a running worker has of one kind, for reading only. */
  static List<StateRecord> peek(Path file, RecordKind kind) throws IOException {
    RecordStore store = storeIn(file);
    return store.slotsWith(kind.code).mapToObj(slot -> new StateRecord(store, slot, 1)).toList();
  }

  private static RecordStore storeIn(Path file) throws IOException {
    int chunks = (int) (Files.size(file) / RecordStore.CHUNK_BYTES);
    return new RecordStore(chunk -> map(file, chunk), chunks);
  }

  private static MountState of(byte[] image) {
    int size = RecordStore.CHUNK_BYTES;
    return new MountState(
        new RecordStore(
            chunk ->
                chunk < image.length / size
                    ? ByteBuffer.allocateDirect(size).put(0, image, chunk * size, size)
                    : ByteBuffer.allocateDirect(size),
            image.length / size));
  }

  /**
   * Opens the state in a file, which is empty for the first worker. No other worker may be using
   * it.
   *
   * @throws IOException if the state has a version that this one cannot read
   */
  public static MountState open(Path file) throws IOException {
    RecordStore store = storeIn(file);
    long version = store.get(0, VERSION_WORD);
    if (version != 0) {
      requireReadable(version);
    }
    return new MountState(store);
  }

  /**
   * Checks that this worker could continue every listing in the state of a worker that still
   * serves. The result stays valid, because that worker adds no retired records.
   */
  public static void requireNoRetiredRecords(Path file) throws IOException {
    if (storeIn(file)
        .slotsWith(RecordStore.BYTES | RecordKind.RETIRED_PAGE.code)
        .findAny()
        .isPresent()) {
      throw new IOException(
          "a program has kept a directory open since before this mount ran release 0.9: try again"
              + " when it has closed the directory or exited, or unmount and mount again");
    }
  }

  /** Checks that this worker can continue from a state of the given version. */
  public static void requireReadable(long version) throws IOException {
    if (version != VERSION) {
      throw new IOException(
          "the mount's state has version %s, and this release reads version %s: unmount and mount again"
              .formatted(version, VERSION));
    }
  }

  private static ByteBuffer map(Path file, int chunk) {
    boolean wasInterrupted = Thread.interrupted(); // an interrupt would close the channel
    try (FileChannel channel =
        FileChannel.open(file, StandardOpenOption.READ, StandardOpenOption.WRITE)) {
      return channel.map(
          FileChannel.MapMode.READ_WRITE,
          (long) chunk * RecordStore.CHUNK_BYTES,
          RecordStore.CHUNK_BYTES);
    } catch (IOException e) {
      throw new UncheckedIOException("cannot extend the mount's state", e);
    } finally {
      if (wasInterrupted) {
        Thread.currentThread().interrupt();
      }
    }
  }

  /** Returns a copy of the state, as a successor would open it if this worker were killed now. */
  public MountState afterCrash() {
    markServing();
    return of(store.toBytes());
  }

  /** Prepares all participants, and returns a copy of the state as a successor would open it. */
  public MountState afterUpgrade() throws IOException {
    markServing();
    flushAhead();
    prepare();
    markPrepared();
    return of(store.toBytes());
  }

  public Origin origin() {
    return origin;
  }

  /** Returns 0 for the first worker, and one more for each successor, including failed ones. */
  public long generation() {
    return generation;
  }

  /** Returns the number of restarts after a crash, including this worker's. */
  public long crashes() {
    return crashes;
  }

  /** Returns the number of handovers, including the one to this worker. */
  public long upgrades() {
    return upgrades;
  }

  /** Records that data which a write had accepted is lost. */
  public synchronized void markLostData() {
    store.set(0, LOST_DATA_WORD, store.get(0, LOST_DATA_WORD) + 1);
  }

  /**
   * A view of a mount's unsaved data for other processes. It stays valid after the worker exits.
   *
   * @param losses how often the mount has lost data
   * @param hasDirtyFiles whether it has data that would be lost with its worker
   */
  public record UnsavedData(LongSupplier losses, BooleanSupplier hasDirtyFiles) {
    public static final UnsavedData UNKNOWN = new UnsavedData(() -> 0, () -> false);

    /** Maps the state of a running worker. */
    public static UnsavedData in(Path file) throws IOException {
      RecordStore store = storeIn(file);
      return new UnsavedData(
          () -> store.get(0, LOST_DATA_WORD),
          () -> store.slotsWith(RecordKind.DIRTY_FILE.code).findAny().isPresent());
    }
  }

  /** Whether any worker of this mount has lost data. */
  public boolean hasLostData() {
    return store.get(0, LOST_DATA_WORD) != 0;
  }

  /** Records that the cluster has accepted a token of this mount. */
  public void markAuthenticated() {
    store.set(0, AUTHENTICATED_WORD, 1);
  }

  /** Whether any worker of this mount has recorded that it authenticated. */
  public boolean hasAuthenticated() {
    return store.get(0, AUTHENTICATED_WORD) != 0;
  }

  // ---- records ----

  /** Adds a record atomically. It has 15 words; those not given are 0. */
  @CanIgnoreReturnValue
  public StateRecord add(RecordKind kind, long... words) {
    return new StateRecord(store, store.add(kind.code, words), 1);
  }

  /** Adds a byte record of any length atomically. */
  @CanIgnoreReturnValue
  public StateRecord addBytes(RecordKind kind, byte[] bytes) {
    return new StateRecord(store, store.addBytes(kind.code, bytes), 1);
  }

  /** Returns the records that earlier workers left and that are not removed, in no order. */
  public List<StateRecord> inherited(RecordKind kind) {
    return inherited.getOrDefault(kind.code, List.of()).stream()
        .filter(record -> !record.isRemoved())
        .toList();
  }

  /**
   * For a kind that has one record: returns the inherited one, or else adds it with these words.
   */
  public StateRecord inheritOrAdd(RecordKind kind, long... words) {
    List<StateRecord> found = inherited(kind);
    return found.isEmpty() ? add(kind, words) : found.get(0);
  }

  // ---- requests ----

  /** Starts a request, which is this thread's {@link #currentRequest} until it ends. */
  public RequestScope beginRequest(long id, boolean isResent) {
    List<RequestNote> found = isResent ? notes.remove(id) : null;
    RequestScope scope = new RequestScope(store, id, isResent, found == null ? List.of() : found);
    current.set(scope);
    return scope;
  }

  /**
   * Returns the request that this thread is serving, or a scope that has ended if there is none.
   */
  public RequestScope currentRequest() {
    return current.get();
  }

  /** Returns the notes of earlier workers that no resent request has claimed yet. */
  public List<StateRecord> inheritedNotes(RecordKind kind) {
    return notes.values().stream()
        .flatMap(List::stream)
        .filter(note -> note.kind() == kind.code)
        .map(RequestNote::record)
        .toList();
  }

  /** Runs an action once every resent request is answered or waits for a lock. */
  public void afterResends(Runnable action) {
    synchronized (this) {
      if (awaitsResends) {
        resendActions.add(action);
        return;
      }
    }
    action.run();
  }

  /**
   * Runs the actions of {@link #afterResends}, and drops the notes of requests that had a reply.
   */
  public void finishResends() {
    List<Runnable> actions;
    synchronized (this) {
      awaitsResends = false;
      actions = List.copyOf(resendActions);
      resendActions.clear();
    }
    actions.forEach(Runnable::run);
    notes.values().forEach(list -> list.forEach(note -> note.record().remove()));
    notes.clear();
  }

  // ---- handover ----

  /** Adds a participant. They are prepared in the reverse order of registration. */
  public void register(HandoverParticipant participant) {
    participants.add(0, participant);
  }

  /** See {@link HandoverParticipant#flushAhead}. */
  public void flushAhead() {
    participants.forEach(HandoverParticipant::flushAhead);
  }

  /** See {@link HandoverParticipant#prepare}. */
  public void prepare() throws IOException {
    for (HandoverParticipant participant : participants) {
      participant.prepare();
    }
  }

  /** See {@link HandoverParticipant#resume}. Runs in the order of registration. */
  public void resume() {
    for (int i = participants.size() - 1; i >= 0; i--) {
      participants.get(i).resume();
    }
  }

  /** Records that {@link #prepare} has succeeded. The process must serve no further request. */
  public void markPrepared() {
    store.set(0, PREPARED_WORD, 1);
  }

  /** Records that this worker is about to serve its first request. */
  public void markServing() {
    store.set(0, PREPARED_WORD, 0);
    store.set(0, CRASHES_WORD, crashes);
    store.set(0, UPGRADES_WORD, upgrades);
  }

  /** Records which supervisor is responsible for the mount. Its id has at most 17 characters. */
  public void setSupervisor(String id) {
    ByteBuffer line =
        ByteBuffer.wrap(FIRST_LINE.formatted(id).getBytes(StandardCharsets.US_ASCII))
            .order(ByteOrder.LITTLE_ENDIAN);
    for (int word = 0; word < VERSION_WORD; word++) {
      store.set(0, word, line.getLong());
    }
  }
}
