package io.curvefs.simulation.volumes;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.vfs.HandleOperations;
import io.curvefs.client.vfs.OpenMode;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.SetAttributes;
import io.curvefs.runtime.simulation.Simulation;
import io.curvefs.simulation.DataMount;
import io.curvefs.space.BlockRange;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;

/**
 * A file and its model. Its content is known exactly while each change has been fsynced, alone and
 * without a queued write. Otherwise a sector has zeros or any data that was meant for it.
 */
final class StampedFile {
  private final Simulation simulation;
  private final int number;
  private final InodeId directory;
  private final ByteString name;
  private long[] content = new long[0];
  private int changes;
  private boolean isExact = true;

  @FunctionalInterface
  private interface Change {
    void apply(long handle) throws IOException;
  }

  StampedFile(Simulation simulation, int number, InodeId directory) {
    this.simulation = simulation;
    this.number = number;
    this.directory = directory;
    name = ByteString.copyFromUtf8("file" + number);
  }

  int sectors() {
    return content.length;
  }

  boolean isExact() {
    return isExact;
  }

  void create(VolumeMount mount) throws IOException {
    HandleOperations handles = mount.vfs.handles();
    handles.release(handles.createOpen(DataMount.CALLER, directory, name, 0644).handle());
  }

  /** Writes, keeps the file open for a while, and calls fsync. */
  void write(VolumeMount mount, int first, int count, Duration delay) throws IOException {
    trace("write " + first + "+" + count);
    long[] next = Arrays.copyOf(content, Math.max(content.length, first + count));
    for (int sector = first; sector < first + count; sector++) {
      next[sector] = Stamps.of(number, sector, changes);
    }
    ByteBuffer bytes = ByteBuffer.allocate(count * Stamps.SECTOR_BYTES);
    Stamps.write(next, first, bytes);
    change(
        mount,
        next,
        handle -> {
          mount.vfs.writes().writeFully(handle, (long) first * Stamps.SECTOR_BYTES, bytes);
          simulation.currentProcess().pause(delay);
        });
  }

  void truncate(VolumeMount mount, int sectors) throws IOException {
    trace("truncate " + sectors);
    SetAttributes.Builder set =
        SetAttributes.newBuilder().setLength((long) sectors * Stamps.SECTOR_BYTES);
    change(
        mount,
        Arrays.copyOf(content, sectors),
        handle ->
            mount.vfs.attributes().set(set.setInode(mount.vfs.handles().inodeOf(handle).value())));
  }

  private void change(VolumeMount mount, long[] next, Change change) throws IOException {
    boolean wasExact = isExact;
    int own = ++changes;
    int queued = mount.gateway.queuedWrites();
    isExact = false;
    content = next;
    long handle = mount.vfs.handles().open(inode(mount), OpenMode.WRITE).handle();
    try {
      change.apply(handle);
      mount.vfs.writes().flush(handle);
    } finally {
      mount.vfs.handles().release(handle);
    }
    isExact = wasExact && changes == own && mount.gateway.queuedWrites() == queued;
    trace("fsynced");
    simulation.count("volumes.fsync");
  }

  /** Reads the file and compares it with the model. */
  void check(VolumeMount mount) throws IOException {
    boolean wasExact = isExact;
    int before = changes;
    long[] found = read(mount);
    boolean mustMatch = wasExact && changes == before;
    if (mustMatch) {
      assertThat(found.length).as("the sectors of file%d", number).isEqualTo(content.length);
    }
    for (int sector = 0; sector < found.length; sector++) {
      long stamp = found[sector];
      boolean isOwn = stamp == Stamps.HOLE || Stamps.isMeantFor(stamp, number, sector);
      if (mustMatch ? stamp != content[sector] : !isOwn) {
        throw new AssertionError(
            "sector %d of file%d has %s instead of %s"
                .formatted(
                    sector,
                    number,
                    Stamps.describe(stamp),
                    mustMatch ? Stamps.describe(content[sector]) : "its own data"));
      }
    }
    simulation.count(mustMatch ? "volumes.read-exact" : "volumes.read-own");
  }

  private long[] read(VolumeMount mount) throws IOException {
    InodeId inode = inode(mount);
    long handle = mount.vfs.handles().open(inode, OpenMode.READ).handle();
    try {
      ByteBuffer bytes =
          ByteBuffer.allocate(Math.toIntExact(mount.vfs.attributes().get(inode).length()));
      int length = mount.vfs.reads().read(handle, 0, bytes);
      return Stamps.read(bytes.position(0).limit(length));
    } finally {
      mount.vfs.handles().release(handle);
    }
  }

  /** Returns the file's blocks, one range for each. */
  List<BlockRange> blocks(VolumeMount mount) throws ErrorCodeException {
    return mount.namespace.chunks(inode(mount), 0, 1).getChunksList().stream()
        .flatMap(chunk -> chunk.getChunk().getBlocksList().stream())
        .map(extent -> new BlockRange(extent.getAddress(), extent.getCount()))
        .flatMap(range -> range.splitAtMultiplesOf(1).stream())
        .toList();
  }

  void removeIfExists(VolumeMount mount) throws ErrorCodeException {
    trace("remove");
    try {
      mount.vfs.entries().unlink(directory, name);
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ENOENT) {
        throw e;
      }
    }
  }

  InodeId inode(VolumeMount mount) throws ErrorCodeException {
    return mount.namespace.child(directory, name);
  }

  private void trace(String event) {
    simulation.trace(() -> "FILE file" + number + " " + event);
  }
}
