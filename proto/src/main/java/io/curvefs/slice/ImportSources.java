package io.curvefs.slice;

import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.ImportedObject;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.SourceLocation;
import io.curvefs.proto.SourceUsers;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.function.IntPredicate;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Identifies and looks up the import sources of a file system.
 *
 * <p>A moved source keeps its first and its latest 15 former locations. Sources that a move brings
 * to one location are changed, moved and removed together.
 */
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
   * Returns the default id of a source, a positive hash of its location. A source that is removed
   * and registered again therefore still matches the extents that refer to it.
   */
  public static int id(String endpoint, String bucket, String prefix) {
    long hash = IdentityHash.of(normalizeEndpoint(endpoint), bucket, prefix);
    return Math.max(1, (int) (hash >>> (Integer.SIZE + 1)));
  }

  /**
   * Returns the id under which a source is registered: that of the source at its location, or else
   * its default id. A source that has moved away keeps its id, so the next one is used then.
   */
  public static int idIn(FileSystem fileSystem, ImportSource source) {
    List<ImportSource> registered = atLocationOf(fileSystem, source);
    if (!registered.isEmpty()) {
      return registered.get(0).getId();
    }
    int id = defaultId(source);
    while (find(fileSystem, id).filter(ImportSources::needsStoredId).isPresent()) {
      id = id % Integer.MAX_VALUE + 1;
    }
    return id;
  }

  private static int defaultId(ImportSource source) {
    return id(source.getStore().getEndpoint(), source.getStore().getBucket(), source.getPrefix());
  }

  /** Whether a move has affected the source, so that its location does not identify it. */
  public static boolean needsStoredId(ImportSource source) {
    return source.getFormerLocationsCount() > 0 || source.getId() != defaultId(source);
  }

  /** Returns the sources with this location. There are several if one has moved to another. */
  public static List<ImportSource> atLocationOf(FileSystem fileSystem, ImportSource source) {
    return fileSystem.getSourcesList().stream()
        .filter(one -> haveSameLocation(one, source))
        .toList();
  }

  /**
   * Returns the source as it would be at each location from which its objects have moved. Import
   * records are hashes of the location at the time of the import, which may have used any
   * overlapping source.
   */
  public static List<ImportSource> beforeMoves(FileSystem fileSystem, ImportSource source) {
    ObjectStoreConfig store = source.getStore();
    return overlapping(fileSystem, store.getEndpoint(), store.getBucket(), source.getPrefix())
        .stream()
        .flatMap(one -> one.getFormerLocationsList().stream())
        .distinct()
        .map(former -> at(source, former))
        .toList();
  }

  /** Returns the source with another endpoint and bucket. */
  public static ImportSource at(ImportSource source, SourceLocation location) {
    ImportSource.Builder moved = source.toBuilder();
    moved.getStoreBuilder().setEndpoint(location.getEndpoint()).setBucket(location.getBucket());
    return moved.build();
  }

  /** Returns the source's bucket, and its endpoint in the normalized spelling. */
  public static SourceLocation location(ImportSource source) {
    return SourceLocation.newBuilder()
        .setEndpoint(normalizeEndpoint(source.getStore().getEndpoint()))
        .setBucket(source.getStore().getBucket())
        .build();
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

  /** Whether requests are signed with an AWS profile or the credential chain of each host. */
  public static boolean usesHostCredentials(ImportSource source) {
    return source.getAnonymous()
        ? !source.getProfile().isEmpty()
        : source.getStore().getAccessKey().isEmpty();
  }

  /** Whether some mounts read the source only if they use the token that registered it. */
  public static boolean isLimitedToToken(FileSystem fileSystem, ImportSource source) {
    boolean readersUseChain =
        source.getInheritsKeys()
            && fileSystem.hasReadOnlyKeys()
            && fileSystem.getReadOnlyKeys().getAccessKey().isEmpty();
    return source.getToken() != 0 && (usesHostCredentials(source) || readersUseChain);
  }

  /** Whether a user may import from the source without a token. */
  public static boolean isOpenTo(ImportSource source, int uid, IntPredicate isInGroup) {
    return source.getUsers().getUidsList().contains(uid)
        || source.getUsers().getGidsList().stream().anyMatch(isInGroup::test);
  }

  /** Sets who may import from a source. The field is absent if nobody may. */
  public static ImportSource.Builder withUsers(ImportSource.Builder source, SourceUsers users) {
    return users.getUidsCount() + users.getGidsCount() == 0
        ? source.clearUsers()
        : source.setUsers(users);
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
