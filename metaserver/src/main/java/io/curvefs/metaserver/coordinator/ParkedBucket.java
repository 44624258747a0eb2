package io.curvefs.metaserver.coordinator;

import io.curvefs.proto.FileSystem;
import java.util.Locale;
import java.util.UUID;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * The bucket of a file system that does not own its objects: another may, in another cluster. It is
 * stored in place of the bucket's name, as {@code REASON-TOKEN:BUCKET}. No version of CurveFS opens
 * a bucket of such a name, so none mounts the file system or deletes one of its objects; a field of
 * its own would be passed over by earlier ones.
 *
 * @param token tells this time from all others: 16 hex digits
 * @param bucket its real name
 */
public record ParkedBucket(Reason reason, String token, String bucket) {
  private static final Pattern TEXT = Pattern.compile("(released|loading)-([0-9a-f]{16}):(.+)");

  /** No name of a file system has it. */
  private static final char BEFORE_TOKEN = ':';

  /** Why the objects are not its own. */
  public enum Reason {
    /** It has given them up. */
    RELEASED,
    /** It does not have all of its files yet. */
    LOADING
  }

  /** With a new token. */
  public static ParkedBucket draw(Reason reason, String bucket) {
    UUID random = UUID.randomUUID();
    long token = random.getMostSignificantBits() ^ random.getLeastSignificantBits();
    return new ParkedBucket(reason, "%016x".formatted(token), bucket);
  }

  /** Null: it owns its objects, or has volumes. */
  public static @Nullable ParkedBucket of(FileSystem fileSystem) {
    return parse(fileSystem.getObjectStore().getBucket());
  }

  static @Nullable ParkedBucket parse(String text) {
    Matcher parts = TEXT.matcher(text);
    return parts.matches()
        ? new ParkedBucket(
            Reason.valueOf(parts.group(1).toUpperCase(Locale.ROOT)), parts.group(2), parts.group(3))
        : null;
  }

  /** As it is stored. */
  public String text() {
    return reason.name().toLowerCase(Locale.ROOT) + "-" + token + ":" + bucket;
  }

  /**
   * What requests call the file system that are to be carried out only while it is parked so: those
   * that delete it without its objects, or make it their owner.
   */
  public String address(String fileSystem) {
    return fileSystem + BEFORE_TOKEN + token;
  }

  /** The name in an {@link #address}; a plain name as it is. */
  static String nameIn(String address) {
    int end = address.indexOf(BEFORE_TOKEN);
    return end < 0 ? address : address.substring(0, end);
  }

  /** What somebody is told who takes the file system for a usable one. */
  public String explain(String fileSystem) {
    return switch (reason) {
      case RELEASED ->
          ("file system '%s' has released its objects: run 'curvefs load' on its dump, here"
                  + " or in another cluster")
              .formatted(fileSystem);
      case LOADING ->
          "file system '%s' is not loaded yet: wait for 'curvefs load', or run it again"
              .formatted(fileSystem);
    };
  }
}
