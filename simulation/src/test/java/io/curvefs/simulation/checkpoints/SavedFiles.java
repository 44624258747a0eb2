package io.curvefs.simulation.checkpoints;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.curvefs.client.vfs.OpenMode;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.Inode;
import io.curvefs.proto.SetAttributes;
import io.curvefs.runtime.simulation.Simulation;
import io.curvefs.simulation.DataMount;
import io.curvefs.simulation.Scenario;
import io.curvefs.simulation.SimulatedMount;
import io.curvefs.simulation.SplitChecker;
import io.curvefs.simulation.StoredFile;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** Writes files, and checks that every mount sees what fsync and close have acknowledged. */
final class SavedFiles {
  static final int BYTES_MAX = 150_000;

  private static final int RECENT_FILES = 6;

  private final Scenario scenario;
  private final Simulation simulation;
  private final List<SavedFile> files = new ArrayList<>();

  /** Work on a file that is written and still open. */
  @FunctionalInterface
  interface BeforeClose {
    void run(SavedFile file) throws IOException;
  }

  SavedFiles(Scenario scenario) {
    this.scenario = scenario;
    simulation = scenario.simulation();
  }

  static ByteString bytes(String name) {
    return ByteString.copyFromUtf8(name);
  }

  SavedFile create(SimulatedMount mount, InodeId directory, String name) throws IOException {
    return create(mount, directory, name, null);
  }

  /** Creates, writes and closes a file. The action must acknowledge the data, as a rename does. */
  @CanIgnoreReturnValue
  SavedFile create(
      SimulatedMount mount, InodeId directory, String name, @Nullable BeforeClose action)
      throws IOException {
    Vfs vfs = scenario.dataMount(mount).vfs();
    long handle = vfs.handles().createOpen(DataMount.CALLER, directory, bytes(name), 0644).handle();
    return write(mount, name, handle, action);
  }

  /** Truncates a file to zero, and sometimes writes it again. Returns its new model. */
  SavedFile truncate(SimulatedMount mount, SavedFile file) throws IOException {
    DataMount data = scenario.dataMount(mount);
    simulation.trace(() -> "CHECKPOINTS truncate " + file);
    boolean isPending = find(file.inode).orElseThrow().inode().getPendingCount() > 0;
    file.isSuperseded = true;
    data.vfs()
        .attributes()
        .set(SetAttributes.newBuilder().setInode(file.inode.value()).setLength(0));
    simulation.count(isPending ? "checkpoints.truncated-pending" : "checkpoints.truncated");
    if (simulation.chance(0.5)) {
      long handle = data.vfs().handles().open(file.inode, OpenMode.WRITE).handle();
      return write(mount, file.name, handle, null);
    }
    SavedFile empty = new SavedFile(file.name, file.inode, new byte[0], mount, data);
    files.add(empty);
    return empty;
  }

  private SavedFile write(
      SimulatedMount mount, String name, long handle, @Nullable BeforeClose action)
      throws IOException {
    DataMount data = scenario.dataMount(mount);
    Vfs vfs = data.vfs();
    try {
      int length = simulation.random().nextInt(16, simulation.chance(0.3) ? 200 : BYTES_MAX);
      byte[] content = DataMount.content(simulation.random().nextLong(), length);
      SavedFile file = new SavedFile(name, vfs.handles().inodeOf(handle), content, mount, data);
      simulation.trace(() -> "CHECKPOINTS write " + file);
      files.add(file);
      for (int at = 0; at < length; ) {
        int end = simulation.chance(0.7) ? length : simulation.random().nextInt(at, length) + 1;
        vfs.writes().writeFully(handle, at, ByteBuffer.wrap(content, at, end - at).slice());
        at = end;
        if (simulation.chance(0.5)) {
          vfs.writes().flush(handle);
          acknowledge(file, end);
        }
      }
      if (action != null) {
        action.run(file);
        acknowledge(file, length);
      }
      vfs.writes().flushOnClose(handle);
      acknowledge(file, length);
      return file;
    } finally {
      vfs.handles().release(handle);
    }
  }

  private void acknowledge(SavedFile file, int length) {
    simulation.trace(() -> "CHECKPOINTS acknowledged " + length + " bytes of " + file);
    file.acknowledged = length;
  }

  /** Checks one of the latest files, which may still be open or not uploaded. */
  void readRecent(SimulatedMount mount) throws IOException {
    int age = simulation.random().nextInt(Math.min(files.size(), RECENT_FILES));
    read(mount, files.get(files.size() - 1 - age));
  }

  /** Checks the length and the content of a file, unless it is removed or truncated meanwhile. */
  void read(SimulatedMount mount, SavedFile file) throws IOException {
    int lengthMin = file.acknowledged;
    DataMount data = scenario.dataMount(mount);
    Optional<StoredFile> before = find(file.inode);
    if (file.isSuperseded || before.isEmpty()) {
      return;
    }
    simulation.trace(() -> "CHECKPOINTS read " + file);
    try {
      if (mount.namespace().leasedAttributes(file.inode) == null) {
        mount.namespace().expire(file.inode); // such attributes may be stale until their timeout
      }
      long length = data.vfs().attributes().get(file.inode).length();
      if (!file.isSuperseded) {
        assertThat(length)
            .as("the length of %s on %s", file, mount.process())
            .isBetween((long) lengthMin, (long) file.content.length);
      }
      byte[] read = readAll(data, file.inode);
      if (!file.isSuperseded && !file.startsWith(read, lengthMin)) {
        throw new AssertionError(
            "%s read %d wrong or too few bytes of %s, which had %d"
                .formatted(mount.process(), read.length, file, lengthMin));
      }
      boolean wasPending = before.get().inode().getPendingCount() > 0;
      simulation.count(wasPending ? "checkpoints.read-pending" : "checkpoints.read");
    } catch (ErrorCodeException e) {
      SplitChecker.requireNoWrongGroup(e);
      checkFailure(file, e);
    }
  }

  static byte[] readAll(DataMount data, InodeId inode) throws IOException {
    long handle = data.vfs().handles().open(inode, OpenMode.READ).handle();
    try {
      return data.read(handle, 0, BYTES_MAX);
    } finally {
      data.vfs().handles().release(handle);
    }
  }

  /** Returns if the model explains the failure of a read. */
  private void checkFailure(SavedFile file, ErrorCodeException failure) throws ErrorCodeException {
    ErrorCode code = failure.errorCode();
    if (file.isSuperseded) {
      return;
    }
    if (code == ErrorCode.ENOENT || code == ErrorCode.ESTALE) {
      assertThat(file.mayBeRemoved).as("%s is gone, so it was removed", file).isTrue();
      return;
    }
    if (code == ErrorCode.EHOSTDOWN) {
      simulation.count("checkpoints.read-lost");
      boolean hasSession = coordinator().get(RowKeys.liveSession(file.session.value())) != null;
      Inode stored = find(file.inode).map(StoredFile::inode).orElse(null);
      if (stored == null) {
        assertThat(file.mayBeRemoved).as("%s is gone, so it was removed", file).isTrue();
        return;
      }
      boolean isHeld = file.writer.isAlive() && hasSession;
      if (file.disk == null || (isHeld && !scenario.journals().hasFailedUnder(stored))) {
        throw new AssertionError(file + " is reported as lost", failure);
      }
      if (scenario.journals().isLost(file.disk, stored)) {
        return;
      }
    }
    throw failure;
  }

  private static boolean isPending(StoredFile stored) {
    return stored.inode().getPendingCount() > 0;
  }

  /** Checks that no late mark or commit has undone a truncation. */
  void checkTruncated() {
    for (SavedFile file : files) {
      if (file.content.length == 0 && !file.isSuperseded) {
        find(file.inode)
            .ifPresent(
                stored -> {
                  assertThat(stored.length()).as("the length of %s", file).isZero();
                  assertThat(stored.inode().getPendingList()).as("the marks of %s", file).isEmpty();
                });
      }
    }
  }

  /** Checks all files, also those in the trash, once the remaining journals are uploaded. */
  void checkStored() throws IOException {
    for (SavedFile file : files) {
      Optional<StoredFile> stored = find(file.inode);
      assertThat(stored.isPresent() || file.mayBeRemoved).as("%s exists", file).isTrue();
      if (stored.isEmpty() || file.isSuperseded) {
        continue;
      }
      if (isPending(stored.get())) {
        assertThat(scenario.journals().isLost(file.disk, stored.get().inode()))
            .as("%s is pending, so its disk is lost", file)
            .isTrue();
      } else if (stored.get().inode().getNlink() > 0 || stored.get().inode().hasTrashed()) {
        byte[] bytes = stored.get().read(scenario.bucket(), 0, file.content.length + 1);
        assertThat(file.startsWith(bytes, file.acknowledged))
            .as("the %d stored bytes of %s are right", bytes.length, file)
            .isTrue();
      }
      if (!file.mayBeRemoved) {
        read(scenario.observer(), file);
      }
    }
  }

  /** Whether a file has its whole content in the bucket, and is linked or in the trash. */
  boolean isSafe(SavedFile file) {
    return findRestorable(file.inode)
        .filter(stored -> !isPending(stored) && stored.length() == file.content.length)
        .filter(stored -> stored.missingObjects(scenario.bucket()).isEmpty())
        .isPresent();
  }

  Optional<StoredFile> findRestorable(InodeId inode) {
    return find(inode).filter(found -> found.inode().getNlink() > 0 || found.inode().hasTrashed());
  }

  Optional<StoredFile> find(InodeId inode) {
    FileSystem fileSystem =
        coordinator().get(RowKeys.fileSystem(scenario.fileSystem().getId()), FileSystem.parser());
    RaftGroupId group = new RaftGroupId(fileSystem.getPartitionGroups(inode.partition()));
    return StoredFile.find(scenario.cluster().rows(group), fileSystem, inode);
  }

  private RowView coordinator() {
    return scenario.cluster().rows(RaftGroupId.COORDINATOR);
  }
}
