package io.curvefs.metaserver.backup;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.proto.BackupRead;
import io.curvefs.proto.BackupRow;
import io.curvefs.proto.FileSystem;
import io.curvefs.slice.ImportSources;
import java.util.List;

/**
 * Keeps releases before 0.5 from dumping a moved import source. They compute a source's id from its
 * location, so that the extents of their dump would refer to no source.
 */
final class MovedSourceGuard {
  private static final ByteString FILE_SYSTEMS = ByteString.copyFrom(RowKeys.fileSystems());

  private MovedSourceGuard() {}

  /** Throws if the rows have a moved source and the request may be from an older dump command. */
  static void check(BackupRead read, List<BackupRow> rows) throws ErrorCodeException {
    // The backup of 0.4 asks for the empty prefix and copies the rows unchanged. Before 0.4, backup
    // and dump send the same request, without prefixes.
    if (read.getKnowsMovedSources() || read.getPrefixesList().contains(ByteString.EMPTY)) {
      return;
    }
    for (BackupRow row : rows) {
      if (row.getKey().startsWith(FILE_SYSTEMS)) {
        FileSystem fileSystem = RowView.parse(row.getValue().toByteArray(), FileSystem.parser());
        if (fileSystem.getSourcesList().stream().anyMatch(ImportSources::needsStoredId)) {
          throw new ErrorCodeException(
              ErrorCode.WRONG_STATE,
              ("an import source of '%s' has moved, which this version of curvefs cannot record:"
                      + " run the command with curvefs 0.5 or later")
                  .formatted(fileSystem.getName()));
        }
      }
    }
  }
}
