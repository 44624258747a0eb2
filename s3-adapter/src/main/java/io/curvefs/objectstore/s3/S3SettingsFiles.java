package io.curvefs.objectstore.s3;

import io.curvefs.objectstore.s3.credentials.AwsProfileFile;
import io.curvefs.objectstore.s3.http.CaBundle;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;

/** The local files from which S3 clients read their certificates, credentials and settings. */
public final class S3SettingsFiles {
  private static final String TRUST_STORE = "javax.net.ssl.trustStore";

  private S3SettingsFiles() {}

  /** Returns the files, which may not exist, by the system property that overrides each path. */
  public static Map<String, Path> byProperty() {
    Map<String, Path> files = new HashMap<>();
    files.put(CaBundle.PROPERTY, CaBundle.OF_PROCESS.file());
    files.put(AwsProfileFile.CONFIG.property(), AwsProfileFile.CONFIG.path());
    files.put(AwsProfileFile.CREDENTIALS.property(), AwsProfileFile.CREDENTIALS.path());
    String trustStore = System.getProperty(TRUST_STORE);
    if (trustStore != null) {
      files.put(TRUST_STORE, Path.of(trustStore));
    }
    return files;
  }
}
