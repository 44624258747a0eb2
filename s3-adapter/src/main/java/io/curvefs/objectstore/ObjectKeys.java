package io.curvefs.objectstore;

import java.util.HexFormat;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The layout of keys in a bucket. It outlives every process and must never change.
 *
 * <pre>
 * &lt;uuid&gt;/curvefs.json                                           marker: this prefix is a CurveFS file system
 * &lt;uuid&gt;/data/&lt;2 hex&gt;/&lt;slice as 16 hex&gt;_&lt;index&gt;_&lt;length&gt;    one block of a slice
 * &lt;uuid&gt;/journals/&lt;16 hex&gt;_&lt;session&gt;                         see {@link JournalClaimMarker}
 * &lt;uuid&gt;/meta/&lt;time&gt;/...                                        a backup of the metadata
 * &lt;uuid&gt;/clusters/                                          see {@link BucketOwnership}
 * </pre>
 *
 * The two hex digits scatter neighbouring slices over 256 prefixes, because S3 limits requests per
 * prefix.
 */
public final class ObjectKeys {

  private static final String UUID = "[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}";
  private static final Pattern UUID_PATTERN = Pattern.compile(UUID);
  private static final Pattern BLOCK =
      Pattern.compile(
          "("
              + UUID
              + ")/data/[0-9a-f]{2}/([0-7][0-9a-f]{15})_(0|[1-9][0-9]{0,9})_([1-9][0-9]{0,9})");

  private static final Pattern BLOCK_OR_BACKUP =
      Pattern.compile(BLOCK.pattern() + "|" + UUID + "/meta/[0-9]{8}T[0-9]{6}[.][0-9]{3}Z/");

  /** Only the marker and the objects of {@link BucketOwnership} have an extension. */
  private static final Pattern FOREIGN_SUFFIX =
      Pattern.compile(".*[.](?!(json|heartbeat|revoked)$)[A-Za-z][A-Za-z0-9]*");

  /** 2^64 divided by the golden ratio: multiplying by it scatters neighbours and strides alike. */
  private static final long SCATTER = 0x9E3779B97F4A7C15L;

  private ObjectKeys() {}

  /** Key of one block; the parameters are those of {@link DataObjectKey}. */
  public static String block(String fsUuid, long sliceId, int blockIndex, int blockLength) {
    return block(new DataObjectKey(fsUuid, sliceId, blockIndex, blockLength));
  }

  public static String block(DataObjectKey block) {
    HexFormat hex = HexFormat.of();
    byte prefix = (byte) directory(block.sliceId());
    return data(block.fsUuid())
        + hex.toHexDigits(prefix)
        + '/'
        + hex.toHexDigits(block.sliceId())
        + '_'
        + block.blockIndex()
        + '_'
        + block.blockLength();
  }

  /** Returns the number, 0 to 255, of the directory that holds a slice's blocks. */
  public static int directory(long sliceId) {
    return (int) ((sliceId * SCATTER) >>> 56);
  }

  /** Parses a block's key; empty if the string is not exactly such a key. */
  public static Optional<DataObjectKey> parseBlock(String key) {
    Matcher matcher = BLOCK.matcher(key);
    if (!matcher.matches()) {
      return Optional.empty();
    }
    long index = Long.parseLong(matcher.group(3));
    long length = Long.parseLong(matcher.group(4));
    if (index > Integer.MAX_VALUE || length > Integer.MAX_VALUE) {
      return Optional.empty();
    }
    long slice = Long.parseLong(matcher.group(2), 16);
    DataObjectKey block = new DataObjectKey(matcher.group(1), slice, (int) index, (int) length);
    return block(block).equals(key) ? Optional.of(block) : Optional.empty();
  }

  /**
   * Whether a key names a block or a backup of any file system, or a copy of one under some prefix.
   */
  public static boolean isBlockOrBackup(String key) {
    return (key.contains("/data/") || key.contains("/meta/"))
        && BLOCK_OR_BACKUP.matcher(key).find();
  }

  /**
   * Whether a suffix has a file extension with which no key ends. Lifecycle rules for such suffixes
   * are accepted, so a new kind of key must not have another extension, nor end with a user's text.
   */
  public static boolean isForeignSuffix(String suffix) {
    return FOREIGN_SUFFIX.matcher(suffix).matches();
  }

  /** Key of the object that marks a prefix as a CurveFS file system. */
  public static String marker(String fsUuid) {
    return prefix(fsUuid) + "curvefs.json";
  }

  /** Prefix of all keys of a file system. */
  public static String prefix(String fsUuid) {
    requireUuid(fsUuid);
    return fsUuid + '/';
  }

  /** Prefix of all block keys of a file system. */
  public static String data(String fsUuid) {
    return prefix(fsUuid) + "data/";
  }

  /** Prefix of all metadata backups of a file system. */
  public static String backups(String fsUuid) {
    return prefix(fsUuid) + "meta/";
  }

  /** Prefix of all {@link JournalClaimMarker} keys of a file system. */
  static String journals(String fsUuid) {
    return prefix(fsUuid) + "journals/";
  }

  /** Whether a name has the form of a file system's UUID. */
  public static boolean isUuid(String name) {
    return UUID_PATTERN.matcher(name).matches();
  }

  static void requireUuid(String fsUuid) {
    if (!isUuid(fsUuid)) {
      throw new IllegalArgumentException(
          "'" + fsUuid + "' is not a UUID in canonical lower-case form");
    }
  }
}
