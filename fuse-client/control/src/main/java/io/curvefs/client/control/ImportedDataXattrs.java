package io.curvefs.client.control;

import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.vfs.ControlXattrs;
import io.curvefs.runtime.libc.LibC;
import java.nio.file.Path;
import java.util.function.Predicate;

/** The control attributes for imported data. */
public final class ImportedDataXattrs {
  private static final byte[] HAS = FileNameCodec.bytes(ControlXattrs.HAS_IMPORTED + "\0");
  private static final byte[] NO_SOURCES = FileNameCodec.bytes(ControlXattrs.NO_SOURCES + "\0");
  private static final byte[] SHARE = FileNameCodec.bytes(ControlXattrs.SHARE_IMPORTED + "\0");
  private static final byte[] NO_VALUE = new byte[0];

  private ImportedDataXattrs() {}

  /** Whether the mount reports that a file reads any of its bytes from an import source. */
  public static boolean hasImportedData(Path file) {
    return LibC.INSTANCE.lgetxattr(FileNameCodec.cString(file), HAS, NO_VALUE, 0) >= 0;
  }

  /**
   * Returns {@link #hasImportedData} for the files below a directory. It costs no request for each
   * file if the file system has no import sources.
   */
  public static Predicate<Path> importedFilesIn(Path directory) {
    return LibC.INSTANCE.lgetxattr(FileNameCodec.cString(directory), NO_SOURCES, NO_VALUE, 0) >= 0
        ? file -> false
        : ImportedDataXattrs::hasImportedData;
  }

  /** Lets copy_file_range(2) share imported data with an open file. */
  public static void allowSharing(Path copy) {
    LibC.INSTANCE.lsetxattr(FileNameCodec.cString(copy), SHARE, NO_VALUE, 0, 0);
  }
}
