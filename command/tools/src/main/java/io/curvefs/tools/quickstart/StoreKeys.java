package io.curvefs.tools.quickstart;

import io.curvefs.admin.backup.AtomicFileReplacement;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.util.HexFormat;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The random keys of a quickstart's store. Their file is private, and a shell can source it to use
 * the store with any S3 client.
 */
record StoreKeys(String access, String secret) {
  static final String ACCESS_VARIABLE = "CURVEFS_ACCESS_KEY";

  private static final String TEXT = "export AWS_ACCESS_KEY_ID=%s AWS_SECRET_ACCESS_KEY=%s\n";
  private static final Pattern FORM = Pattern.compile(TEXT.formatted("(\\w+)", "(\\w+)"));

  /** Loads the keys of a quickstart, and generates them if it has none. */
  static StoreKeys of(QuickstartPaths paths) throws IOException {
    Path file = paths.storeKeys();
    if (Files.notExists(file)) {
      AtomicFileReplacement.write(file, TEXT.formatted(random(10), random(20)));
    }
    Matcher keys = FORM.matcher(Files.readString(file, StandardCharsets.ISO_8859_1));
    if (!keys.matches()) {
      throw new IOException(file + " is damaged: delete it, and the next start generates new keys");
    }
    return new StoreKeys(keys.group(1), keys.group(2));
  }

  private static String random(int byteCount) {
    byte[] bytes = new byte[byteCount];
    new SecureRandom().nextBytes(bytes);
    return HexFormat.of().formatHex(bytes);
  }

  /** Returns the variables from which {@code curvefs s3} takes its keys. */
  Map<String, String> environment() {
    return Map.of(ACCESS_VARIABLE, access, "CURVEFS_SECRET_KEY", secret);
  }

  /** Omits the keys, so that they never reach a log. */
  @Override
  public String toString() {
    return "the keys of the store";
  }
}
