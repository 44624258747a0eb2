package io.curvefs.rpc;

import com.google.protobuf.ByteString;
import io.curvefs.access.Token;
import io.curvefs.access.TokenSource;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.proto.EnterRequest;
import io.curvefs.proto.Grant;
import java.io.IOException;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The tokens of a client, and which of them a server is shown. Once it has entered a cluster it
 * talks to no other, and to nobody without TLS. Thread-safe.
 */
public final class Passport {
  private static final int SHOWN_MAX = 16;

  /** Null: see {@link #anonymous}. */
  private final @Nullable TokenSource source;

  private final String fileSystem;

  private volatile List<Token> read = List.of();
  private volatile boolean isLoaded;

  /** Got from the cluster itself. */
  private volatile @Nullable Token taken;

  private volatile @Nullable ByteString cluster;

  /** How a connection begins. */
  enum Way {
    PLAIN,
    /** Without TLS, unless the server says that it is closed. */
    KNOCK,
    TLS
  }

  private Passport(@Nullable TokenSource source, String fileSystem) {
    this.source = source;
    this.fileSystem = fileSystem;
  }

  /**
   * @param fileSystem that is to be used: its tokens are shown first; empty: those of admins are
   */
  public static Passport of(TokenSource source, String fileSystem) {
    return new Passport(source, fileSystem);
  }

  /** With what this user has: {@code $CURVEFS_TOKEN}, else the host's token files. */
  public static Passport ofThisUser() {
    return of(TokenSource.of(null), "");
  }

  /** Without tokens, until one is {@link #take taken}. */
  public static Passport none() {
    return of(new TokenSource.Keyring(List.of()), "");
  }

  /** With TLS to whoever answers, and without a token: for fetching the first secret. */
  public static Passport anonymous() {
    return new Passport(null, "");
  }

  /** From now on this token is shown first, and connections without TLS are used no more. */
  public void take(Token token) {
    taken = token;
    cluster = token.cluster();
  }

  /** Whether the token of a cluster has been taken, or has been good there. */
  public boolean isOfCluster() {
    return cluster != null;
  }

  /** Reads the tokens, the first time and after a refusal: not for an I/O thread. */
  void load() throws RefusedException {
    if (isLoaded) {
      return;
    }
    try {
      read = source == null ? List.of() : source.read();
      isLoaded = true;
    } catch (IOException e) {
      throw new RefusedException(Refusal.BAD_TOKEN, String.valueOf(e.getMessage()));
    }
  }

  boolean isLoaded() {
    return isLoaded;
  }

  /** A better one may have been put in their place. */
  void refused() {
    isLoaded = false;
  }

  private List<Token> tokens() {
    return Stream.concat(Stream.ofNullable(taken), read.stream()).toList();
  }

  boolean hasTokens() {
    return !tokens().isEmpty();
  }

  /**
   * A token that was merely found holds a server to TLS where it names its address. Not so on
   * loopback: there nobody can stand between, and clusters come and go.
   */
  Way way(HostPort server, boolean isLoopback) {
    if (source == null || source.isGiven() || isOfCluster() || (!isLoopback && isNamed(server))) {
      return Way.TLS;
    }
    return hasTokens() ? Way.KNOCK : Way.PLAIN;
  }

  private boolean isNamed(HostPort server) {
    return tokens().stream()
        .anyMatch(token -> token.content().getServersList().contains(server.toString()));
  }

  /**
   * What a server is shown that has proved to have a certificate; null: nothing.
   *
   * @throws RefusedException when it is not of a cluster that this client has a token of
   */
  @Nullable EnterRequest shownTo(HostPort server, ByteString fingerprint) throws RefusedException {
    if (source == null) {
      return null;
    }
    if (cluster != null && !fingerprint.equals(cluster)) { // the right one may come back
      throw new RefusedException(
          Refusal.UNREACHABLE,
          ("a different cluster now responds at %s: is the disk of that metaserver's"
                  + " --data-dir mounted?")
              .formatted(server));
    }
    EnterRequest.Builder shown = EnterRequest.newBuilder();
    tokens().stream()
        .filter(token -> token.cluster().equals(fingerprint))
        .sorted(
            Comparator.comparing((Token token) -> !covers(token.grant()))
                .thenComparing(token -> token.grant().getReadOnly())
                .thenComparing(token -> -reach(token.grant())))
        .limit(SHOWN_MAX)
        .forEach(token -> shown.addTokens(token.content().getSigned()));
    if (shown.getTokensCount() > 0) {
      return shown.build();
    }
    throw source.isGiven() || isNamed(server) ? stranger(server) : missing(server);
  }

  private boolean covers(Grant grant) {
    return grant.getFileSystem() == 0 || grant.getFileSystemName().equals(fileSystem);
  }

  /** One of all file systems allows most; of two of one name, the later has the higher id. */
  private static int reach(Grant grant) {
    return grant.getFileSystem() == 0 ? Integer.MAX_VALUE : grant.getFileSystem();
  }

  /** A server has taken what it was shown. */
  void entered(ByteString fingerprint) {
    cluster = fingerprint;
  }

  /** A handshake has failed. */
  RefusedException unproved(HostPort server) {
    if (isOfCluster()) { // it has before: the token is not to blame
      return new RefusedException(
          Refusal.UNREACHABLE,
          "TLS handshake with " + server + " failed: is its metaserver running?");
    }
    return new RefusedException(
        Refusal.UNREACHABLE,
        ("the metaserver at %s does not use TLS, which the token in %s requires: if"
                + " authentication is disabled on that cluster, do not use the token")
            .formatted(server, place()));
  }

  private RefusedException stranger(HostPort server) {
    return new RefusedException(
        Refusal.BAD_TOKEN,
        ("the token in %s belongs to a different cluster than the metaserver at %s:"
                + " create one for that cluster with 'curvefs cluster token create', or use none"
                + " if its authentication is disabled. If the token worked before: is the disk of"
                + " that metaserver's --data-dir mounted?")
            .formatted(place(), server));
  }

  RefusedException missing(HostPort server) {
    return new RefusedException(
        Refusal.NO_TOKEN,
        ("authentication required: no token found for the cluster at %s; run 'curvefs"
                + " cluster token create' on a metaserver host, and put its output into %s")
            .formatted(server, place()));
  }

  private String place() {
    return source == null || source.place().isEmpty() ? "a token file" : source.place();
  }
}
