package io.curvefs.client.meta.session;

import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.state.StateRecord;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileLock;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * This mount's locks on one file, as a successor will find them: a {@link RecordKind#FILE_LOCKS}
 * record. Not thread-safe.
 */
public final class FileLockRecord {
  private static final int HEADER_BYTES = 2 * Long.BYTES + Integer.BYTES;
  private static final int LOCK_BYTES = 4 * Long.BYTES + 4 * Integer.BYTES;

  private final MountState state;
  private final InodeId inode;
  private List<HandleLock> held = List.of();
  private @Nullable HandleLock pending;

  /** Tells the newer of two records if a worker dies while it replaces one. */
  private long serial;

  /** Null while there is nothing to save. */
  private @Nullable StateRecord record;

  /**
   * A lock, and the handle through which its owner last took one.
   *
   * @param handle 0 if the owner has closed the file
   */
  public record HandleLock(FileLock lock, long handle) {}

  /** Starts without locks. */
  public FileLockRecord(MountState state, InodeId inode) {
    this.state = state;
    this.inode = inode;
  }

  /** Returns the newest inherited record of each file, and removes the others. */
  static Collection<FileLockRecord> inherit(MountState state) {
    Map<InodeId, FileLockRecord> newest = new HashMap<>();
    for (StateRecord record : state.inherited(RecordKind.FILE_LOCKS)) {
      FileLockRecord file = decode(state, record);
      newest.merge(
          file.inode,
          file,
          (one, other) -> {
            Objects.requireNonNull((one.serial < other.serial ? one : other).record).remove();
            return one.serial < other.serial ? other : one;
          });
    }
    return newest.values();
  }

  public InodeId inode() {
    return inode;
  }

  public List<HandleLock> held() {
    return held;
  }

  public List<FileLock> locks() {
    return held.stream().map(HandleLock::lock).toList();
  }

  @Nullable HandleLock pending() {
    return pending;
  }

  /**
   * Replaces the content atomically.
   *
   * @param change a change whose request is about to be sent, or null
   */
  public void save(List<HandleLock> locks, @Nullable HandleLock change) {
    if (locks.equals(held) && Objects.equals(change, pending)) {
      return;
    }
    held = locks;
    pending = change;
    serial++;
    StateRecord previous = record;
    record =
        locks.isEmpty() && change == null ? null : state.addBytes(RecordKind.FILE_LOCKS, encode());
    if (previous != null) {
      previous.remove();
    }
  }

  private byte[] encode() {
    List<HandleLock> all = new ArrayList<>(held);
    if (pending != null) {
      all.add(pending);
    }
    byte[] bytes = new byte[HEADER_BYTES + all.size() * LOCK_BYTES];
    ByteBuffer out = ByteBuffer.wrap(bytes).order(ByteOrder.LITTLE_ENDIAN);
    out.putLong(inode.value()).putLong(serial).putInt(held.size());
    for (HandleLock each : all) {
      FileLock lock = each.lock;
      out.putLong(lock.getOwner())
          .putLong(lock.getFirst())
          .putLong(lock.getLast())
          .putLong(each.handle)
          .putInt(lock.getSession())
          .putInt(lock.getPid())
          .putInt(lock.getTypeValue())
          .putInt(lock.getFlock() ? 1 : 0);
    }
    return bytes;
  }

  private static FileLockRecord decode(MountState state, StateRecord record) {
    ByteBuffer in = ByteBuffer.wrap(record.bytes()).order(ByteOrder.LITTLE_ENDIAN);
    FileLockRecord file = new FileLockRecord(state, new InodeId(in.getLong()));
    file.record = record;
    file.serial = in.getLong();
    List<HandleLock> locks = new ArrayList<>();
    for (int left = in.getInt(); left > 0; left--) {
      locks.add(decodeLock(in));
    }
    file.held = List.copyOf(locks);
    file.pending = in.hasRemaining() ? decodeLock(in) : null;
    return file;
  }

  private static HandleLock decodeLock(ByteBuffer in) {
    FileLock.Builder lock =
        FileLock.newBuilder().setOwner(in.getLong()).setFirst(in.getLong()).setLast(in.getLong());
    long handle = in.getLong();
    lock.setSession(in.getInt())
        .setPid(in.getInt())
        .setTypeValue(in.getInt())
        .setFlock(in.getInt() != 0);
    return new HandleLock(lock.build(), handle);
  }
}
