package io.curvefs.client.meta.namespace;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.bulk.DirectoryPager;
import io.curvefs.client.meta.bulk.TreeReader;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.FileType;
import java.util.ArrayList;
import java.util.List;

/**
 * Distinguishes a snapshot directory from a user's directory with the same kind of name. A snapshot
 * directory is outside all snapshots, has a name that ends in {@link #SUFFIX}, and either has the
 * {@link #MARKER} or contains entries of snapshot jobs and otherwise only symbolic links. The
 * second case covers release 0.4, which sets no marker.
 *
 * <p>Hiding a snapshot directory leaves its parent's link count unchanged, because find(1) skips
 * subdirectories only if that is too low.
 */
public final class SnapshotDirectoryRule {
  public static final String SUFFIX = ".snapshots";

  /** An extended attribute. It is never listed or copied, so that no copy becomes hidden. */
  public static final ByteString MARKER = ByteString.copyFromUtf8("trusted.curvefs.snapshots");

  private static final ByteString SUFFIX_BYTES = ByteString.copyFromUtf8(SUFFIX);

  /** The unmarked directories that restores, rollbacks and the CSI driver of 0.4 create. */
  private static final String JOB_DIRECTORY =
      "\\.curvefs-restore-[0-9a-f]{16}|before-restore-[0-9TZ.]+\\.replaced|\\.csi";

  private static final int PAGE = 256;

  /** What a directory with a matching name is. */
  public enum Kind {
    MARKED,
    UNMARKED,
    /** A user's directory until the first snapshot is created in it. */
    EMPTY,
    /** A user's directory, which may also contain snapshots. */
    ORDINARY;

    public boolean isSnapshotDirectory() {
      return this == MARKED || this == UNMARKED;
    }
  }

  private SnapshotDirectoryRule() {}

  public static boolean matchesName(ByteString name) {
    return name.endsWith(SUFFIX_BYTES);
  }

  /** Whether an entry is a snapshot directory. Sends no request unless its name matches. */
  public static boolean matches(TreeReader reader, ByteString name, Attributes entry)
      throws ErrorCodeException {
    return matchesName(name) && classify(reader, entry).isSnapshotDirectory();
  }

  /** Examines an inode whose name matches. One that has been removed counts as empty. */
  public static Kind classify(TreeReader reader, Attributes directory) throws ErrorCodeException {
    if (!directory.isDirectory() || directory.isInSnapshot()) {
      return Kind.ORDINARY;
    }
    try {
      return reader.xattrNames(directory.id()).contains(MARKER)
          ? Kind.MARKED
          : classifyEntries(reader, directory.id());
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ENOENT && e.errorCode() != ErrorCode.ESTALE) {
        throw e;
      }
      return Kind.EMPTY;
    }
  }

  private static Kind classifyEntries(TreeReader reader, InodeId directory)
      throws ErrorCodeException {
    boolean hasLinks = false;
    boolean hasDirectories = false;
    DirectoryPager pager = reader.namePages(directory, PAGE);
    while (pager.hasNext()) {
      List<InodeId> tops = new ArrayList<>();
      for (DirectoryEntry entry : pager.next().getEntriesList()) {
        if (entry.getDentry().getType() == FileType.SYMLINK) {
          hasLinks = true;
        } else if (entry.getDentry().getType() != FileType.DIRECTORY) {
          return Kind.ORDINARY;
        } else {
          hasDirectories = true;
          if (!entry.getName().toStringUtf8().matches(JOB_DIRECTORY)) {
            tops.add(new InodeId(entry.getDentry().getChild()));
          }
        }
      }
      if (!reader.contents(tops, false).stream()
          .allMatch(top -> top.getInode().getExtras().hasSnapshot())) {
        return Kind.ORDINARY;
      }
    }
    if (hasDirectories) {
      return Kind.UNMARKED;
    }
    return hasLinks ? Kind.ORDINARY : Kind.EMPTY;
  }
}
