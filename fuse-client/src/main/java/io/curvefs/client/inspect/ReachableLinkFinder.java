package io.curvefs.client.inspect;

import com.google.protobuf.ByteString;
import io.curvefs.client.job.JobCaller;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FoundName;
import io.curvefs.proto.Inode;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/**
 * Finds the hard links that a caller could find. The caller must be able to search each directory
 * from the top to the link, and to list it unless the next name is on the path that the caller came
 * by. Not thread-safe.
 */
public final class ReachableLinkFinder {
  private static final ByteString SLASH = ByteString.copyFromUtf8("/");

  private final UncachedInodeReader reads;
  private final JobCaller caller;
  private final InodePathResolver resolver;
  private final Map<Long, Inode> directories = new HashMap<>();
  private final Map<Long, List<FoundName>> directoryNames = new HashMap<>();

  public ReachableLinkFinder(
      UncachedInodeReader reads, JobCaller caller, TaskProgressListener progress) {
    this.reads = reads;
    this.caller = caller;
    this.resolver = new InodePathResolver(reads, progress);
  }

  /**
   * Returns the paths of a file, relative to a directory.
   *
   * @param top a directory that the caller can reach
   * @param parent the directory in which the caller found the file
   */
  public List<ByteString> find(Inode file, InodeId top, InodeId parent) throws IOException {
    Set<Long> known = new HashSet<>();
    for (long at = parent.value(); known.add(at); ) {
      at = directory(at).map(Inode::getParent).orElse(at);
    }
    List<ByteString> paths = new ArrayList<>();
    for (FoundName link : resolver.names(List.of(file))) {
      path(link, top, known).ifPresent(paths::add);
    }
    return paths;
  }

  private Optional<ByteString> path(FoundName link, InodeId top, Set<Long> known)
      throws IOException {
    ByteString path = link.getName();
    Set<Long> passed = new HashSet<>(); // entries read at different times may form a cycle
    for (FoundName at = link; passed.add(at.getParent()); ) {
      Inode directory = directory(at.getParent()).orElse(null);
      int access = JobCaller.SEARCH | (known.contains(at.getInode()) ? 0 : JobCaller.READ);
      if (directory == null || directory.hasTrashed() || !caller.may(directory, access)) {
        break;
      }
      if (directory.getId() == top.value()) {
        return Optional.of(path);
      }
      List<FoundName> names = namesOf(directory);
      if (names.isEmpty()) {
        break;
      }
      at = names.get(0);
      path = at.getName().concat(SLASH).concat(path);
    }
    return Optional.empty();
  }

  private Optional<Inode> directory(long id) throws IOException {
    if (!directories.containsKey(id)) {
      reads.inodes(List.of(id)).forEach(found -> directories.put(id, found));
    }
    return Optional.ofNullable(directories.get(id));
  }

  private List<FoundName> namesOf(Inode directory) throws IOException {
    List<FoundName> names = directoryNames.get(directory.getId());
    if (names == null) {
      names = resolver.names(List.of(directory));
      directoryNames.put(directory.getId(), names);
    }
    return names;
  }
}
