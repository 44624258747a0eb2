package io.curvefs.simulation.checkpoints;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.trash.TrashClient;
import io.curvefs.client.vfs.OpenMode;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeExtras;
import io.curvefs.proto.SetAttributes;
import io.curvefs.runtime.simulation.Simulation;
import io.curvefs.simulation.DataMount;
import io.curvefs.simulation.Scenario;
import io.curvefs.simulation.SimulatedMount;
import io.curvefs.simulation.StoredFile;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/**
 * A job that overwrites its only checkpoint, from any host, while an admin empties the trash. Some
 * complete save must always be in the bucket, as the file or as its kept content. The job ends with
 * the first save that fails, which would leave a partial file on a local disk too.
 */
final class InPlaceJob {
  private static final ByteString NAME = SavedFiles.bytes("last");

  private final Scenario scenario;
  private final Simulation simulation;
  private final SavedFiles files;
  private final InodeId directory;
  private final InodeId inode;
  private final List<byte[]> saves = new ArrayList<>();
  private boolean isSaving;

  /** The job has closed a file after an error, and so given up its former content. */
  private boolean hasFailed;

  InPlaceJob(Scenario scenario, SavedFiles files, InodeId home) throws IOException {
    this.scenario = scenario;
    this.simulation = scenario.simulation();
    this.files = files;
    Vfs vfs = scenario.dataMount(scenario.observer()).vfs();
    directory =
        vfs.entries()
            .make(DataMount.CALLER, home, SavedFiles.bytes("IN_PLACE"), FileType.DIRECTORY, 0777, 0)
            .id();
    vfs.attributes()
        .set(
            SetAttributes.newBuilder()
                .setInode(directory.value())
                .setWriteback(InodeExtras.newBuilder().setWriteback(true)));
    inode = vfs.entries().make(DataMount.CALLER, directory, NAME, FileType.REGULAR, 0644, 0).id();
    save(vfs);
  }

  void step(SimulatedMount mount) throws IOException {
    Vfs vfs = scenario.dataMount(mount).vfs();
    if (simulation.chance(0.3)) {
      TrashClient trash = new TrashClient(mount.meta());
      List<Inode> kept = trash.named(directory, NAME);
      if (!kept.isEmpty() && !trash.emptyUnlessHeld(kept).isEmpty()) {
        simulation.count("checkpoints.held");
      }
    } else if (!isSaving && vfs.attributes().mayKeepContent(truncation())) {
      save(vfs);
      simulation.count("checkpoints.overwritten");
    }
  }

  private SetAttributes.Builder truncation() {
    return SetAttributes.newBuilder().setInode(inode.value()).setLength(0);
  }

  private void save(Vfs vfs) throws IOException {
    isSaving = true;
    int length =
        simulation.random().nextInt(16, simulation.chance(0.3) ? 200 : SavedFiles.BYTES_MAX);
    byte[] content = DataMount.content(simulation.random().nextLong(), length);
    simulation.trace(() -> "CHECKPOINTS overwrite inode " + inode + " with " + length + " bytes");
    saves.add(content);
    long handle =
        vfs.handles().open(vfs.paths().lookup(directory, NAME).id(), OpenMode.WRITE).handle();
    try {
      vfs.attributes().set(truncation());
      vfs.writes().writeFully(handle, 0, ByteBuffer.wrap(content));
      vfs.writes().flushOnClose(handle);
    } catch (IOException e) {
      hasFailed = true;
      throw e;
    } finally {
      vfs.handles().release(handle);
    }
    isSaving = false;
  }

  void checkResumable() {
    if (hasFailed) {
      return;
    }
    StoredFile file = files.find(inode).orElseThrow();
    long kept = file.inode().getExtras().getRewrite().getKept();
    assertThat(
            isComplete(file)
                || (kept != 0
                    && files
                        .findRestorable(new InodeId(kept))
                        .filter(this::isComplete)
                        .isPresent()))
        .as("inode %s or its former content %d is a complete save", inode, kept)
        .isTrue();
  }

  private boolean isComplete(StoredFile file) {
    byte[] stored = file.read(scenario.bucket(), 0, SavedFiles.BYTES_MAX);
    return file.inode().getPendingCount() == 0
        && saves.stream().anyMatch(save -> Arrays.equals(save, stored));
  }

  /** The content that an interrupted save has kept would stay for a day. */
  void cleanUp() throws IOException {
    TrashClient trash = new TrashClient(scenario.observer().meta());
    List<Inode> kept =
        trash.named(directory, NAME).stream()
            .filter(item -> item.getTrashed().getRewriting())
            .toList();
    if (!kept.isEmpty()) {
      trash.empty(kept);
    }
  }
}
