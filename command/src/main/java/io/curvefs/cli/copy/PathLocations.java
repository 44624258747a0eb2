package io.curvefs.cli.copy;

import com.google.protobuf.ByteString;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.vfs.ControlXattrs;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/** Compares real paths that may lead through different mounts of one CurveFS file system. */
final class PathLocations {
  private PathLocations() {}

  /** Whether a path names an entry itself, or something below it. */
  static boolean isWithin(Path path, Path entry) throws IOException {
    if (path.startsWith(entry)) {
      return true;
    }
    Path inner = location(path);
    Path outer = inner == null ? null : location(entry);
    return inner != null && outer != null && inner.startsWith(outer);
  }

  /**
   * Returns an entry's file system followed by its path there; null outside CurveFS. Only a
   * directory reports that, and only to those who may read it.
   */
  private static @Nullable Path location(Path path) throws IOException {
    for (Path at = path; at != null; at = at.getParent()) {
      if (Files.isDirectory(at) && Files.isReadable(at)) {
        ByteString value = new LocalXattrs(at).get(ByteString.copyFromUtf8(ControlXattrs.LOCATION));
        return value == null
            ? null
            : FileNameCodec.path("/" + FileNameCodec.of(value)).resolve(at.relativize(path));
      }
    }
    return null;
  }
}
