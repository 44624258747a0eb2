package io.curvefs.cli.cluster;

import io.curvefs.admin.cluster.SourceTokenWarnings;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.CommandTimeouts;
import io.curvefs.admin.support.DurationFormat;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.admin.support.SettingsWait;
import io.curvefs.cli.support.MetaServerRequestCommand;
import io.curvefs.cli.support.ShareKeysOption;
import io.curvefs.cli.terminal.TextTable;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.Grant;
import io.curvefs.proto.IssuedToken;
import io.curvefs.proto.KeyStatus;
import io.curvefs.proto.ListTokensRequest;
import io.curvefs.runtime.auth.AccessToken;
import io.curvefs.runtime.auth.GrantChecks;
import io.curvefs.runtime.auth.TokenSource.Keyring;
import java.io.IOException;
import java.nio.file.FileSystemException;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.time.Instant;
import java.util.Comparator;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Parent of the commands that manage authentication tokens. */
@Command(
    name = "token",
    description = "Create, list and revoke the tokens that mounts and commands authenticate with.",
    subcommands = {
      TokenCommand.CreateToken.class,
      TokenCommand.ListTokens.class,
      TokenCommand.RevokeToken.class
    })
final class TokenCommand {

  static AccessToken create(AdminClient client, Grant.Builder grant, String note)
      throws IOException {
    grant.setId(AccessToken.randomId(new SecureRandom()));
    IssuedToken.Builder wanted = IssuedToken.newBuilder().setGrant(grant).setNote(note);
    return AccessToken.parse(
        client
            .callCoordinator(
                CoordinateRequest.newBuilder().setCreateToken(wanted), CommandTimeouts.LONG)
            .getToken());
  }

  static CoordinateReply list(AdminClient client) throws IOException {
    return client.callCoordinator(
        CoordinateRequest.newBuilder().setListTokens(ListTokensRequest.getDefaultInstance()));
  }

  private static JsonObject toJson(Grant grant) {
    return new JsonObject()
        .with("id", AccessToken.idText(grant.getId()))
        .withIf(grant.getFileSystem() != 0, "file_system", grant.getFileSystemName())
        .with("read_only", grant.getReadOnly())
        .withIf(grant.getExpires() != 0, "expires", time(grant.getExpires()));
  }

  private static String time(long seconds) {
    return Instant.ofEpochSecond(seconds).toString();
  }

  @Command(
      name = "create",
      description = {
        "Create a token and print it. It is one line and is shown only once. Store it, with mode"
            + " 600, in a host's /etc/curvefs/tokens or in a file named by --token-file or the"
            + " mount option token_file. $CURVEFS_TOKEN can hold it too.",
        "Say what it allows with --fs, --read-only or both, or with --admin."
      })
  static final class CreateToken extends MetaServerRequestCommand {
    @Option(
        names = "--fs",
        paramLabel = "NAME",
        description = "Restrict the token to this file system.")
    private @Nullable String fileSystem;

    @Option(
        names = "--read-only",
        description = "Allow no changes; the token can only mount with -o ro.")
    private boolean readOnly;

    @Option(
        names = "--admin",
        description = "Allow everything in the whole cluster, as a metaserver needs.")
    private boolean admin;

    @Option(
        names = "--output",
        paramLabel = "FILE",
        description = "Append the token to this file, with mode 600, instead of printing it.")
    private @Nullable Path output;

    @Option(
        names = "--expires",
        paramLabel = "TIME",
        description = "Lifetime, such as 12h or 30d. Default: never expires")
    private @Nullable String expires;

    @Option(
        names = "--note",
        paramLabel = "TEXT",
        description = "A note for 'token list', such as the owner.")
    private String note = "";

    @Mixin private ShareKeysOption shareKeys;

    @Option(names = "--json", description = "Print JSON.")
    private boolean json;

    @Override
    public Integer call() throws IOException {
      requireOneScope();
      Grant.Builder grant = Grant.newBuilder().setReadOnly(readOnly);
      if (fileSystem != null) {
        if (fileSystem.isEmpty()) { // an unset shell variable must not create an admin token
          throw new IllegalArgumentException(
              "--fs needs the name of a file system: 'curvefs fs list' shows them");
        }
        grant.setFileSystemName(fileSystem);
      }
      if (expires != null) {
        grant.setExpires(
            Instant.now().getEpochSecond() + DurationFormat.seconds("--expires", expires));
      }
      try (AdminClient client = shareKeys.appliedTo(connect())) {
        if (output != null) { // first, so that a failure leaves no token that was never saved
          prepare(output);
        }
        AccessToken token = create(client, grant, note);
        SourceTokenWarnings.print(
            SourceTokenWarnings.find(client, grant.getFileSystemName(), any -> true));
        deliver(token);
      }
      return 0;
    }

    private void requireOneScope() {
      boolean isRestricted = fileSystem != null || readOnly;
      if (admin && isRestricted) {
        throw new IllegalArgumentException(
            "--admin allows everything, so it excludes --fs and --read-only: leave out --admin");
      }
      if (!admin && !isRestricted) {
        throw new IllegalArgumentException(
            "say what the token allows: 'curvefs cluster token create --fs NAME' lets a host mount"
                + " one file system, and --read-only lets it only read. For a metaserver or an"
                + " administrator, give --admin");
      }
    }

    private static void prepare(Path file) throws IOException {
      try {
        Keyring.createPrivate(file);
      } catch (FileSystemException e) {
        throw new IOException(
            "cannot write %s, so no token was created: choose another --output, or use sudo"
                .formatted(file),
            e);
      }
    }

    private void deliver(AccessToken token) throws IOException {
      String id = AccessToken.idText(token.grant().getId());
      if (output != null) {
        Keyring.append(output, token, (id + " " + note).strip());
      }
      if (json) {
        JsonObject described = toJson(token.grant());
        JsonOutput.print(
            output == null
                ? described.with("token", token.text())
                : described.with("file", output.toString()));
      } else {
        System.out.println(output == null ? token.text() : "token " + id + " saved in " + output);
      }
    }
  }

  @Command(name = "list", description = "List the tokens, without their secrets.")
  static final class ListTokens extends MetaServerRequestCommand {
    @Option(names = "--json", description = "Print JSON.")
    private boolean json;

    @Override
    public Integer call() throws IOException {
      CoordinateReply reply;
      try (AdminClient client = connect()) {
        reply = list(client);
      }
      KeyStatus key = reply.getKeyStatus();
      List<IssuedToken> tokens =
          reply.getTokensList().stream()
              .sorted(Comparator.comparing(IssuedToken::getCreated))
              .toList();
      if (json) {
        JsonOutput.print(
            tokens.stream()
                .map(
                    token ->
                        toJson(token.getGrant())
                            .with("state", state(token, key))
                            .with("created", time(token.getCreated()))
                            .with("note", token.getNote()))
                .toList());
        return 0;
      }
      TextTable table = new TextTable("ID", "FOR", "MAY", "STATE", "CREATED", "EXPIRES", "NOTE");
      for (IssuedToken token : tokens) {
        Grant grant = token.getGrant();
        table.row(
            AccessToken.idText(grant.getId()),
            grant.getFileSystem() == 0 ? "(cluster)" : grant.getFileSystemName(),
            grant.getReadOnly() ? "read" : "write",
            state(token, key),
            time(token.getCreated()),
            grant.getExpires() == 0 ? "never" : time(grant.getExpires()),
            token.getNote());
      }
      System.out.print(table);
      return 0;
    }

    private static String state(IssuedToken token, KeyStatus key) {
      if (token.getRevoked()) {
        return "revoked";
      }
      if (GrantChecks.hasExpired(token.getGrant(), Instant.now().getEpochSecond())) {
        return "expired";
      }
      int rotations = key.getGeneration() - token.getGrant().getKeyGeneration();
      if (rotations <= 0) {
        return "valid";
      }
      return rotations == 1 && key.getOldTokensUntil() != 0 ? "old" : "retired";
    }
  }

  @Command(
      name = "revoke",
      description = {
        "Revoke a token. Takes effect at once, but a mount may open cached files for another 10 s.",
        "Its holder may still have a bucket's keys: rotate them too, with 'curvefs fs set'."
      })
  static final class RevokeToken extends MetaServerRequestCommand {
    @Parameters(
        index = "0",
        paramLabel = "ID",
        description = "The ID from 'token list', or the token itself.")
    private String named = "";

    @Override
    public Integer call() throws IOException {
      long id = id();
      try (AdminClient client = connect()) {
        // first, because the command may revoke its own token
        List<String> warnings = SourceTokenWarnings.find(client, "", token -> token == id);
        client.callCoordinator(CoordinateRequest.newBuilder().setRevokeToken(id));
        new SettingsWait(client).forRevocation();
        SourceTokenWarnings.print(warnings);
      }
      System.out.println("token " + AccessToken.idText(id) + " is revoked");
      return 0;
    }

    private long id() {
      try {
        return named.matches("\\p{XDigit}{1,15}")
            ? Long.parseLong(named, 16)
            : AccessToken.parse(named).grant().getId();
      } catch (IllegalArgumentException e) {
        throw new IllegalArgumentException(
            "not a token or a token ID: 'curvefs cluster token list' shows the IDs", e);
      }
    }
  }
}
