package io.curvefs.csi;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.meta.bulk.BatchClient;
import io.curvefs.client.meta.bulk.DirectoryPager;
import io.curvefs.client.tree.snapshot.SnapshotDirectory;
import io.curvefs.client.tree.snapshot.SnapshotLayout;
import io.curvefs.csi.proto.Csi.Snapshot;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Inode;
import io.curvefs.proto.SnapshotInfo;
import io.grpc.Status;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * The CSI snapshots of a file system. The ID of a snapshot is the static volume handle of its top
 * directory. The driver's own are {@code /.snapshots/.csi/NAME.snapshots/data}, where they outlive
 * their volumes, and neither pods nor {@code --keep} delete them. Invariant: the directory above a
 * complete snapshot names the source volume in {@link CsiSession#SOURCE}.
 */
record CsiSnapshotStore(CsiSession session) {
  private static final String DIRECTORY = ".csi";
  private static final String TOP = "data";

  /** Returns the ID for a name chosen by the orchestrator. */
  static CsiVolumeHandle idOf(String fileSystem, String name) {
    CsiVolumeHandle id =
        idOfEntry(fileSystem, CsiVolumeHandle.directoryName(name) + SnapshotLayout.SUFFIX);
    return id.isTooLong()
        ? idOfEntry(fileSystem, CsiVolumeHandle.hashed("", name) + SnapshotLayout.SUFFIX)
        : id;
  }

  private static CsiVolumeHandle idOfEntry(String fileSystem, String entry) {
    return new CsiVolumeHandle(
        "", fileSystem, List.of(SnapshotLayout.SUFFIX, DIRECTORY, entry, TOP));
  }

  private static String entry(CsiVolumeHandle id) {
    return id.names().get(2);
  }

  /** Whether the ID is of a snapshot that the driver creates and may delete. */
  static boolean isDynamic(CsiVolumeHandle id) {
    return id.names().size() == 4 && id.equals(idOfEntry(id.fileSystem(), entry(id)));
  }

  /**
   * Describes a complete snapshot, including one from {@code curvefs snapshot create}; null if
   * there is none.
   */
  @Nullable Snapshot find(CsiVolumeHandle id) throws IOException {
    Inode top = session.findSnapshot(id.path());
    if (top == null) {
      return null;
    }
    SnapshotInfo info = SnapshotLayout.infoOf(top);
    String source =
        isDynamic(id)
            ? session.attribute(new InodeId(top.getParent()), CsiSession.SOURCE)
            : id.fileSystem()
                + id.parentPath().replaceFirst(Pattern.quote(SnapshotLayout.SUFFIX) + "$", "");
    return Snapshot.newBuilder()
        .setSnapshotId(id.toString())
        .setSourceVolumeId(source)
        .setSizeBytes(info.getBytes())
        .setCreationTime(
            Snapshot.Time.newBuilder()
                .setSeconds(info.getTime().getSeconds())
                .setNanos(info.getTime().getNanos()))
        .setReadyToUse(true)
        .build();
  }

  /** Takes a snapshot unless it exists, and returns when it is complete. */
  Snapshot create(CsiVolumeHandle id, CsiVolumeHandle volume, CsiCopyRunner copies)
      throws IOException {
    if (find(id) == null) {
      InodeId tree = session.require(volume);
      copies.run(id, session, jobs -> build(id, volume, tree, jobs));
    }
    Snapshot snapshot = find(id);
    if (snapshot == null) {
      throw new CsiException(Status.Code.ABORTED, id + " was just deleted: try again");
    }
    if (!snapshot.getSourceVolumeId().equals(volume.toString())) {
      throw new CsiException(
          Status.Code.ALREADY_EXISTS,
          id + " is a snapshot of " + snapshot.getSourceVolumeId() + ": choose another name");
    }
    // The job spares the partial tree of a killed controller whose session has not expired yet.
    for (String name : names(id.parentPath(), "")) {
      if (name.startsWith(SnapshotLayout.STAGING_PREFIX)) {
        session.remove(id.parentPath() + "/" + name);
      }
    }
    return snapshot;
  }

  private void build(
      CsiVolumeHandle id, CsiVolumeHandle volume, InodeId tree, CsiCopyRunner.CopyJobs jobs)
      throws IOException {
    InodeId ofRoot =
        SnapshotDirectory.findOrCreate(
                session.namespace(),
                session.meta(),
                null,
                JobCaller.ROOT,
                InodeId.ROOT,
                ByteString.EMPTY)
            .id();
    InodeId all = session.ensurePrivateDirectory(ofRoot, DIRECTORY);
    InodeId directory = session.ensurePrivateDirectory(all, entry(id));
    try {
      session.setAttribute(directory, CsiSession.SOURCE, volume.toString());
      jobs.snapshot(tree, directory, TOP);
    } catch (IOException e) {
      session.removeIfEmpty(all, entry(id));
      throw e;
    }
  }

  /** Deletes a dynamic snapshot, or what is left of it. */
  void delete(CsiVolumeHandle id) throws IOException {
    session.remove(id.parentPath());
  }

  /**
   * Returns dynamic snapshots in the order of their names.
   *
   * @param after a dynamic ID; null to start with the first
   */
  List<Snapshot> list(@Nullable CsiVolumeHandle after, Predicate<Snapshot> filter, long max)
      throws IOException {
    String fileSystem = session.meta().fileSystem().getName();
    List<Snapshot> found = new ArrayList<>();
    for (String entry :
        names("/" + SnapshotLayout.SUFFIX + "/" + DIRECTORY, after == null ? "" : entry(after))) {
      Snapshot snapshot = found.size() < max ? find(idOfEntry(fileSystem, entry)) : null;
      if (snapshot != null && filter.test(snapshot)) {
        found.add(snapshot);
      }
    }
    return found;
  }

  private List<String> names(String path, String start) throws IOException {
    InodeId directory = session.find(path);
    if (directory == null) {
      return List.of();
    }
    List<String> names = new ArrayList<>();
    DirectoryPager pager =
        new DirectoryPager(
            ByteString.copyFromUtf8(start),
            after -> session.namespace().batches().names(directory, after, BatchClient.ENTRIES));
    while (pager.hasNext()) {
      pager.next().getEntriesList().forEach(entry -> names.add(entry.getName().toStringUtf8()));
    }
    return names;
  }
}
