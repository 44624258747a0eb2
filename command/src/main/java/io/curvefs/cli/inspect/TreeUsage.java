package io.curvefs.cli.inspect;

import com.google.protobuf.ByteString;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.ImportRecord;
import io.curvefs.proto.Inode;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;

/** The recursive usage of a directory, and of its subdirectories down to a given depth. */
public final class TreeUsage {
  private final String name;
  private final int levelsBelow;
  private final List<TreeUsage> subdirectories = new ArrayList<>();
  private long bytes;
  private long allocatedBytes;
  private long importedBytes;
  private long files;
  private long directories;

  private TreeUsage(String name, int levelsBelow) {
    this.name = name;
    this.levelsBelow = levelsBelow;
  }

  /**
   * Computes the usage of a tree.
   *
   * @param top a directory or a single file
   * @param depth the levels of subdirectories that get their own totals
   */
  public static TreeUsage of(
      UncachedMetadataReader reads, Inode top, int depth, TaskProgressListener progress)
      throws IOException {
    TreeUsage sums = new TreeUsage("", depth);
    if (top.getType() == FileType.DIRECTORY) {
      new ParallelTreeLister<>(reads, new UsageVisitor(reads), progress)
          .walk(new InodeId(top.getId()), sums);
    } else {
      sums.add(reads, List.of(top));
    }
    sums.addUp();
    return sums;
  }

  private record UsageVisitor(UncachedMetadataReader reads)
      implements ParallelTreeLister.TreeVisitor<TreeUsage> {
    @Override
    public TreeUsage directory(TreeUsage parent, ByteString name) {
      parent.directories++;
      if (parent.levelsBelow == 0) {
        return parent;
      }
      TreeUsage own = new TreeUsage(FileNameCodec.of(name), parent.levelsBelow - 1);
      parent.subdirectories.add(own);
      return own;
    }

    @Override
    public void files(TreeUsage parent, List<Inode> files) throws IOException {
      parent.add(reads, files);
    }
  }

  private void add(UncachedMetadataReader reads, List<Inode> some) throws IOException {
    some.forEach(this::add);
    if (reads.fileSystem().getSourcesCount() > 0) {
      addImported(reads, some);
    }
  }

  /**
   * Reads the chunks of all files but unchanged imports, because any file can be a clone of one.
   */
  private void addImported(UncachedMetadataReader reads, List<Inode> some) throws IOException {
    List<Inode> others = new ArrayList<>();
    for (Inode file : some) {
      ImportRecord record = file.getExtras().getImported();
      if (file.getExtras().hasImported() && !record.getModified() && !record.getMaterialized()) {
        importedBytes += file.getLength();
      } else if (file.getType() == FileType.REGULAR && file.getAllocated() > 0) {
        others.add(file);
      }
    }
    reads.chunks(
        others,
        (file, chunk) ->
            SourceObjectRange.of(chunk.getIndex(), chunk.getChunk())
                .forEach(range -> importedBytes += range.length()));
  }

  private void add(Inode file) {
    files++;
    if (file.getType() == FileType.REGULAR) {
      bytes = saturatedAdd(bytes, file.getLength());
      allocatedBytes += file.getAllocated();
    }
  }

  /**
   * Adds with saturation, because the lengths of a few hundred sparse files can overflow a long.
   */
  private static long saturatedAdd(long one, long other) {
    return one + other < 0 ? Long.MAX_VALUE : one + other;
  }

  private void addUp() {
    for (TreeUsage below : subdirectories) {
      below.addUp();
      bytes = saturatedAdd(bytes, below.bytes);
      allocatedBytes += below.allocatedBytes;
      importedBytes += below.importedBytes;
      files += below.files;
      directories += below.directories;
    }
    subdirectories.sort(
        Comparator.comparingLong(TreeUsage::bytes).reversed().thenComparing(TreeUsage::name));
  }

  /** Returns the name as {@link FileNameCodec}; empty for the top directory. */
  public String name() {
    return name;
  }

  /** Returns the total length of the regular files. */
  public long bytes() {
    return bytes;
  }

  /** Returns the total length of the regular files, excluding holes. */
  public long allocatedBytes() {
    return allocatedBytes;
  }

  /** Returns the bytes of the regular files that are stored only in import sources. */
  public long importedBytes() {
    return importedBytes;
  }

  /** Returns the number of non-directory inodes. */
  public long files() {
    return files;
  }

  /** Returns the number of directories, excluding this one. */
  public long directories() {
    return directories;
  }

  /** Returns the subdirectories, largest first. */
  public List<TreeUsage> subdirectories() {
    return Collections.unmodifiableList(subdirectories);
  }
}
