package io.curvefs.metaserver.store;

import io.curvefs.proto.FileSystem;
import java.util.Locale;
import java.util.random.RandomGenerator;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * Marks the bucket of a file system that does not own its objects; a file system in another cluster
 * may own them. Stored in place of the bucket name, as {@code REASON-TOKEN:BUCKET}. No version of
 * CurveFS can open a bucket with such a name, so none mounts the file system or deletes its
 * objects, whereas older versions would ignore a separate field.
 *
 * @param token 16 hex digits that distinguish this detachment from all others
 * @param bucket the real bucket name
 */
public record UnownedBucketMarker(Reason reason, String token, String bucket) {
  private static final Pattern TEXT =
      Pattern.compile("(released|loading|revoked)-([0-9a-f]{16}):(.+)");

  /** A separator that cannot occur in a file system name. */
  private static final char BEFORE_TOKEN = ':';

  /** Why the file system does not own the objects. */
  public enum Reason {
    /** The file system has released them. */
    RELEASED,
    /** The file system's metadata is still being loaded. */
    LOADING,
    /** Another cluster has recovered the file system from its bucket. */
    REVOKED
  }

  /** Creates an instance with a new random token. */
  public static UnownedBucketMarker withNewToken(
      Reason reason, String bucket, RandomGenerator random) {
    long token = random.nextLong();
    return new UnownedBucketMarker(reason, "%016x".formatted(token), bucket);
  }

  /** Returns the file system's marker, or null if it owns its objects or uses volumes. */
  public static @Nullable UnownedBucketMarker of(FileSystem fileSystem) {
    return parse(fileSystem.getObjectStore().getBucket());
  }

  public static @Nullable UnownedBucketMarker parse(String text) {
    Matcher parts = TEXT.matcher(text);
    return parts.matches()
        ? new UnownedBucketMarker(
            Reason.valueOf(parts.group(1).toUpperCase(Locale.ROOT)), parts.group(2), parts.group(3))
        : null;
  }

  /** Returns the stored form. */
  public String text() {
    return reason.name().toLowerCase(Locale.ROOT) + "-" + token + ":" + bucket;
  }

  /**
   * Returns the name to use in requests that may be executed only while this marker is in place:
   * deleting the file system without its objects, or making it their owner.
   */
  public String address(String fileSystem) {
    return fileSystem + BEFORE_TOKEN + token;
  }

  /** Extracts the file system name from an {@link #address}; returns a plain name unchanged. */
  public static String nameIn(String address) {
    int end = address.indexOf(BEFORE_TOKEN);
    return end < 0 ? address : address.substring(0, end);
  }

  /** Returns the error message for an attempt to use the file system. */
  public String explain(String fileSystem) {
    return switch (reason) {
      case RELEASED ->
          ("file system '%s' has released its objects: run 'curvefs load' on its dump, here"
                  + " or in another cluster")
              .formatted(fileSystem);
      case REVOKED ->
          ("file system '%s' was recovered in another cluster: mount it from there; 'curvefs fs"
                  + " delete %s' removes it here and keeps the objects")
              .formatted(fileSystem, fileSystem);
      case LOADING ->
          "file system '%s' is not loaded yet: wait for 'curvefs load' or 'curvefs recover', or run it again"
              .formatted(fileSystem);
    };
  }
}
