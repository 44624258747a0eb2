package io.curvefs.simulation.pagecache;

import io.curvefs.client.meta.Attributes;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/**
 * All versions of a file that is written in cells of a quarter page. Only the first byte of a cell
 * is stored and checked.
 */
final class CellFile {
  static final InodeId ID = new InodeId(7);
  static final int CELL = KernelInode.PAGE / 4;

  /** The value of this host's writes, which its pages have before any version does. */
  static final byte LOCAL = 100;

  /** The cells of each data version. Another host writes the version's number plus one. */
  private final List<byte[]> versions = new ArrayList<>();

  CellFile(int cells) {
    byte[] first = new byte[cells];
    Arrays.fill(first, (byte) 1);
    versions.add(first);
  }

  int version() {
    return versions.size() - 1;
  }

  int cells() {
    return versions.get(version()).length;
  }

  Attributes attributes() {
    return Attributes.of(
        Inode.newBuilder()
            .setId(ID.value())
            .setType(FileType.REGULAR)
            .setDataVersion(version())
            .setLength((long) cells() * CELL)
            .build());
  }

  void truncate(int cells) {
    versions.add(Arrays.copyOf(versions.get(version()), cells));
  }

  void write(int from, int count, byte value) {
    truncate(Math.max(cells(), from + count));
    Arrays.fill(versions.get(version()), from, from + count, value);
  }

  void appendElsewhere(int count) {
    write(cells(), count, (byte) (versions.size() + 1));
  }

  byte[] read(long offset, int count) {
    int first = (int) (offset / CELL);
    int cells = Math.max(0, Math.min(count / CELL, cells() - first));
    byte[] bytes = new byte[cells * CELL];
    for (int i = 0; i < cells; i++) {
      bytes[i * CELL] = versions.get(version())[first + i];
    }
    return bytes;
  }

  int fewestCellsSince(int version) {
    int fewest = cells();
    for (byte[] cells : versions.subList(version, versions.size())) {
      fewest = Math.min(fewest, cells.length);
    }
    return fewest;
  }

  int mostCellsSince(int version) {
    int most = 0;
    for (byte[] cells : versions.subList(version, versions.size())) {
      most = Math.max(most, cells.length);
    }
    return most;
  }

  boolean hasHadSince(int version, int cell, int value) {
    for (byte[] cells : versions.subList(version, versions.size())) {
      if (cell < cells.length && cells[cell] == value) {
        return true;
      }
    }
    return false;
  }

  /** Whether a truncation after this version has removed the cell. */
  boolean isCutSince(int version, int cell) {
    for (int i = version; i < version(); i++) {
      if (cell < versions.get(i).length && cell >= versions.get(i + 1).length) {
        return true;
      }
    }
    return false;
  }
}
