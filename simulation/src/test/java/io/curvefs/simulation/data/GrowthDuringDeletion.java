package io.curvefs.simulation.data;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.InodeId;
import io.curvefs.proto.FileSystem;
import io.curvefs.simulation.Scenario;
import io.curvefs.simulation.SimulatedMount;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/**
 * Stalls the store's DELETEs, so that the collector's runs last while the cluster gains Raft groups
 * and files are cloned into them. Random faults are too short for that, because new groups are
 * formed minutes after a server joins.
 */
record GrowthDuringDeletion(Scenario scenario, FileOperations files, DataDirectories directories) {
  private static final int SERVERS_FOR_NEW_GROUPS = 4;

  void run() throws Exception {
    SimulatedMount mount = scenario.observer();
    if (scenario.cluster().servers().size() >= SERVERS_FOR_NEW_GROUPS) {
      return;
    }
    int oldPartitions = mount.meta().latestFileSystem().getPartitionGroupsCount();
    List<FileModel> sources = writeInEachDirectory();
    List<FileModel> garbage = writeInEachDirectory();
    CompletableFuture<Void> stall = new CompletableFuture<>();
    scenario.bucket().stallDeletesUntil(stall);
    for (FileModel file : garbage) {
      files.remove(file);
    }
    while (scenario.cluster().servers().size() < SERVERS_FOR_NEW_GROUPS) {
      scenario.cluster().addServer().start();
    }
    scenario.await(
        "the file system opens new partitions",
        () -> {
          mount.meta().refreshFileSystem();
          FileSystem latest = mount.meta().fileSystem();
          return latest.getPartitionGroupsCount() > oldPartitions
              && (latest.getOpenPartitions() == 0 || latest.getOpenPartitions() > oldPartitions);
        });
    scenario.await(
        "a new directory is in a new group",
        () -> directories.add(mount).partition() >= oldPartitions);
    InodeId target = directories.all().get(directories.all().size() - 1);
    for (FileModel source : sources) {
      assertThat(files.cloneTo(source, target, directories.newName())).isPresent();
      files.remove(source);
    }
    mount.process().pause(Duration.ofSeconds(scenario.fileSystem().getTrashSeconds() + 10L));
    stall.complete(null);
    mount.process().pause(Duration.ofSeconds(10));
    scenario.simulation().count("data.growth-during-deletion");
  }

  private List<FileModel> writeInEachDirectory() throws IOException {
    List<FileModel> written = new ArrayList<>();
    for (InodeId directory : directories.all()) {
      FileModel file = files.create(directory, directories.newName());
      files.change(file, handle -> files.write(file, handle, 0, FileContent.HEAD.length()));
      written.add(file);
    }
    return written;
  }
}
