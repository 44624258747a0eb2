package io.curvefs.cli.support;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.CommandTimeouts;
import io.curvefs.client.control.KnownClusters;
import io.curvefs.client.control.MountControlClient;
import io.curvefs.client.control.MountSourceAddress;
import io.curvefs.client.control.MountTable;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.Session;
import io.curvefs.runtime.auth.TokenSource;
import io.curvefs.runtime.io.LocalHostName;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.Network;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.time.Scheduler;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParseResult;
import picocli.CommandLine.Spec;

/** Base class of commands that send requests to the metaservers. */
public abstract class MetaServerRequestCommand implements Callable<Integer> {
  private static final String LOCAL = "127.0.0.1:6700";

  @Option(
      names = "--meta",
      paramLabel = "HOST:PORT,...",
      defaultValue = "${env:CURVEFS_META}",
      description =
          "Metaserver addresses. Default: $CURVEFS_META, else the addresses in the given"
              + " token, else "
              + LOCAL)
  private @Nullable String addresses;

  @Option(
      names = "--token-file",
      paramLabel = "FILE",
      description =
          "File with an authentication token. Default: $CURVEFS_TOKEN, else this host's"
              + " token files")
  private @Nullable Path tokenFile;

  @Option(
      names = "--no-auth",
      description = "Accept a cluster without authentication, although this user has tokens.")
  private boolean noAuth;

  @Spec private @Nullable CommandSpec spec;

  private volatile boolean hasUnconfirmedChange;

  /**
   * Returns an option's value, which may also precede the subcommand: {@code cluster --meta X
   * check} uses X.
   */
  private <T> @Nullable T inheritedOption(String option, @Nullable T otherwise) {
    for (CommandSpec command = spec; command != null; command = command.parent()) {
      ParseResult parsed = command.commandLine().getParseResult();
      if (parsed != null && parsed.hasMatchedOption(option)) {
        return parsed.matchedOption(option).getValue();
      }
    }
    return otherwise;
  }

  public TokenSource tokens() {
    return TokenSource.of(tokenFile()).allowingNoAuth(allowsNoAuth());
  }

  protected @Nullable Path tokenFile() {
    return inheritedOption("--token-file", tokenFile);
  }

  protected boolean allowsNoAuth() {
    return Boolean.TRUE.equals(inheritedOption("--no-auth", noAuth));
  }

  public List<HostPort> metaservers() {
    String typed = inheritedOption("--meta", addresses);
    List<String> named = typed == null ? addressesFromToken() : HostPort.splitList(typed);
    return (named.isEmpty() ? List.of(LOCAL) : named).stream().map(HostPort::parse).toList();
  }

  private List<String> addressesFromToken() {
    try {
      return tokens().isExplicit() ? tokens().read().get(0).content().getServersList() : List.of();
    } catch (IOException e) {
      throw new IllegalArgumentException(e.getMessage(), e);
    }
  }

  /** Returns the file system that the command applies to; empty for the whole cluster. */
  public String targetFileSystem() {
    return "";
  }

  public AdminClient connect() {
    return connect(metaservers(), targetFileSystem());
  }

  private AdminClient connect(List<HostPort> servers, String fileSystem) {
    AdminClient client = new AdminClient(servers, ClientCredentials.of(tokens(), fileSystem));
    client.onUnconfirmedChange(() -> hasUnconfirmedChange = true);
    return client;
  }

  /** Whether this command has stored a change that some host may not follow yet. */
  boolean hasUnconfirmedChange() {
    return hasUnconfirmedChange;
  }

  /**
   * Whether a command must go through a mount, because this user has no token that the cluster
   * accepts for the mount's file system. False if the user has specified a token.
   */
  public boolean lacksToken(MountTable.MountEntry mount) throws IOException {
    if (tokens().isExplicit()) {
      return false;
    }
    try (AdminClient client = connectWithToken(mount)) {
      return client == null;
    }
  }

  /** Returns a client for a mount's file system, or null if this user {@link #lacksToken}. */
  public @Nullable AdminClient connectWithToken(MountTable.MountEntry mount) throws IOException {
    if (tokens().isExplicit()) {
      return connect();
    }
    if (tokens().read().isEmpty() && MountControlClient.of(mount).isAuthenticated()) {
      return null; // a container may have no route to the metaservers
    }
    MountSourceAddress source = MountSourceAddress.parse(mount.source());
    List<HostPort> servers =
        inheritedOption("--meta", null) == null ? source.servers() : metaservers();
    AdminClient client = connect(servers, source.fileSystem());
    try {
      client.route(source.fileSystem(), AdminClient.DEFAULT_TIMEOUT);
      return client;
    } catch (IOException | RuntimeException e) {
      client.close();
      if (e instanceof ErrorCodeException refusal
          && (RpcErrors.isAuthFailure(refusal) || refusal.errorCode() == ErrorCode.NOT_GRANTED)) {
        return null;
      }
      throw e;
    }
  }

  /**
   * Adds advice to the error for a missing token, and returns other errors unchanged.
   *
   * @param form the command that needs no token, such as "summary PATH"
   */
  public static ErrorCodeException suggestPathForm(ErrorCodeException failure, String form) {
    return failure.errorCode() != ErrorCode.NO_TOKEN
        ? failure
        : new ErrorCodeException(
            ErrorCode.NO_TOKEN,
            "%s. With a path in a mount, 'curvefs %s' needs no token"
                .formatted(failure.getMessage(), form));
  }

  /**
   * Opens a session, like a mount without FUSE.
   *
   * @param command the name under which the session is listed among the mounts
   */
  public MetaClient connect(String fileSystem, String command) throws IOException {
    return connect(fileSystem, command, tokens());
  }

  /** Opens a session with the given tokens instead of the command's. */
  public MetaClient connect(String fileSystem, String command, TokenSource tokens)
      throws IOException {
    try {
      return connect(fileSystem, command, tokens, false);
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.EROFS) {
        throw e;
      }
      return connect(fileSystem, command, tokens, true); // the token is read-only
    }
  }

  private MetaClient connect(
      String fileSystem, String command, TokenSource tokens, boolean readOnly)
      throws ErrorCodeException {
    try {
      return MetaClient.connect(
          metaservers(),
          fileSystem,
          Session.newBuilder()
              .setHost(LocalHostName.get())
              .setMountPoint(command)
              .setReadOnly(readOnly)
              .setPid(ProcessHandle.current().pid())
              .build(),
          MetaOptions.DEFAULTS.with(tokens),
          CommandTimeouts.SHORT_TIMEOUT,
          Scheduler.SYSTEM,
          Network.TCP,
          new SimpleMeterRegistry());
    } catch (ErrorCodeException e) {
      throw KnownClusters.ofThisUser()
          .explain(e, metaservers(), ClientCredentials.of(tokens, fileSystem));
    }
  }

  /** Whether an argument cannot be the name of a file system. */
  protected static boolean isPath(String argument) {
    return argument.contains("/") || argument.equals(".") || argument.equals("..");
  }
}
