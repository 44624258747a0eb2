package io.curvefs.cli.export;

import io.curvefs.client.control.TreeJobHandle;
import io.curvefs.client.control.VisibleSources;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.S3Prefix;
import io.curvefs.objectstore.s3.S3TargetBucket;
import io.curvefs.proto.ImportSource;
import io.curvefs.slice.ImportSources;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;

/** Keeps an export away from the objects that file systems depend on. Thread-safe. */
final class ExportTargetGuard {
  private final S3TargetBucket bucket;

  /** Whether there is a marker object, by UUID. */
  private final Map<String, Boolean> marked = new ConcurrentHashMap<>();

  ExportTargetGuard(S3TargetBucket bucket) {
    this.bucket = bucket;
  }

  /**
   * Whether a path has only ordinary names. Some stores and proxies resolve the others, so that the
   * key would stand for an object elsewhere.
   *
   * @param path empty, or relative with an optional final slash
   */
  static boolean isPlainPath(String path) {
    return path.isEmpty()
        || Stream.of(withSlashes(withoutFinalSlash(path)).split("/", -1))
            .noneMatch(
                name ->
                    name.isEmpty() || name.equals(".") || name.equals("..") || name.contains("\0"));
  }

  /** Returns a key as stores such as SeaweedFS read it, which take backslashes for slashes. */
  static String withSlashes(String key) {
    return key.replace('\\', '/');
  }

  static String withoutFinalSlash(String path) {
    return path.endsWith("/") ? path.substring(0, path.length() - 1) : path;
  }

  static boolean isUtf8(String name) {
    return StandardCharsets.UTF_8.newEncoder().canEncode(name);
  }

  /**
   * Rejects a target that contains an import source or is inside one. A service can have many
   * names, so another endpoint alone does not prove that the bucket is another one.
   *
   * @param sources the candidates, at any endpoint
   * @param isOtherService whether the user vouches that differing endpoints are different services
   */
  static void requireNoSource(
      S3Prefix target, String endpoint, List<ImportSource> sources, boolean isOtherService)
      throws IOException {
    for (ImportSource source : sources) {
      String prefix = source.getPrefix();
      boolean overlaps = prefix.startsWith(target.prefix()) || target.prefix().startsWith(prefix);
      if (!overlaps || !source.getStore().getBucket().equals(target.bucket())) {
        continue;
      }
      String theirs = ImportSources.normalizeEndpoint(source.getStore().getEndpoint());
      boolean isClosed = theirs.equals(VisibleSources.HIDDEN);
      String overlap =
          isClosed
              ? overlapWithClosed(target)
              : "%s overlaps %s, from which files were imported"
                  .formatted(target, ImportSources.url(source));
      if (theirs.equals(ImportSources.normalizeEndpoint(endpoint))) {
        throw new IOException(overlap + ": export to another prefix");
      }
      if (!isOtherService) {
        throw new IOException(
            "%s at %s: export to another prefix, or pass --other-service if the target is a different S3 service"
                .formatted(
                    overlap, isClosed ? "another endpoint" : theirs.isEmpty() ? "AWS" : theirs));
      }
    }
  }

  /** Rejects a target in a source at its own endpoint whose location the mount does not show. */
  static void requireNoClosedSource(Path root, S3Prefix target, String endpoint)
      throws IOException {
    if (TreeJobHandle.overlapsClosedSource(root, endpoint, target.bucket(), target.prefix())) {
      throw new IOException(overlapWithClosed(target) + ": export to another prefix");
    }
  }

  private static String overlapWithClosed(S3Prefix target) {
    return target + " overlaps a source of imported files";
  }

  /** Whether a key or prefix belongs to a file system of any cluster. */
  boolean isInFileSystem(String key) throws ObjectStoreException {
    String top = key.substring(0, Math.max(0, withSlashes(key).indexOf('/')));
    if (!ObjectKeys.isUuid(top)) {
      return false;
    }
    Boolean known = marked.get(top);
    if (known == null) {
      known = bucket.head(ObjectKeys.marker(top)).isPresent();
      marked.put(top, known);
    }
    return known;
  }
}
