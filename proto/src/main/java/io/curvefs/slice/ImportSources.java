package io.curvefs.slice;

import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.ImportedObject;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** Identifies and looks up the import sources of a file system. */
public final class ImportSources {
  /** Sources are part of the routing, which every mount fetches. */
  public static final int PER_FILE_SYSTEM_MAX = 1024;

  /** Why a file system on volumes rejects an import. */
  public static final String NOT_ON_VOLUMES =
      "its data is on volumes, and imported files need a file system in a bucket: create one with 'curvefs fs create --bucket', or download the objects and use 'curvefs copy'";

  private static final Pattern ENDPOINT = Pattern.compile("(?i)(https?)://([^/]+)(.*?)/*");

  /** Bucket names are unique across these endpoints. */
  private static final Pattern AWS =
      Pattern.compile("s3([.-]dualstack)?([.-][a-z0-9-]+)?[.]amazonaws[.]com");

  private ImportSources() {}

  /**
   * Returns the id of a source, a positive hash of its location. A source that is removed and
   * registered again, or loaded from a dump, therefore still matches the extents that refer to it.
   */
  public static int id(String endpoint, String bucket, String prefix) {
    long hash = IdentityHash.of(normalizeEndpoint(endpoint), bucket, prefix);
    return Math.max(1, (int) (hash >>> (Integer.SIZE + 1)));
  }

  /**
   * Returns one spelling for all URLs of an endpoint, for comparing them; empty for AWS. Part of
   * the stored format, because ids and import records are computed from it.
   */
  public static String normalizeEndpoint(String endpoint) {
    Matcher url = ENDPOINT.matcher(endpoint);
    if (!url.matches()) {
      return endpoint;
    }
    String scheme = url.group(1).toLowerCase(Locale.ROOT);
    String host = url.group(2).toLowerCase(Locale.ROOT);
    String defaultPort = scheme.equals("https") ? ":443" : ":80";
    if (host.endsWith(defaultPort)) {
      host = host.substring(0, host.length() - defaultPort.length());
    }
    return AWS.matcher(host).matches() ? "" : scheme + "://" + host + url.group(3);
  }

  public static boolean isSameEndpoint(String one, String other) {
    return normalizeEndpoint(one).equals(normalizeEndpoint(other));
  }

  /** Whether two sources have the same endpoint, bucket and prefix. */
  public static boolean haveSameLocation(ImportSource one, ImportSource other) {
    return url(one).equals(url(other))
        && isSameEndpoint(one.getStore().getEndpoint(), other.getStore().getEndpoint());
  }

  public static Optional<ImportSource> find(FileSystem fileSystem, int id) {
    return fileSystem.getSourcesList().stream().filter(one -> one.getId() == id).findFirst();
  }

  /** Returns the source with the longest prefix that contains all keys with the given prefix. */
  public static Optional<ImportSource> covering(
      FileSystem fileSystem, String endpoint, String bucket, String prefix) {
    return inBucket(fileSystem, endpoint, bucket)
        .filter(source -> prefix.startsWith(source.getPrefix()))
        .max(Comparator.comparingInt(source -> source.getPrefix().length()));
  }

  /** Returns the sources that may contain a key with the given prefix. */
  public static List<ImportSource> overlapping(
      FileSystem fileSystem, String endpoint, String bucket, String prefix) {
    return inBucket(fileSystem, endpoint, bucket)
        .filter(one -> prefix.startsWith(one.getPrefix()) || one.getPrefix().startsWith(prefix))
        .toList();
  }

  private static Stream<ImportSource> inBucket(
      FileSystem fileSystem, String endpoint, String bucket) {

    return fileSystem.getSourcesList().stream()
        .filter(source -> source.getStore().getBucket().equals(bucket))
        .filter(source -> isSameEndpoint(source.getStore().getEndpoint(), endpoint));
  }

  /** Returns {@code s3://bucket/prefix}. */
  public static String url(ImportSource source) {
    return "s3://" + source.getStore().getBucket() + "/" + source.getPrefix();
  }

  /** Returns an object's key in its bucket. */
  public static String fullKey(ImportSource source, ImportedObject object) {
    return source.getPrefix() + object.getKey();
  }
}
