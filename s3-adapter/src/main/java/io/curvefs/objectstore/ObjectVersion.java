package io.curvefs.objectstore;

/**
 * One version of an object in an import source.
 *
 * @param bytes the object's size
 * @param etag never empty; quotes around it are removed
 * @param versionId empty if the bucket keeps no versions. S3's placeholder {@code null} counts as
 *     empty, because it does not identify one content.
 */
public record ObjectVersion(String key, long bytes, String etag, String versionId) {

  public ObjectVersion {
    etag = unquoted(etag);
    versionId = versionId.equals("null") ? "" : versionId;
    if (key.isEmpty() || bytes < 0) {
      throw new IllegalArgumentException("not an object: '" + key + "' of " + bytes + " bytes");
    }
    if (!isUsableEtag(etag)) {
      throw new IllegalArgumentException("object '" + key + "' has no usable ETag");
    }
  }

  /** Whether an ETag, quoted or not, can be sent in an If-Match header. */
  public static boolean isUsableEtag(String etag) {
    String bare = unquoted(etag);
    return !bare.isEmpty() && bare.chars().allMatch(c -> c > ' ' && c < 0x7f && c != '"');
  }

  /** Whether the value of an ETag header identifies this version. */
  public boolean hasEtag(String header) {
    // Some stores list an ETag in upper case and send it in lower case.
    return etag.equalsIgnoreCase(unquoted(header));
  }

  private static String unquoted(String etag) {
    String tag = etag.startsWith("W/\"") ? etag.substring(2) : etag;
    return tag.length() >= 2 && tag.startsWith("\"") && tag.endsWith("\"")
        ? tag.substring(1, tag.length() - 1)
        : tag;
  }
}
