package io.curvefs.metaserver.rebuild;

import io.curvefs.proto.Timestamp;
import java.nio.file.Path;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * What a rebuilt cluster contains, and what had to be changed to make its groups agree.
 *
 * @param behindBackups the file systems whose newest automatic backup is ahead of a replica
 * @param droppedFileSystems the number of file systems whose rows were dropped because the
 *     coordinator's replica does not know them
 * @param rejoiningServers the servers that keep their ids, and rejoin with an empty directory
 * @param removedServers the servers that need a new id
 * @param damage the defects that were found in the survivors' files
 * @param salvage null unless a group has lost rows
 */
public record RebuildReport(
    List<GroupSource> groups,
    List<FileSystemRepairs> fileSystems,
    List<String> behindBackups,
    int droppedFileSystems,
    List<Integer> rejoiningServers,
    List<Integer> removedServers,
    List<String> damage,
    @Nullable Salvage salvage) {

  /**
   * What the groups that had no sound replica have lost.
   *
   * @param paths the number of affected paths
   * @param firstLines the beginning of the list
   * @param list the file in which the committed rebuild lists each of those paths with its loss
   */
  public record Salvage(List<Integer> groups, long paths, List<String> firstLines, Path list) {}

  /**
   * The replica from which a group was rebuilt.
   *
   * @param lastChange null if the replica's log no longer has it
   */
  public record GroupSource(int group, int server, @Nullable Timestamp lastChange) {}

  /**
   * The repairs of one file system.
   *
   * @param removedNames the number of directory entries that were removed
   * @param removedPaths the paths of the first of them
   * @param foundInodes the number of files and directories that had no name
   * @param foundDirectory the path of the directory that now has those; empty if there are none
   * @param unuploadedFiles the number of files with pending marks
   */
  public record FileSystemRepairs(
      String name,
      boolean isOnVolumes,
      long removedNames,
      List<String> removedPaths,
      long foundInodes,
      String foundDirectory,
      long unuploadedFiles) {}
}
