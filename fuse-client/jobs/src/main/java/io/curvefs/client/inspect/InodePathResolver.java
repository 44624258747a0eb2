package io.curvefs.client.inspect;

import com.google.protobuf.ByteString;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.FindNames;
import io.curvefs.proto.FoundName;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Trashed;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.Deque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;

/**
 * Finds the paths of inodes. A file does not record its names, so all directory entries of the file
 * system are scanned, once for many files. A directory records its parent, so only that is scanned.
 * Not thread-safe.
 */
public final class InodePathResolver {
  private static final int INODES_PER_SCAN = 10_000;

  /** The placeholder for a directory that was deleted, or moved during the search. */
  private static final String UNKNOWN = "?";

  private final UncachedInodeReader reads;
  private final TaskProgressListener progress;

  /** The entries of the directories resolved so far, and of all their ancestors. */
  private final Map<Long, FoundName> directories = new HashMap<>();

  public InodePathResolver(UncachedInodeReader reads, TaskProgressListener progress) {
    this.reads = reads;
    this.progress = progress;
  }

  /**
   * Returns the sorted paths of each inode, as {@link FileNameCodec}. An inode in the trash has its
   * former path; other unlinked inodes have none.
   */
  public Map<Long, List<String>> of(Collection<Inode> inodes) throws IOException {
    List<FoundName> names = names(inodes);
    findDirectories(names);
    Map<Long, List<String>> paths = new HashMap<>();
    for (Inode inode : inodes) {
      paths.put(
          inode.getId(),
          new ArrayList<>(inode.getId() == InodeId.ROOT.value() ? List.of("/") : List.of()));
    }
    names.forEach(name -> Objects.requireNonNull(paths.get(name.getInode())).add(path(name)));
    paths.values().forEach(Collections::sort);
    return paths;
  }

  /** Returns the path of one entry of a directory. */
  public String of(InodeId directory, ByteString name) throws IOException {
    FoundName known = FoundName.newBuilder().setParent(directory.value()).setName(name).build();
    findDirectories(List.of(known));
    return path(known);
  }

  private void findDirectories(List<FoundName> below) throws IOException {
    Set<Long> requested = new HashSet<>(directories.keySet());
    requested.add(InodeId.ROOT.value());
    List<FoundName> level = below;
    while (!level.isEmpty()) {
      level =
          names(
              reads.inodes(
                  level.stream().map(FoundName::getParent).filter(requested::add).toList()));
      level.forEach(name -> directories.put(name.getInode(), name));
    }
  }

  private List<FoundName> names(Collection<Inode> inodes) throws IOException {
    List<FoundName> names = new ArrayList<>();
    Map<Long, List<Long>> byDirectory = new TreeMap<>(); // key 0: the directory is unknown
    for (Inode inode : inodes) {
      if (inode.hasTrashed()) {
        Trashed last = inode.getTrashed();
        names.add(
            FoundName.newBuilder()
                .setInode(inode.getId())
                .setParent(last.getParent())
                .setName(last.getName())
                .build());
      } else if (inode.getNlink() > 0 && inode.getId() != InodeId.ROOT.value()) {
        long directory = inode.getType() == FileType.DIRECTORY ? inode.getParent() : 0;
        byDirectory.computeIfAbsent(directory, each -> new ArrayList<>()).add(inode.getId());
      }
    }
    for (Map.Entry<Long, List<Long>> each : byDirectory.entrySet()) {
      List<Long> all = each.getValue();
      for (int at = 0; at < all.size(); at += INODES_PER_SCAN) {
        find(each.getKey(), all.subList(at, Math.min(all.size(), at + INODES_PER_SCAN)), names);
      }
    }
    return names;
  }

  private void find(long directory, List<Long> inodes, List<FoundName> into) throws IOException {
    FindNames find = FindNames.newBuilder().setDirectory(directory).addAllInodes(inodes).build();
    long total = directory == 0 ? reads.count() : 0;
    long[] seen = {0};
    reads.scan(
        directory == 0 ? reads.groups() : List.of(reads.groupOf(new InodeId(directory))),
        after -> ReadRequest.newBuilder().setFindNames(find.toBuilder().setAfter(after)),
        page -> {
          into.addAll(page.getFoundNamesList());
          seen[0] += page.getRowsScanned();
          if (directory == 0) {
            progress.show("searching names", seen[0], total);
          }
        });
  }

  private String path(FoundName name) {
    Deque<String> names = new ArrayDeque<>();
    Set<Long> passed = new HashSet<>(); // entries read at different times may form a cycle
    for (FoundName at = name;
        at != null && passed.add(at.getParent());
        at = directories.get(at.getParent())) {
      names.push(FileNameCodec.of(at.getName()));
      if (at.getParent() == InodeId.ROOT.value()) {
        return "/" + String.join("/", names);
      }
    }
    return UNKNOWN + "/" + String.join("/", names);
  }
}
