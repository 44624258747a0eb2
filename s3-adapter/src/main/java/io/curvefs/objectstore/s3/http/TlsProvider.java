package io.curvefs.objectstore.s3.http;

import io.netty.buffer.UnpooledByteBufAllocator;
import io.netty.handler.ssl.OpenSsl;
import io.netty.handler.ssl.OpenSslSessionContext;
import io.netty.handler.ssl.SslContext;
import io.netty.handler.ssl.SslContextBuilder;
import io.netty.handler.ssl.SslProvider;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLException;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.TrustManagerFactory;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A TLS implementation for connections to the store. With either one, the JDK verifies certificates
 * and host names. Thread-safe.
 */
public final class TlsProvider {
  /** The system property that selects a provider. */
  public static final String PROPERTY = "curvefs.s3.tls";

  static final TlsProvider BORINGSSL =
      new TlsProvider(
          "BoringSSL",
          TlsProvider::newNativeEngine,
          new TlsBufferPool(256 << 10, ByteBuffer::allocateDirect));

  /** The JDK's ciphers are fastest on arrays, for which it keeps a direct copy in each thread. */
  static final TlsProvider JDK =
      new TlsProvider(
          "JDK", TlsProvider::newJdkEngine, new TlsBufferPool(68 << 10, ByteBuffer::allocate));

  private static final Logger log = LoggerFactory.getLogger(TlsProvider.class);
  private static final AtomicBoolean loadFailureLogged = new AtomicBoolean();

  /** A TLS 1.3 session resumes only one connection. */
  private static final int SESSIONS_MAX = 1024;

  private static final Duration SESSION_LIFETIME = Duration.ofHours(2);

  /** Servers that accept none of these are reached through the JDK. */
  private static final List<String> NATIVE_CIPHER_SUITES =
      List.of(
          "TLS_AES_128_GCM_SHA256",
          "TLS_AES_256_GCM_SHA384",
          "TLS_CHACHA20_POLY1305_SHA256",
          "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256",
          "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
          "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384",
          "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384");

  /** The caller must release the engine, as {@link TlsTransport} does. */
  interface EngineFactory {
    SSLEngine create(CaBundle trusted, String host, int port) throws SSLException;
  }

  private final String name;
  private final EngineFactory engines;
  private final TlsBufferPool buffers;
  private final AtomicBoolean useLogged = new AtomicBoolean();

  TlsProvider(String name, EngineFactory engines, TlsBufferPool buffers) {
    this.name = name;
    this.engines = engines;
    this.buffers = buffers;
  }

  /** Returns the provider to try first. Loads the native library unless the JDK is selected. */
  static TlsProvider preferred() throws SSLException {
    // Only the JDK's default context presents the client certificate in this key store.
    boolean hasKeyStore = System.getProperty("javax.net.ssl.keyStore") != null;
    String selected = System.getProperty(PROPERTY, (hasKeyStore ? JDK : BORINGSSL).name);
    if (selected.equalsIgnoreCase(JDK.name)) {
      return JDK;
    }
    if (!selected.equalsIgnoreCase(BORINGSSL.name)) {
      throw new SSLException("-D" + PROPERTY + " must be boringssl or jdk, not '" + selected + "'");
    }
    if (OpenSsl.isAvailable()) {
      return BORINGSSL;
    }
    if (!loadFailureLogged.getAndSet(true)) {
      log.warn(
          "cannot load BoringSSL, so HTTPS to the object store takes more CPU time: {}",
          OpenSsl.unavailabilityCause().toString());
    }
    return JDK;
  }

  /** Performs a handshake over a connection, and verifies the server's certificate and name. */
  Transport connect(Transport below, CaBundle trusted, String host, int port) throws IOException {
    SSLEngine engine = engines.create(trusted, host, port);
    TlsTransport tls = new TlsTransport(engine, buffers, below);
    try {
      tls.handshake();
    } catch (IOException | RuntimeException e) {
      tls.close();
      throw e;
    }
    if (!useLogged.getAndSet(true)) {
      log.info(
          "TLS to {} uses the {} engine ({}, {})",
          host,
          name,
          engine.getSession().getProtocol(),
          engine.getSession().getCipherSuite());
    }
    return tls;
  }

  /** Creates a BoringSSL context that trusts these managers, or for null the JDK's trust store. */
  static SslContext newNativeContext(@Nullable TrustManagerFactory managers) throws SSLException {
    SslContext context =
        SslContextBuilder.forClient()
            .sslProvider(SslProvider.OPENSSL)
            .trustManager(managers)
            .endpointIdentificationAlgorithm("HTTPS")
            .ciphers(NATIVE_CIPHER_SUITES)
            .sessionCacheSize(SESSIONS_MAX)
            .sessionTimeout(SESSION_LIFETIME.toSeconds())
            .build();
    ((OpenSslSessionContext) context.sessionContext()).setTicketKeys(); // enables TLS 1.2 tickets
    return context;
  }

  static SSLEngine newNativeEngine(CaBundle trusted, String host, int port) throws SSLException {
    // Unlike that of newEngine(), a handler's engine accepts many records and partial ones.
    return trusted
        .nativeContext()
        .newHandler(UnpooledByteBufAllocator.DEFAULT, host, port)
        .engine();
  }

  private static SSLEngine newJdkEngine(CaBundle trusted, String host, int port)
      throws SSLException {
    SSLEngine engine = trusted.context().createSSLEngine(host, port);
    engine.setUseClientMode(true);
    SSLParameters parameters = engine.getSSLParameters();
    parameters.setEndpointIdentificationAlgorithm("HTTPS");
    String[] suites = parameters.getCipherSuites();
    Arrays.sort(suites, Comparator.comparing(suite -> !isPreferred(suite)));
    parameters.setCipherSuites(suites);
    engine.setSSLParameters(parameters);
    return engine;
  }

  private static boolean isPreferred(String suite) {
    return suite.contains("AES_128_GCM") && NATIVE_CIPHER_SUITES.contains(suite);
  }

  @Override
  public String toString() {
    return name;
  }
}
