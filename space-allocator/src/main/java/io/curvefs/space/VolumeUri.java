package io.curvefs.space;

import java.util.regex.Pattern;

/** Formats the URIs that identify volumes. Pure. */
public final class VolumeUri {
  private static final Pattern PASSWORD = Pattern.compile("(://[^/@%:]*)[%:][^/@]*@");

  /** An iSCSI password may contain any character. */
  private static final Pattern ISCSI_PASSWORD = Pattern.compile("^(iscsi://[^/@%]+)%.*@");

  private VolumeUri() {}

  /** Returns the URI without its password, safe to display. */
  public static String redacted(String uri) {
    Pattern password = uri.startsWith("iscsi:") ? ISCSI_PASSWORD : PASSWORD;
    return password.matcher(uri).replaceFirst("$1@");
  }
}
