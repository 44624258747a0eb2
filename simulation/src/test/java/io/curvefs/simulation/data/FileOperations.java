package io.curvefs.simulation.data;

import com.google.protobuf.ByteString;
import io.curvefs.client.vfs.OpenMode;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.proto.SetAttributes;
import io.curvefs.runtime.simulation.Simulation;
import io.curvefs.simulation.DataMount;
import io.curvefs.simulation.Scenario;
import io.curvefs.simulation.SimulatedMount;
import io.curvefs.simulation.SplitChecker;
import io.curvefs.simulation.data.FileContent.Window;
import io.curvefs.slice.ChunkLayout;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;

/** Performs operations on files through one mount, and keeps their models up to date. */
final class FileOperations {
  private static final int FLUSH_ATTEMPTS_MAX = 4;

  private final Simulation simulation;
  private final SimulatedMount mount;
  private final DataMount data;
  private final Vfs vfs;
  private final ObjectChecker checker;

  /** Work on an open file. */
  @FunctionalInterface
  interface HandleAction {
    void run(long handle) throws IOException;
  }

  FileOperations(Scenario scenario, SimulatedMount mount, ObjectChecker checker) {
    this.simulation = scenario.simulation();
    this.mount = mount;
    this.data = scenario.dataMount(mount);
    this.vfs = data.vfs();
    this.checker = checker;
  }

  FileModel create(InodeId parent, ByteString name) throws IOException {
    InodeId inode = data.create(parent, name, new byte[0]);
    return track(new FileModel(inode, parent, name, List.of(FileContent.EMPTY)));
  }

  private FileModel track(FileModel file) {
    simulation.trace(() -> "DATA new file " + file);
    checker.track(file);
    return file;
  }

  /** Opens a file for the action. Does nothing if the file was removed before the open. */
  private void withOpen(FileModel file, OpenMode mode, HandleAction action) throws IOException {
    int removals = file.removals();
    FileModel.Holder holder = new FileModel.Holder(mount.process(), mount.meta().session());
    long handle;
    try {
      handle = vfs.handles().open(mount.namespace().child(file.parent, file.name), mode).handle();
    } catch (ErrorCodeException e) {
      if (!isGone(e)) {
        throw e;
      }
      if (!file.mayBeRemoved() && file.removals() == removals) {
        throw new AssertionError(file + " was not removed, but cannot be opened", e);
      }
      return;
    }
    simulation.trace(() -> "DATA opened " + file + " in session " + holder.session());
    file.holders.add(holder);
    try {
      action.run(handle);
    } catch (ErrorCodeException e) {
      if (isGone(e) && checker.isLive(holder.session().value())) {
        throw new AssertionError(file + " disappeared while it was open", e);
      }
      throw e;
    } finally {
      file.holders.remove(holder);
      vfs.handles().release(handle);
    }
  }

  private static boolean isGone(ErrorCodeException e) {
    return e.errorCode() == ErrorCode.ENOENT || e.errorCode() == ErrorCode.ESTALE;
  }

  /** Opens a file for changes, unless its model allows none now. */
  void change(FileModel file, HandleAction action) throws IOException {
    if (file.tryBeginWriting(mount.process())) {
      try {
        withOpen(file, OpenMode.WRITE, action);
      } finally {
        file.endWriting();
      }
    }
  }

  /** Writes within one window, and calls fsync until it succeeds, a few times at most. */
  void write(FileModel file, long handle, long offset, int length) throws IOException {
    simulation.trace(() -> "DATA write " + file + " " + offset + "+" + length);
    byte[] bytes = DataMount.content(simulation.random().nextLong(), length);
    FileContent before = file.latest();
    long inFirstChunk = ChunkLayout.CHUNK_BYTES - offset;
    if (inFirstChunk > 0 && inFirstChunk < length) { // the blocks may be committed one by one
      file.propose(before.write(offset, Arrays.copyOf(bytes, (int) inFirstChunk)));
    }
    file.propose(before.write(offset, bytes));
    vfs.writes().writeFully(handle, offset, ByteBuffer.wrap(bytes));
    for (int attempt = 1; !tryFlush(handle, attempt); attempt++) {
      simulation.count("data.fsync-retried");
    }
    acknowledge(file, "write");
  }

  private boolean tryFlush(long handle, int attempt) throws IOException {
    try {
      vfs.writes().flush(handle);
      return true;
    } catch (IOException e) {
      SplitChecker.requireNoWrongGroup(e);
      simulation.trace(() -> "DATA fsync fails: " + e);
      if (attempt == FLUSH_ATTEMPTS_MAX) {
        throw e;
      }
      return false;
    }
  }

  void truncate(FileModel file, long length) throws IOException {
    simulation.trace(() -> "DATA truncate " + file + " " + length);
    file.propose(file.latest().truncate(length));
    vfs.attributes().set(SetAttributes.newBuilder().setInode(file.inode.value()).setLength(length));
    acknowledge(file, "truncate");
  }

  void punchHole(FileModel file, long handle, long from, long to) throws IOException {
    simulation.trace(() -> "DATA punch " + file + " " + from + " to " + to);
    file.propose(file.latest().punchHole(from, to));
    vfs.space().punchHole(handle, from, to - from);
    acknowledge(file, "punch-hole");
  }

  private void acknowledge(FileModel file, String operation) {
    file.acknowledge();
    simulation.count("data." + operation);
  }

  /** Opens a file, waits, and checks its content. */
  void read(FileModel file, Duration delay) throws IOException {
    FileModel.Version atOpen = file.acknowledged();
    withOpen(
        file,
        OpenMode.READ,
        handle -> {
          mount.process().pause(delay);
          for (Window window : FileContent.WINDOWS) {
            file.checkRead(atOpen, window, read(file, atOpen, handle, window));
          }
          simulation.count(file.mayBeRemoved() ? "data.read-removed" : "data.read");
        });
  }

  private byte[] read(FileModel file, FileModel.Version atOpen, long handle, Window window)
      throws IOException {
    try {
      return data.read(handle, window.offset(), window.length());
    } catch (ObjectStoreException e) {
      // A read gives up after changes have deleted the objects of several of its attempts.
      if (e.kind() == ObjectStoreException.Kind.NOT_FOUND && atOpen.andLater().size() == 1) {
        throw new AssertionError(file + " lacks an object", e);
      }
      throw e;
    }
  }

  /**
   * Clones a file. A clone that fails may reference deleted objects, so it gets no model.
   *
   * @return empty if the source is gone, or the kernel would have to copy the data
   */
  Optional<FileModel> cloneTo(FileModel source, InodeId parent, ByteString name)
      throws IOException {
    FileModel.Version atOpen = source.acknowledged();
    FileModel[] result = new FileModel[1];
    withOpen(
        source,
        OpenMode.READ,
        original -> {
          long copy = vfs.handles().createOpen(DataMount.CALLER, parent, name, 0644).handle();
          try {
            InodeId inode = vfs.handles().inodeOf(copy);
            simulation.trace(() -> "DATA clone " + source + " to inode " + inode.value());
            vfs.clones().copy(original, 0, copy, 0, FileContent.BOUNDARY.end());
            result[0] = track(new FileModel(inode, parent, name, atOpen.andLater()));
            boolean isLocal =
                mount.meta().groupOf(inode).equals(mount.meta().groupOf(source.inode));
            simulation.count(isLocal ? "data.clone" : "data.clone-across-groups");
          } catch (ErrorCodeException e) {
            if (e.errorCode() != ErrorCode.EOPNOTSUPP) {
              throw e;
            }
            simulation.count("data.clone-refused");
          } finally {
            vfs.handles().release(copy);
          }
        });
    return Optional.ofNullable(result[0]);
  }

  void remove(FileModel file) throws ErrorCodeException {
    simulation.trace(() -> "DATA remove " + file);
    file.beforeRemoval();
    vfs.entries().unlink(file.parent, file.name);
    simulation.count("data.remove");
  }

  /** Returns false if the file is not in the trash. */
  boolean restore(FileModel file) throws ErrorCodeException {
    simulation.trace(() -> "DATA restore " + file);
    try {
      mount.namespace().mutator().restore(file.parent, List.of(file.inode));
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ENOENT) {
        throw e;
      }
      simulation.count("data.trash-expired");
      return false;
    }
    file.afterRestore();
    simulation.count("data.restore");
    return true;
  }
}
