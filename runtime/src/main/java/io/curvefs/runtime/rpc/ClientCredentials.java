package io.curvefs.runtime.rpc;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.AuthenticateRequest;
import io.curvefs.proto.Grant;
import io.curvefs.runtime.auth.AccessToken;
import io.curvefs.runtime.auth.TokenSource;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Holds a client's tokens and selects the ones to present to a server. A client that has any token
 * talks only to servers that have the key of one, unless its source {@linkplain
 * TokenSource#allowsNoAuth allows others}. Once it has authenticated with a cluster, it connects
 * only to that cluster and only over TLS. It moves on to a rotated key of that cluster when it
 * finds a token for that key, and never back. Thread-safe.
 */
public final class ClientCredentials {
  private static final Logger log = LoggerFactory.getLogger(ClientCredentials.class);
  private static final int PRESENTED_TOKENS_MAX = 16;
  private static final int REPORTED_LINES_MAX = 3;
  private static final String NO_AUTH_ADVICE =
      "If you know that this cluster has no authentication, give --no-auth, or -o noauth to a mount";

  /** Null for {@link #anonymous} credentials. */
  private final @Nullable TokenSource source;

  private final String fileSystem;

  private volatile List<AccessToken> loadedTokens = List.of();
  private volatile List<String> skippedLines = List.of();
  private volatile boolean isLoaded;

  /** Whether the tokens have been loaded once. A running client tolerates exposed token files. */
  private volatile boolean hasStarted;

  /** A token obtained from the cluster itself. */
  private volatile @Nullable AccessToken adoptedToken;

  /** The fingerprint of the only key that servers may present; null until the client is bound. */
  private volatile @Nullable ByteString cluster;

  private ClientCredentials(@Nullable TokenSource source, String fileSystem) {
    this.source = source;
    this.fileSystem = fileSystem;
  }

  /**
   * Creates credentials from a token source.
   *
   * @param fileSystem the file system to be used, whose tokens are presented first; if empty, admin
   *     tokens are presented first
   */
  public static ClientCredentials of(TokenSource source, String fileSystem) {
    return new ClientCredentials(source, fileSystem);
  }

  /** Uses this user's tokens: {@code $CURVEFS_TOKEN} if set, else the host's token files. */
  public static ClientCredentials ofThisUser() {
    return of(TokenSource.of(null), "");
  }

  /** Returns credentials that have no tokens until one is set with {@link #adopt}. */
  public static ClientCredentials none() {
    return of(TokenSource.none(), "");
  }

  /**
   * Returns credentials that use TLS with any server and present no token. Used to fetch the
   * initial secret.
   */
  public static ClientCredentials anonymous() {
    return new ClientCredentials(null, "");
  }

  /** Presents this token first from now on, and stops using plaintext connections. */
  public synchronized void adopt(AccessToken token) {
    adoptedToken = token;
    cluster = token.cluster();
  }

  /**
   * Whether the client is bound to a cluster, by an adopted token or a successful authentication.
   */
  public boolean isBoundToCluster() {
    return cluster != null;
  }

  /**
   * Loads the tokens on first use and after an authentication failure. Blocks, so it must not run
   * on an I/O thread.
   */
  void load() throws ErrorCodeException {
    if (isLoaded) {
      return;
    }
    try {
      List<Path> exposed = source == null || hasStarted ? List.of() : source.exposedFiles();
      if (!exposed.isEmpty()) {
        throw new IOException(TokenSource.describeExposed(exposed.get(0)));
      }
      loadedTokens = source == null ? List.of() : source.read();
      skippedLines = source == null ? List.of() : source.skippedLines();
      followRotation();
      hasStarted = true;
      isLoaded = true;
    } catch (IOException e) {
      throw new ErrorCodeException(ErrorCode.BAD_TOKEN, String.valueOf(e.getMessage()));
    }
  }

  /**
   * Rereads the tokens to find one for a rotated key. Keeps the current ones if that fails. Blocks.
   */
  public void reload() {
    try {
      loadedTokens = source == null ? List.of() : source.read();
      followRotation();
    } catch (IOException e) {
      log.debug("cannot reread the tokens: {}", e.getMessage()); // the file may be half written
    }
  }

  private synchronized void followRotation() {
    ByteString bound = cluster;
    if (bound != null) {
      successors().stream()
          .filter(token -> token.replaces(bound))
          .max(Comparator.comparing(token -> token.grant().getKeyGeneration()))
          .ifPresent(
              token -> {
                cluster = token.cluster();
                log.info("found a token for the rotated cluster key, and switching to that key");
              });
    }
  }

  /**
   * Returns the tokens of rotated keys that can stand in for this client's older tokens. On a host
   * with several mounts, a new token for one file system must not cut off the others.
   */
  private List<AccessToken> successors() {
    List<AccessToken> all = tokens();
    return all.stream()
        .filter(token -> token.content().getReplacedCount() > 0)
        .filter(
            token ->
                all.stream()
                    .filter(older -> token.replaces(older.cluster()))
                    .allMatch(older -> access(older.grant()) <= access(token.grant())))
        .toList();
  }

  /** Ranks what a grant lets this client do: nothing, read, or write. */
  private int access(Grant grant) {
    if (!covers(grant)) {
      return 0;
    }
    return grant.getReadOnly() ? 1 : 2;
  }

  /** Returns the fingerprints of the keys to ask for, in case a server has two. */
  List<ByteString> wantedKeys() {
    ByteString bound = cluster;
    return bound != null
        ? List.of(bound)
        : successors().stream().map(AccessToken::cluster).distinct().toList();
  }

  /** Whether a connection to a server with this key may carry new requests. */
  boolean accepts(ByteString fingerprint) {
    ByteString bound = cluster;
    return bound == null || bound.equals(fingerprint);
  }

  boolean isLoaded() {
    return isLoaded;
  }

  /** Forces a reload after an authentication failure, because the tokens may have been replaced. */
  void invalidateTokens() {
    isLoaded = false;
  }

  private List<AccessToken> tokens() {
    return Stream.concat(Stream.ofNullable(adoptedToken), loadedTokens.stream()).toList();
  }

  boolean hasTokens() {
    return !tokens().isEmpty();
  }

  /**
   * Whether a new connection must use TLS and authenticate.
   *
   * @param wasRefused whether the server has just refused a request for lack of a token
   */
  boolean requiresTls(boolean wasRefused) {
    return source == null
        || isBoundToCluster()
        || (hasTokens() && (wasRefused || !source.allowsNoAuth()));
  }

  private boolean isListedInToken(HostPort server) {
    return tokens().stream()
        .anyMatch(token -> token.content().getServersList().contains(server.toString()));
  }

  /**
   * Selects the tokens to present to a server that has authenticated with a certificate; null for
   * anonymous credentials.
   *
   * @throws ErrorCodeException if this client has no token for the server's cluster
   */
  @Nullable AuthenticateRequest authRequestFor(HostPort server, ByteString fingerprint)
      throws ErrorCodeException {
    if (source == null) {
      return null;
    }
    if (successors().stream().anyMatch(token -> token.replaces(fingerprint))) {
      // retryable: another server may have the new key
      throw new ErrorCodeException(
          ErrorCode.UNREACHABLE,
          ("the server at %s presents a cluster key that was replaced: if the cluster was restored"
                  + " from a backup older than the rotation, remove the newer tokens from %s")
              .formatted(server, tokenLocation()));
    }
    // retryable: the right cluster may come back, or a token for its new key may be added
    if (!accepts(fingerprint)) {
      invalidateTokens();
      throw new ErrorCodeException(
          ErrorCode.UNREACHABLE,
          ("a different cluster now responds at %s: is the disk of that metaserver's"
                  + " --data-dir mounted? If the cluster key was rotated, put a new token into %s")
              .formatted(server, tokenLocation()));
    }
    AuthenticateRequest.Builder request = AuthenticateRequest.newBuilder();
    tokens().stream()
        .filter(token -> token.cluster().equals(fingerprint))
        .sorted(
            Comparator.comparing((AccessToken token) -> !covers(token.grant()))
                .thenComparing(token -> token.grant().getReadOnly())
                .thenComparing(token -> -rank(token.grant())))
        .limit(PRESENTED_TOKENS_MAX)
        .forEach(token -> request.addTokens(token.content().getSigned()));
    if (request.getTokensCount() > 0) {
      source.formerTokens().stream()
          .filter(token -> token.cluster().equals(fingerprint))
          .forEach(token -> request.addFormerTokens(token.content().getSigned()));
      return request.build();
    }
    throw source.isExplicit() || isListedInToken(server)
        ? wrongClusterError(server)
        : missingTokenError(server);
  }

  private boolean covers(Grant grant) {
    return grant.getFileSystem() == 0 || grant.getFileSystemName().equals(fileSystem);
  }

  /**
   * Ranks a grant. A grant for all file systems ranks highest; of two file systems with the same
   * name, the newer one has the higher id.
   */
  private static int rank(Grant grant) {
    return grant.getFileSystem() == 0 ? Integer.MAX_VALUE : grant.getFileSystem();
  }

  /** Records that a server has accepted the presented tokens. */
  synchronized void onAuthenticated(ByteString fingerprint) {
    if (cluster == null) {
      cluster = fingerprint;
    }
  }

  ErrorCodeException handshakeFailedError(HostPort server) {
    if (isBoundToCluster()) { // a handshake succeeded earlier, so the token is not the cause
      return new ErrorCodeException(
          ErrorCode.UNREACHABLE,
          "TLS handshake with "
              + server
              + " failed: its metaserver may be overloaded or restarting");
    }
    return new ErrorCodeException(
        ErrorCode.UNREACHABLE,
        ("the server at %s does not use TLS: check that this is the client port of a metaserver,"
                + " and that it is not waiting for the other servers of a new cluster")
            .formatted(server));
  }

  private ErrorCodeException wrongClusterError(HostPort server) {
    return new ErrorCodeException(
        ErrorCode.BAD_TOKEN,
        ("the token in %s belongs to a different cluster than the metaserver at %s: check the"
                + " address, or ask your administrator. If the token worked before: is the disk of"
                + " that metaserver's --data-dir mounted, was the cluster key rotated, or has"
                + " another program taken the port? %s")
            .formatted(tokenLocation(), server, NO_AUTH_ADVICE));
  }

  /** Only root is told how to get a token, because ordinary users are not to have one. */
  ErrorCodeException missingTokenError(HostPort server) {
    String advice =
        System.getProperty("user.name").equals("root")
            ? (" in %s. Administer the cluster on a metaserver host. To let this host use a file"
                    + " system, run 'curvefs cluster token create --fs %2$s' there, and pipe its"
                    + " output into 'install -D -m 600 /dev/stdin /etc/curvefs/tokens.d/%2$s' here")
                .formatted(tokenLocation(), fileSystem.isEmpty() ? "NAME" : fileSystem)
            : ". Ask your administrator to do this, or use sudo if you are one";
    // With tokens, the client has not asked whether the server needs one.
    boolean mayBeOpen = hasTokens() && source != null && !source.allowsNoAuth();
    return new ErrorCodeException(
        ErrorCode.NO_TOKEN,
        "authentication required: no token found for the cluster at "
            + server
            + advice
            + (mayBeOpen ? ". " + NO_AUTH_ADVICE : ""));
  }

  /**
   * Adds the malformed lines of the token files to an authentication failure, because one of them
   * may be the token that the user meant.
   */
  ErrorCodeException withSkippedLines(ErrorCodeException failure) {
    List<String> lines = skippedLines;
    if (lines.isEmpty()) {
      return failure;
    }
    int shown = Math.min(lines.size(), REPORTED_LINES_MAX);
    return new ErrorCodeException(
        failure.errorCode(),
        failure.getMessage()
            + "; skipped "
            + String.join("; ", lines.subList(0, shown))
            + (shown < lines.size() ? "; and " + (lines.size() - shown) + " more" : ""));
  }

  private String tokenLocation() {
    return source == null || source.location().isEmpty() ? "a token file" : source.location();
  }
}
