package io.curvefs.runtime.auth;

import com.google.protobuf.ByteString;
import io.curvefs.proto.KeyMaterial;
import java.net.Socket;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.Principal;
import java.security.PrivateKey;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.HexFormat;
import java.util.List;
import java.util.function.Predicate;
import java.util.stream.Stream;
import javax.net.ssl.KeyManager;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLPeerUnverifiedException;
import javax.net.ssl.TrustManager;
import javax.net.ssl.X509ExtendedKeyManager;
import javax.net.ssl.X509TrustManager;
import org.jspecify.annotations.Nullable;

/**
 * TLS 1.3 between CurveFS processes. A peer is identified by its certificate's fingerprint;
 * certificate authorities, names and dates are ignored. While a server has two keys, the client
 * names the ones that it wants as application protocols (ALPN). Thread-safe.
 */
public final class TlsContext {
  private static final String VERSION = "TLSv1.3";
  private static final String PROTOCOL_PREFIX = "curvefs-key-";

  private final SSLContext context;
  private final Predicate<ByteString> peers;

  /** The fingerprint of the newest key; null without a key. */
  private final @Nullable ByteString newest;

  private TlsContext(KeyManager[] own, @Nullable ByteString newest, Predicate<ByteString> peers) {
    this.newest = newest;
    this.peers = peers;
    try {
      context = SSLContext.getInstance(VERSION);
      context.init(own, new TrustManager[] {new PinnedCertificateTrust(peers)}, null);
    } catch (GeneralSecurityException e) {
      throw new IllegalStateException("this Java has no " + VERSION, e);
    }
  }

  /**
   * Creates a metaserver's context, which presents the cluster's certificate and accepts no other.
   */
  public static TlsContext of(ClusterKey key) {
    return of(key, key);
  }

  /**
   * Creates the server-side context of a metaserver that has two keys. It accepts both
   * certificates, and presents the older one unless the client asks for the newer one.
   */
  public static TlsContext of(ClusterKey older, ClusterKey newer) {
    return new TlsContext(
        new KeyManager[] {new KeySource(older, newer)},
        newer.fingerprint(),
        List.of(older.fingerprint(), newer.fingerprint())::contains);
  }

  /**
   * Creates a client's context, which accepts any certificate. The client must verify the {@link
   * #peer} before it sends anything.
   */
  public static TlsContext withoutKey() {
    return new TlsContext(new KeyManager[0], null, any -> true);
  }

  /** Whether a peer with this certificate fingerprint is accepted. */
  public boolean accepts(ByteString fingerprint) {
    return peers.test(fingerprint);
  }

  /** Creates a client-side engine that asks for this context's key. */
  public SSLEngine client() {
    return client(newest == null ? List.of() : List.of(newest));
  }

  /**
   * Creates a client-side engine.
   *
   * @param wanted the fingerprints of the keys to ask for
   */
  public SSLEngine client(List<ByteString> wanted) {
    SSLEngine engine = engine(true);
    SSLParameters parameters = engine.getSSLParameters();
    parameters.setApplicationProtocols(
        wanted.stream().map(TlsContext::protocol).toArray(String[]::new));
    omitNistCurves(parameters);
    engine.setSSLParameters(parameters);
    return engine;
  }

  /**
   * A client sends a key share for P-256 beside that for X25519, which every metaserver prefers.
   * The first such share makes Java 25 compute a table, which takes longer than the handshake.
   */
  private static void omitNistCurves(SSLParameters parameters) {
    try {
      String[] groups =
          (String[]) SSLParameters.class.getMethod("getNamedGroups").invoke(parameters);
      if (groups != null && List.of(groups).contains("x25519")) {
        String[] kept =
            Stream.of(groups).filter(group -> !group.startsWith("secp")).toArray(String[]::new);
        SSLParameters.class
            .getMethod("setNamedGroups", String[].class)
            .invoke(parameters, (Object) kept);
      }
    } catch (ReflectiveOperationException e) {
      // Java 20 added these methods.
    }
  }

  private static String protocol(ByteString fingerprint) {
    return PROTOCOL_PREFIX + HexFormat.of().formatHex(fingerprint.toByteArray());
  }

  /**
   * Creates a server-side engine.
   *
   * @param isMutual whether the client must have the same key
   */
  public SSLEngine server(boolean isMutual) {
    SSLEngine engine = engine(false);
    engine.setNeedClientAuth(isMutual);
    String own = newest == null ? "" : protocol(newest);
    engine.setHandshakeApplicationProtocolSelector(
        (unused, wanted) -> wanted.contains(own) ? own : "");
    return engine;
  }

  private SSLEngine engine(boolean isClient) {
    SSLEngine engine = context.createSSLEngine();
    engine.setUseClientMode(isClient);
    engine.setEnabledProtocols(new String[] {VERSION});
    return engine;
  }

  /** Returns the fingerprint of the certificate that the peer authenticated with. */
  public static ByteString peer(SSLEngine engine)
      throws SSLPeerUnverifiedException, CertificateException {
    return ClusterKey.fingerprint(engine.getSession().getPeerCertificates()[0].getEncoded());
  }

  private record PinnedCertificateTrust(Predicate<ByteString> peers) implements X509TrustManager {
    @Override
    public void checkClientTrusted(X509Certificate[] chain, String type)
        throws CertificateException {
      checkServerTrusted(chain, type);
    }

    @Override
    public void checkServerTrusted(X509Certificate[] chain, String type)
        throws CertificateException {
      if (!peers.test(ClusterKey.fingerprint(chain[0].getEncoded()))) {
        throw new CertificateException("the certificate of another cluster");
      }
    }

    @Override
    public X509Certificate[] getAcceptedIssuers() {
      return new X509Certificate[0];
    }
  }

  private record Identity(PrivateKey key, X509Certificate certificate) {
    static Identity of(KeyMaterial material) {
      try {
        return new Identity(
            KeyFactory.getInstance("Ed25519")
                .generatePrivate(new PKCS8EncodedKeySpec(material.getPrivateKey().toByteArray())),
            (X509Certificate)
                CertificateFactory.getInstance("X.509")
                    .generateCertificate(material.getCertificate().newInput()));
      } catch (GeneralSecurityException e) {
        throw new IllegalArgumentException("not the key of a cluster", e);
      }
    }
  }

  private static final class KeySource extends X509ExtendedKeyManager {
    private static final String TYPE = "EdDSA";
    private static final String OLDER = "older";
    private static final String NEWER = "newer";
    private final Identity older;
    private final Identity newer;

    KeySource(ClusterKey older, ClusterKey newer) {
      this.older = Identity.of(older.material());
      this.newer = Identity.of(newer.material());
    }

    private Identity identity(String alias) {
      return alias.equals(OLDER) ? older : newer;
    }

    @Override
    public @Nullable String chooseEngineClientAlias(
        String[] types, Principal[] issuers, SSLEngine engine) {
      return List.of(types).contains(TYPE) ? NEWER : null;
    }

    @Override
    public @Nullable String chooseEngineServerAlias(
        String type, Principal[] issuers, SSLEngine engine) {
      if (!type.equals(TYPE)) {
        return null;
      }
      String agreed = engine.getHandshakeApplicationProtocol();
      return agreed == null || agreed.isEmpty() ? OLDER : NEWER;
    }

    @Override
    public X509Certificate[] getCertificateChain(String alias) {
      return new X509Certificate[] {identity(alias).certificate()};
    }

    @Override
    public PrivateKey getPrivateKey(String alias) {
      return identity(alias).key();
    }

    @Override
    public String[] getClientAliases(String type, Principal[] issuers) {
      return new String[] {NEWER};
    }

    @Override
    public String[] getServerAliases(String type, Principal[] issuers) {
      return new String[] {OLDER, NEWER};
    }

    @Override
    public String chooseClientAlias(String[] types, Principal[] issuers, Socket socket) {
      return NEWER;
    }

    @Override
    public String chooseServerAlias(String type, Principal[] issuers, Socket socket) {
      return OLDER;
    }
  }
}
