package io.curvefs.objectstore.s3.http;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.netty.handler.ssl.SslContext;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.Certificate;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLException;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509TrustManager;
import org.jspecify.annotations.Nullable;

/**
 * The certificate authorities that S3 connections trust: those of the JDK, and those in an optional
 * PEM file. The file is read on first use, and again only if that failed. Thread-safe.
 */
public final class CaBundle {
  static final String VARIABLE = "AWS_CA_BUNDLE";

  /** For mounts from fstab, which have no environment. */
  static final String DEFAULT_FILE = "/etc/curvefs/s3-ca.pem";

  /** The system property that overrides both. */
  public static final String PROPERTY = "curvefs.s3.ca_bundle";

  public static final CaBundle OF_PROCESS = new CaBundle(System.getenv(), Path.of(DEFAULT_FILE));

  /** The file cannot be used, so retrying a request is pointless. */
  public static final class UnusableException extends SSLException {
    private UnusableException(Path file, String problem, Exception cause) {
      super(
          "the CA bundle %s %s; correct it, or name another file in $%s"
              .formatted(file, problem, VARIABLE),
          cause);
    }
  }

  private final String named;
  private final Path defaultFile;

  @GuardedBy("this")
  private @Nullable TrustManagerFactory loaded;

  @GuardedBy("this")
  private @Nullable SSLContext context;

  @GuardedBy("this")
  private @Nullable SslContext nativeContext;

  /** Reads nothing yet. The default file is used if it exists and the environment names none. */
  public CaBundle(Map<String, String> environment, Path defaultFile) {
    this.named = environment.getOrDefault(VARIABLE, "");
    this.defaultFile = defaultFile;
  }

  /** Returns the BoringSSL context for a new connection. */
  synchronized SslContext nativeContext() throws SSLException {
    TrustManagerFactory trust = trust();
    if (nativeContext == null) {
      nativeContext = TlsProvider.newNativeContext(trust);
    }
    return nativeContext;
  }

  /** Returns the JDK's context for a new connection. */
  public synchronized SSLContext context() throws SSLException {
    TrustManagerFactory trust = trust();
    try {
      if (trust == null) {
        return SSLContext.getDefault();
      }
      if (context == null) {
        SSLContext created = SSLContext.getInstance("TLS");
        created.init(null, trust.getTrustManagers(), null);
        context = created;
      }
      return context;
    } catch (GeneralSecurityException e) {
      throw new IllegalStateException("cannot initialize TLS: check javax.net.ssl.trustStore", e);
    }
  }

  /** Returns the trust managers for the SDK; none if there is no file. */
  public List<TrustManager> trustManagers() throws SSLException {
    TrustManagerFactory trust = trust();
    return trust == null ? List.of() : List.of(trust.getTrustManagers());
  }

  /** Returns the file to read, which may not exist. */
  public Path file() {
    return Path.of(System.getProperty(PROPERTY, named.isEmpty() ? defaultFile.toString() : named));
  }

  /** Tells a user where the certificate of a private CA belongs. */
  public synchronized String advice() {
    return loaded == null
        ? "a private CA goes in %s or $%s".formatted(DEFAULT_FILE, VARIABLE)
        : "the CA bundle in use is %s, and $%s selects another".formatted(file(), VARIABLE);
  }

  private synchronized @Nullable TrustManagerFactory trust() throws SSLException {
    Path file = file();
    if (loaded == null && (!named.isEmpty() || Files.exists(file))) {
      try {
        loaded = load(file);
        nativeContext = null; // it may have been created before the file existed
      } catch (IOException e) {
        throw new UnusableException(
            file, Files.isDirectory(file) ? "is a directory" : "is missing or unreadable", e);
      } catch (GeneralSecurityException e) {
        throw new UnusableException(
            file, "is not a file of PEM certificates: " + e.getMessage(), e);
      }
    }
    return loaded;
  }

  private static TrustManagerFactory load(Path file) throws IOException, GeneralSecurityException {
    List<Certificate> certificates = new ArrayList<>(CaFileParser.read(file));
    for (TrustManager manager : managersOf(null).getTrustManagers()) {
      if (manager instanceof X509TrustManager x509) {
        certificates.addAll(List.of(x509.getAcceptedIssuers()));
      }
    }
    KeyStore store = KeyStore.getInstance("PKCS12");
    store.load(null, null);
    for (int i = 0; i < certificates.size(); i++) {
      store.setCertificateEntry("ca-" + i, certificates.get(i));
    }
    return managersOf(store);
  }

  /** Returns the managers that trust a store, or for null the JDK's trust store. */
  private static TrustManagerFactory managersOf(@Nullable KeyStore store)
      throws GeneralSecurityException {
    TrustManagerFactory managers =
        TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
    managers.init(store);
    return managers;
  }
}
