package io.curvefs.objectstore.s3;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

import io.curvefs.objectstore.BucketProbe;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectStoreException.Kind;
import io.curvefs.objectstore.ObjectStoreMetrics;
import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.embedded.EmbeddedS3Options;
import io.curvefs.objectstore.embedded.EmbeddedS3Server;
import io.curvefs.objectstore.s3.http.CaBundle;
import io.curvefs.objectstore.s3.http.CaFileParser;
import io.curvefs.objectstore.s3.http.TlsProvider;
import io.curvefs.objectstore.testing.S3ClientChoice;
import io.curvefs.objectstore.testing.TlsProxy;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.net.URI;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyStore;
import java.security.cert.Certificate;
import java.time.Duration;
import java.util.Base64;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Random;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.io.TempDir;

/** Objects over https, with a certificate for {@code localhost} alone. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class SecureS3Test {
  private static final char[] PASSWORD = "changeit".toCharArray();
  private static final S3Credentials.StaticKeys KEYS = S3Credentials.of("access", "secret");

  private SSLContext before;
  private EmbeddedS3Server server;
  private TlsProxy front;
  private String certificate;
  private byte[] der;

  /** Independent of the CA bundle that this host may have. */
  private CaBundle noBundle;

  private CaBundle bundle;

  S3ClientChoice client() {
    return S3ClientChoice.BUILTIN;
  }

  @BeforeAll
  void start(@TempDir Path directory) throws Exception {
    server =
        EmbeddedS3Server.start(
            EmbeddedS3Options.in(directory, "bucket").withKeys(KEYS.accessKey(), KEYS.secretKey()));
    noBundle = new CaBundle(Map.of(), directory.resolve("absent"));
    KeyStore keys = keys(directory.resolve("keys"));
    der = keys.getCertificate("s3").getEncoded();
    certificate =
        "-----BEGIN CERTIFICATE-----\n"
            + Base64.getMimeEncoder().encodeToString(keys.getCertificate("s3").getEncoded())
            + "\n-----END CERTIFICATE-----\n";
    bundle = new CaBundle(Map.of(), Files.writeString(directory.resolve("ca.pem"), certificate));
    SSLContext context = context(keys);
    before = SSLContext.getDefault();
    SSLContext.setDefault(context);
    front = new TlsProxy(context, URI.create(server.endpoint()).getPort());
    // The first TLS request loads many classes, so it runs before connections are counted.
    try (S3ObjectStore store = open("localhost")) {
      store.putAndWait("first", List.of(ByteBuffer.allocateDirect(1)));
    }
  }

  @AfterAll
  void stop() throws IOException {
    SSLContext.setDefault(before);
    front.close();
    server.close();
  }

  private static KeyStore keys(Path file) throws Exception {
    Process keytool =
        new ProcessBuilder(
                Path.of(System.getProperty("java.home"), "bin", "keytool").toString(),
                "-genkeypair",
                "-alias",
                "s3",
                "-keyalg",
                "EC",
                "-dname",
                "CN=localhost",
                "-ext",
                "SAN=dns:localhost",
                "-storetype",
                "PKCS12",
                "-keystore",
                file.toString(),
                "-storepass",
                new String(PASSWORD))
            .inheritIO()
            .start();
    assertThat(keytool.waitFor()).isZero();
    KeyStore keys = KeyStore.getInstance("PKCS12");
    try (InputStream in = Files.newInputStream(file)) {
      keys.load(in, PASSWORD);
    }
    return keys;
  }

  /** One that has these keys, and trusts them. */
  private static SSLContext context(KeyStore keys) throws Exception {
    KeyManagerFactory own = KeyManagerFactory.getInstance(KeyManagerFactory.getDefaultAlgorithm());
    own.init(keys, PASSWORD);
    KeyStore certificates = KeyStore.getInstance("PKCS12");
    certificates.load(null, null);
    certificates.setCertificateEntry("s3", keys.getCertificate("s3"));
    TrustManagerFactory trusted =
        TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
    trusted.init(certificates);
    SSLContext context = SSLContext.getInstance("TLS");
    context.init(own.getKeyManagers(), trusted.getTrustManagers(), null);
    return context;
  }

  private S3ObjectStore open(String host) {
    return open(host, bundle, S3ConnectionLimits.DEFAULTS);
  }

  private S3ObjectStore open(String host, CaBundle trusted, S3ConnectionLimits limits) {
    S3Location location =
        new S3Location("bucket", "https://" + host + ":" + front.port(), "r1", KEYS);
    return new S3ObjectStore(
        () -> client().at(location), trusted, limits, new ObjectStoreMetrics());
  }

  @Test
  @Tag("extended")
  void objects_of_any_size_go_and_come_on_one_connection() throws Exception {
    int first = front.connections();
    try (S3ObjectStore store = open("localhost")) {
      for (int length : new int[] {1, 65_536, 112 << 10, 4 << 20}) {
        byte[] content = new byte[length];
        new Random(length).nextBytes(content);
        ByteBuffer direct = ByteBuffer.allocateDirect(length).put(content).flip();
        store.putAndWait("k" + length, List.of(direct));
        ByteBuffer whole = ByteBuffer.allocateDirect(length);
        store.get("k" + length, length, 0, length, List.of(whole));
        assertThat(whole).isEqualTo(direct);
        ByteBuffer part = ByteBuffer.allocate(length - length / 3);
        store.get("k" + length, length, length / 3, part.capacity(), List.of(part));
        assertThat(part).isEqualTo(direct.slice(length / 3, part.capacity()));
      }
      assertThat(store.metrics().snapshot().retries()).isZero();
    }
    assertThat(front.connections() - first).isEqualTo(1);
  }

  @Test
  void a_private_ca_serves_our_client_and_the_sdk(@TempDir Path directory) throws Exception {
    Path file = Files.writeString(directory.resolve("ca.pem"), certificate);
    CaBundle named =
        new CaBundle(Map.of("AWS_CA_BUNDLE", file.toString()), directory.resolve("absent"));
    for (CaBundle trusted : List.of(named, new CaBundle(Map.of(), file))) {
      assertThat(trusted.context()).isNotSameAs(SSLContext.getDefault());
      try (S3ObjectStore store = open("localhost", trusted, S3ConnectionLimits.DEFAULTS)) {
        BucketProbe.check(store, "ca/");
        assertThat(store.list("ca/", null, 1).objects()).isEmpty();
      }
    }
  }

  /** Returns the certificate, followed by OpenSSL's trust settings. */
  private String withTrust(String hex) {
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    bytes.writeBytes(der);
    bytes.writeBytes(HexFormat.of().parseHex(hex));
    return pem("TRUSTED CERTIFICATE", bytes.toByteArray());
  }

  private static String pem(String label, byte[] bytes) {
    return "-----BEGIN %s-----\n%s\n-----END %s-----\n"
        .formatted(label, Base64.getMimeEncoder().encodeToString(bytes), label);
  }

  @Test
  void the_ca_files_of_curl_serve_both_engines_and_the_sdk(@TempDir Path directory)
      throws Exception {
    byte[] other = {0x30, 3, 2, 1, 0};
    Path file = Files.write(directory.resolve("ca.pem"), der);
    List<Certificate> expected = CaFileParser.read(file);
    List<String> forms =
        List.of(
            "\uFEFF" + certificate,
            "0 s:CN = Zürich\n-----\n" + certificate + "\n# the end\n",
            certificate.replaceAll("\r?\n", " \t\u00A0\r\n"),
            certificate.strip(),
            pem("PRIVATE KEY", other) + certificate + pem("X509 CRL", other),
            pem("CERTIFICATE", other) + certificate,
            pem("X509 CERTIFICATE", der),
            withTrust(""),
            withTrust("300c300a06082b06010505070301"));
    for (String form : forms) {
      assertThat(CaFileParser.read(Files.writeString(file, form))).as(form).isEqualTo(expected);
    }

    CaBundle all = new CaBundle(Map.of(), Files.writeString(file, String.join("", forms)));
    for (String engine : List.of("boringssl", "jdk")) {
      System.setProperty(TlsProvider.PROPERTY, engine);
      try (S3ObjectStore store = open("localhost", all, S3ConnectionLimits.DEFAULTS)) {
        BucketProbe.check(store, "forms/");
      } finally {
        System.clearProperty(TlsProvider.PROPERTY);
      }
    }
  }

  @Test
  @Tag("extended")
  void a_bad_ca_file_is_named_without_a_retry(@TempDir Path directory) throws Exception {
    Map<String, String> problems =
        Map.of(
            "",
            "has no line",
            certificate.replaceAll("(?m)^", "# "),
            "has no line",
            "\n" + certificate.substring(0, 200),
            "line 2 is incomplete",
            withTrust("300ca00a06082b06010505070301"),
            "not trusted for servers",
            withTrust("300c300a06082b06010505070304"),
            "not trusted for servers",
            pem("CERTIFICATE", keys(directory.resolve("other")).getCertificate("s3").getEncoded()),
            "no secure connection");
    for (Map.Entry<String, String> problem : problems.entrySet()) {
      Path file = Files.writeString(directory.resolve("ca.pem"), problem.getKey());
      try (S3ObjectStore store =
          open("localhost", new CaBundle(Map.of(), file), S3ConnectionLimits.DEFAULTS)) {
        assertThatThrownBy(() -> store.list("", null, 1))
            .hasMessageContainingAll(file.toString(), problem.getValue());
        assertThatThrownBy(() -> store.delete(List.of("a", "b")))
            .hasMessageContainingAll(file.toString(), problem.getValue());
        assertThat(store.metrics().snapshot().retries()).isZero();
      }
    }
  }

  @Test
  void the_property_replaces_a_missing_ca_bundle(@TempDir Path directory) throws Exception {
    Path copy = Files.writeString(directory.resolve("copy.pem"), certificate);
    System.setProperty(CaBundle.PROPERTY, copy.toString());
    CaBundle trusted = new CaBundle(Map.of(), directory.resolve("absent"));
    try (S3ObjectStore store = open("localhost", trusted, S3ConnectionLimits.DEFAULTS)) {
      assertThat(store.list("copy/", null, 1).objects()).isEmpty();
      assertThat(S3SettingsFiles.byProperty()).containsEntry(CaBundle.PROPERTY, copy);
    } finally {
      System.clearProperty(CaBundle.PROPERTY);
    }
  }

  @Test
  void an_unusable_ca_bundle_is_named_and_read_again(@TempDir Path directory) throws Exception {
    Path file = directory.resolve("ca.pem");
    CaBundle trusted = new CaBundle(Map.of("AWS_CA_BUNDLE", file.toString()), file);
    assertThatThrownBy(trusted::context).hasMessageContaining(file + " is missing");
    Files.writeString(file, "not a certificate");
    assertThatThrownBy(trusted::context).hasMessageContaining(file + " is not a file of PEM");
    Files.writeString(file, certificate);
    assertThat(trusted.trustManagers()).isNotEmpty();
  }

  @Test
  @Tag("extended")
  void a_certificate_for_another_host_is_refused() {
    // The handshake is retried until the timeout.
    S3ConnectionLimits brief = S3ConnectionLimits.DEFAULTS.withTotalTimeout(Duration.ofSeconds(4));
    try (S3ObjectStore store = open("127.0.0.1", noBundle, brief)) {
      ObjectStoreException failure =
          catchThrowableOfType(
              ObjectStoreException.class,
              () -> store.get("k", 1, 0, 1, List.of(ByteBuffer.allocate(1))));
      assertThat(failure.kind()).isEqualTo(Kind.UNREACHABLE);
      assertThat(failure).hasMessageContaining("no secure connection");
    }
  }
}
