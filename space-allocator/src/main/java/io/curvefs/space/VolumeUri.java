package io.curvefs.space;

import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Formats the URIs that identify volumes. Pure. */
public final class VolumeUri {
  private static final Pattern PASSWORD = Pattern.compile("(://[^/@%:]*)[%:][^/@]*@");

  /** An iSCSI password may contain any character. */
  private static final Pattern ISCSI_PASSWORD = Pattern.compile("^(iscsi://[^/@%]+)%.*@");

  private static final Pattern ISCSI_USER_ONLY = Pattern.compile("^iscsi://[^/@%]+(?=@)");

  private VolumeUri() {}

  /**
   * Adds a password to an iSCSI URI that has a user and no password. Other URIs are unchanged.
   *
   * @param password empty for none
   */
  public static String withIscsiPassword(String uri, String password) {
    Matcher user = ISCSI_USER_ONLY.matcher(uri);
    if (password.isEmpty() || !user.find()) {
      return uri;
    }
    if (!password.matches("[!-~&&[^,]]+")) { // the cluster accepts no others in a URI
      throw new IllegalArgumentException(
          "the iSCSI password has a space, a line break, a comma or a character that is not ASCII:"
              + " choose one without them");
    }
    return user.group() + "%" + password + uri.substring(user.end());
  }

  /** Returns the URI without its password, safe to display. */
  public static String redacted(String uri) {
    Pattern password = uri.startsWith("iscsi:") ? ISCSI_PASSWORD : PASSWORD;
    return password.matcher(uri).replaceFirst("$1@");
  }
}
