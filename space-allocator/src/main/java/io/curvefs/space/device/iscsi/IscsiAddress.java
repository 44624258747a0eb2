package io.curvefs.space.device.iscsi;

import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The address of a logical unit: {@code iscsi://[user%password@]host[:port]/target/lun}.
 *
 * @param portal host and port
 * @param user the CHAP user; empty for none
 * @param password the CHAP password
 * @param target the target's name, such as {@code iqn.2024-01.org.example:volume}
 * @param unit the logical unit number
 */
public record IscsiAddress(String portal, String user, String password, String target, int unit) {
  private static final Pattern FORM =
      Pattern.compile(
          "iscsi://(?:([^%@/]+)(?:%(.*))?@)?((?:\\[[^]]+]|[^:/@]+)(?::\\d+)?)/([^/]+)/(\\d{1,5})");
  private static final String DEFAULT_PORT = ":3260";

  /**
   * Parses a URI.
   *
   * @throws IllegalArgumentException if it is malformed; the message shows the expected form
   */
  public static IscsiAddress parse(String text) {
    Matcher parts = FORM.matcher(text);
    if (!parts.matches()) {
      throw new IllegalArgumentException(
          "'"
              + text.replaceFirst("//.*@", "//***@")
              + "' is not iscsi://[user%password@]host[:port]/target/lun");
    }
    String portal = parts.group(3);
    boolean withPort = portal.matches(".*[^:\\]]:\\d+|\\[.*]:\\d+");
    return new IscsiAddress(
        withPort ? portal : portal + DEFAULT_PORT,
        Objects.requireNonNullElse(parts.group(1), ""),
        Objects.requireNonNullElse(parts.group(2), ""),
        parts.group(4),
        Integer.parseInt(parts.group(5)));
  }

  /** The URI without user and password. */
  @Override
  public String toString() {
    return "iscsi://" + portal + "/" + target + "/" + unit;
  }
}
