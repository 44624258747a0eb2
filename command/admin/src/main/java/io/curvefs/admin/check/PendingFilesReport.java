package io.curvefs.admin.check;

import io.curvefs.admin.inspect.InodeWithPaths;
import io.curvefs.admin.inspect.UncachedMetadataReader;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.client.inspect.TaskProgressListener;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ListPending;
import io.curvefs.proto.PendingWrite;
import io.curvefs.proto.ReadRequest;
import io.curvefs.slice.PendingWrites;
import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/**
 * The files whose data is still in write-back journals. A lost one makes a file system
 * inconsistent, unless it has been removed.
 *
 * @param lost the files whose journal is not mounted, sorted by path
 * @param omitted the lost files after the first {@link ObjectIntegrityCheck#DAMAGES_MAX}
 * @param mounts the mount that wrote each of them, by inode
 */
record PendingFilesReport(
    long uploading, List<InodeWithPaths> lost, long omitted, Map<Long, String> mounts) {
  static PendingFilesReport of(UncachedMetadataReader reads, TaskProgressListener progress)
      throws IOException {
    if (reads.fileSystem().getWriteBack() == FileSystem.WriteBack.UNUSED) {
      return new PendingFilesReport(0, List.of(), 0, Map.of());
    }
    Map<Long, String> mounts = new HashMap<>();
    long[] uploading = {0};
    long[] omitted = {0};
    reads.scan(
        reads.groups(),
        after -> ReadRequest.newBuilder().setListPending(ListPending.newBuilder().setAfter(after)),
        page -> {
          for (Inode file : page.getInodesList()) {
            if (file.getNlink() == 0) {
              continue;
            }
            String mount = null;
            for (PendingWrite mark : file.getPendingList()) {
              if (page.getLostWritersList().contains(mark.getWriter())) {
                mount = PendingWrites.location(mark);
              }
            }
            if (mount == null) {
              uploading[0]++;
            } else if (mounts.size() < ObjectIntegrityCheck.DAMAGES_MAX) {
              mounts.put(file.getId(), mount);
            } else {
              omitted[0]++;
            }
          }
        });
    return new PendingFilesReport(
        uploading[0], InodeWithPaths.all(reads, mounts.keySet(), progress), omitted[0], mounts);
  }

  private String mountOf(InodeWithPaths file) {
    return Objects.requireNonNull(mounts.get(file.id()));
  }

  JsonObject toJson() {
    return new JsonObject()
        .with("uploading_files", uploading)
        .with(
            "lost_files",
            lost.stream().map(file -> file.toJson().with("mount", mountOf(file))).toList())
        .with("lost_files_omitted", omitted);
  }

  void printFindings() {
    lost.forEach(
        file ->
            System.out.printf(
                "%s: was not uploaded from %s%n", file, TerminalEscaper.escape(mountOf(file))));
    if (omitted > 0) {
      System.out.printf("and %d more%n", omitted);
    }
    if (uploading > 0) {
      System.out.printf("files that write-back mounts are still uploading: %d%n", uploading);
    }
  }

  void printFix(String fileSystem) {
    if (!lost.isEmpty()) {
      System.out.printf(
          "'%s' is NOT consistent: files whose write-back journal is not mounted: %d. Mount it"
              + " again, or use 'curvefs writeback resume' or 'curvefs writeback discard'%n",
          fileSystem, lost.size() + omitted);
    }
  }
}
