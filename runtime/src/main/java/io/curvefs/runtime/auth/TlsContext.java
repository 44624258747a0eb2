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
import java.util.List;
import java.util.function.Predicate;
import javax.net.ssl.KeyManager;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLPeerUnverifiedException;
import javax.net.ssl.TrustManager;
import javax.net.ssl.X509ExtendedKeyManager;
import javax.net.ssl.X509TrustManager;
import org.jspecify.annotations.Nullable;

/**
 * TLS 1.3 between CurveFS processes. A peer is identified by its certificate's fingerprint;
 * certificate authorities, names and dates are ignored. Thread-safe.
 */
public final class TlsContext {
  private static final String VERSION = "TLSv1.3";
  private final SSLContext context;

  private TlsContext(KeyManager[] own, Predicate<ByteString> peers) {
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
    return new TlsContext(
        new KeyManager[] {new SingleKeySource(key.material())}, key.fingerprint()::equals);
  }

  /**
   * Creates a client's context, which accepts any certificate. The client must verify the {@link
   * #peer} before it sends anything.
   */
  public static TlsContext withoutKey() {
    return new TlsContext(new KeyManager[0], any -> true);
  }

  public SSLEngine client() {
    return engine(true);
  }

  /**
   * Creates a server-side engine.
   *
   * @param isMutual whether the client must have the same key
   */
  public SSLEngine server(boolean isMutual) {
    SSLEngine engine = engine(false);
    engine.setNeedClientAuth(isMutual);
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

  private static final class SingleKeySource extends X509ExtendedKeyManager {
    private static final String TYPE = "EdDSA";
    private final PrivateKey key;
    private final X509Certificate certificate;

    SingleKeySource(KeyMaterial material) {
      try {
        key =
            KeyFactory.getInstance("Ed25519")
                .generatePrivate(new PKCS8EncodedKeySpec(material.getPrivateKey().toByteArray()));
        certificate =
            (X509Certificate)
                CertificateFactory.getInstance("X.509")
                    .generateCertificate(material.getCertificate().newInput());
      } catch (GeneralSecurityException e) {
        throw new IllegalArgumentException("not the key of a cluster", e);
      }
    }

    @Override
    public @Nullable String chooseEngineClientAlias(
        String[] types, Principal[] issuers, SSLEngine engine) {
      return List.of(types).contains(TYPE) ? TYPE : null;
    }

    @Override
    public @Nullable String chooseEngineServerAlias(
        String type, Principal[] issuers, SSLEngine engine) {
      return type.equals(TYPE) ? TYPE : null;
    }

    @Override
    public X509Certificate[] getCertificateChain(String alias) {
      return new X509Certificate[] {certificate};
    }

    @Override
    public PrivateKey getPrivateKey(String alias) {
      return key;
    }

    @Override
    public String[] getClientAliases(String type, Principal[] issuers) {
      return new String[] {TYPE};
    }

    @Override
    public String[] getServerAliases(String type, Principal[] issuers) {
      return new String[] {TYPE};
    }

    @Override
    public String chooseClientAlias(String[] types, Principal[] issuers, Socket socket) {
      return TYPE;
    }

    @Override
    public String chooseServerAlias(String type, Principal[] issuers, Socket socket) {
      return TYPE;
    }
  }
}
