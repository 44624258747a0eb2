package io.curvefs.objectstore;

import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.Locale;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The names of one file system's backups, which sort by time, and the keys of their objects.
 *
 * <pre>
 * &lt;uuid&gt;/meta/20261228T211900.123Z/000000     the parts
 * &lt;uuid&gt;/meta/20261228T211900.123Z/manifest
 * </pre>
 */
public record BackupKeys(String uuid) {
  private static final String MANIFEST = "manifest";
  private static final DateTimeFormatter NAME =
      DateTimeFormatter.ofPattern("uuuuMMdd'T'HHmmss.SSSX", Locale.ROOT).withZone(ZoneOffset.UTC);
  private static final Pattern KEY =
      Pattern.compile("([0-9]{8}T[0-9]{6}[.][0-9]{3}Z)/(?:[0-9]{6,}|" + MANIFEST + ")");

  public static String nameAt(Instant time) {
    return NAME.format(time);
  }

  public static Instant timeOf(String name) {
    return NAME.parse(name, Instant::from);
  }

  public String prefix() {
    return ObjectKeys.backups(uuid);
  }

  public String part(String name, int index) {
    return String.format(Locale.ROOT, "%s%s/%06d", prefix(), name, index);
  }

  public String manifest(String name) {
    return prefix() + name + "/" + MANIFEST;
  }

  /** Returns the backup to which a key below {@link #prefix} belongs, if any. */
  public Optional<String> nameIn(String key) {
    Matcher parts = KEY.matcher(key.substring(prefix().length()));
    return parts.matches() ? Optional.of(parts.group(1)) : Optional.empty();
  }
}
