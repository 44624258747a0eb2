package io.curvefs.cli.source;

import io.curvefs.admin.fs.SourceRegistryClient;
import io.curvefs.admin.inspect.SourceCommandLines;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.CommandTimeouts;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.admin.support.SettingsWait;
import io.curvefs.admin.support.TimeFormat;
import io.curvefs.cli.support.FileSystemArgumentCommand;
import io.curvefs.cli.support.ShareKeysOption;
import io.curvefs.cli.terminal.ProgressLine;
import io.curvefs.cli.terminal.TextTable;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.S3Prefix;
import io.curvefs.objectstore.s3.S3PrefixListing;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.Routing;
import io.curvefs.proto.SourceUsers;
import io.curvefs.runtime.auth.AccessToken;
import io.curvefs.slice.ImportSources;
import java.io.IOException;
import java.util.Comparator;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Manages the buckets and prefixes from which a file system has imported files. */
@Command(
    name = "source",
    description = {
      "Manage the sources of imported files, and their credentials.",
      "A source is a prefix in a bucket. 'curvefs import' registers it."
    },
    synopsisSubcommandLabel = "COMMAND",
    subcommands = {
      SourceCommand.SourceListCommand.class,
      SourceCommand.SourceSetCommand.class,
      SourceCommand.SourceRemoveCommand.class
    })
public final class SourceCommand {
  private static final String URL_LABEL = "s3://BUCKET/PREFIX";

  private static final String URL_HELP = "The source, as 'curvefs source list' shows it.";

  static String describe(ImportSource source) {
    return TerminalEscaper.escape(ImportSources.url(source))
        + " at "
        + S3Location.of(source.getStore()).display();
  }

  @Command(name = "list", description = "List a file system's sources. Never shows their keys.")
  static final class SourceListCommand extends FileSystemArgumentCommand {
    @Option(names = "--json", description = "Print JSON.")
    private boolean json;

    @Override
    public Integer call() throws IOException {
      List<ImportSource> sources;
      try (AdminClient client = connect()) {
        sources =
            client
                .route(name, CommandTimeouts.SHORT_TIMEOUT)
                .getFileSystem()
                .getSourcesList()
                .stream()
                .sorted(Comparator.comparing(ImportSources::url))
                .toList();
      }
      if (json) {
        JsonOutput.print(sources.stream().map(SourceListCommand::toJson).toList());
        return 0;
      }
      TextTable table =
          new TextTable("SOURCE", "ENDPOINT", "CREDENTIALS", "ID", "OPEN TO", "TOKEN");
      for (ImportSource source : sources) {
        table.row(
            ImportSources.url(source),
            S3Location.of(source.getStore()).display(),
            credentials(source)
                + (source.getStore().getOptions().getRequesterPays() ? ", requester pays" : ""),
            source.getId(),
            SourceUserOptions.describe(source.getUsers()),
            source.getToken() == 0 ? "admin" : AccessToken.idText(source.getToken()));
      }
      System.out.print(table);
      return 0;
    }

    private static JsonObject toJson(ImportSource source) {
      return new JsonObject()
          .with("id", source.getId())
          .with("url", ImportSources.url(source))
          .with("bucket", source.getStore().getBucket())
          .with("prefix", source.getPrefix())
          .with("endpoint", source.getStore().getEndpoint())
          .with("region", source.getStore().getRegion())
          .with("credentials", credentials(source))
          .with("requester_pays", source.getStore().getOptions().getRequesterPays())
          .with(
              "allowed_uids",
              source.getUsers().getUidsList().stream().map(Integer::toUnsignedLong).toList())
          .with(
              "allowed_gids",
              source.getUsers().getGidsList().stream().map(Integer::toUnsignedLong).toList())
          .with("token", source.getToken() == 0 ? "admin" : AccessToken.idText(source.getToken()))
          .with("created", TimeFormat.instant(source.getCreated()).toString());
    }

    private static String credentials(ImportSource source) {
      if (source.getAnonymous()) {
        return source.getProfile().isEmpty() ? "anonymous" : "profile:" + source.getProfile();
      }
      if (source.getInheritsKeys()) {
        return "inherited";
      }
      return source.getStore().getAccessKey().isEmpty() ? "chain" : "keys";
    }
  }

  @Command(
      name = "set",
      description = {
        "Register a source, open it to users, replace its credentials, or move it.",
        "The source is listed with the new credentials first.",
        "A move first reads a sample of the source's objects at the new location."
      })
  static final class SourceSetCommand extends FileSystemArgumentCommand {
    @Parameters(index = "1", paramLabel = URL_LABEL, description = URL_HELP)
    private String url;

    @Mixin private SourceAccessOptions access;

    @Mixin private SourceMoveOptions move;

    @Mixin private SourceUserOptions users;

    @Mixin private ShareKeysOption shareKeys;

    @Override
    public Integer call() throws IOException {
      S3Prefix typed = S3Prefix.parse(url);
      try (AdminClient client = shareKeys.appliedTo(connect())) {
        Routing latest = client.route(name, CommandTimeouts.SHORT_TIMEOUT);
        if (move.isMove()) {
          if (users.isGiven()) {
            throw new IllegalArgumentException(
                "move a source and change its users in two commands");
          }
          move.move(client, latest.getFileSystem(), typed, access);
          return 0;
        }
        if (users.removes()) {
          requireRegistered(latest.getFileSystem(), typed, access.endpoint());
        }
        ImportSource source = resolve(latest, typed);
        if (users.removes()) { // a profile may have named another endpoint
          requireRegistered(latest.getFileSystem(), typed, source.getStore().getEndpoint());
        }
        ImportSource registered =
            ImportSources.covering(
                    latest.getFileSystem(),
                    source.getStore().getEndpoint(),
                    typed.bucket(),
                    typed.prefix())
                .orElse(null);
        if (registered != null
            && !registered.getPrefix().equals(typed.prefix())
            && users.isGiven()) {
          // A part of a source is opened as a source of its own, with the same credentials.
          source = source.toBuilder().setPrefix(typed.prefix()).build();
          registered = null;
        }
        if (registered != null && !registered.getPrefix().equals(typed.prefix())) {
          throw new IOException(
              "%s is part of the source %s: name that one"
                  .formatted(typed, ImportSources.url(registered)));
        }
        if (registered == null) {
          checkObjects(S3Location.of(source, latest.getFileSystem().getObjectStore()), typed);
        }
        SourceUsers before =
            registered == null ? SourceUsers.getDefaultInstance() : registered.getUsers();
        ImportSource stored =
            users.isGiven()
                ? SourceRegistryClient.put(client, name, source, users.applyTo(before))
                : SourceRegistryClient.put(client, name, source);
        new SettingsWait(client).forServersAndMounts(name);
        SourceRegistryClient.warnIfLimitedToToken(latest.getFileSystem(), stored);
        if (registered == null) {
          System.out.println("registered " + describe(stored) + " as a new source");
          suggestMove(latest.getFileSystem(), stored);
        } else if (stored.equals(registered)) {
          System.out.println(
              describe(stored) + " is unchanged" + (users.isGiven() ? "" : ", and can be listed"));
        } else {
          System.out.println("updated " + describe(stored));
        }
        if (users.removes()) {
          requireClosed(
              client.route(name, CommandTimeouts.SHORT_TIMEOUT).getFileSystem(), stored, before);
        }
      }
      return 0;
    }

    /** A removal never registers a source. */
    private void requireRegistered(FileSystem fileSystem, S3Prefix typed, @Nullable String endpoint)
        throws IOException {
      if (!SourceRegistryClient.matching(fileSystem, typed, endpoint).isEmpty()) {
        return;
      }
      SourceUsers removed = users.removed();
      List<String> grants =
          fileSystem.getSourcesList().stream()
              .map(ImportSources::location)
              .filter(location -> location.getBucket().equals(typed.bucket()))
              .distinct()
              .map(
                  location ->
                      ImportSources.at(
                          ImportSource.newBuilder().setPrefix(typed.prefix()).build(), location))
              .flatMap(part -> RemainingGrants.find(fileSystem, part, removed).stream())
              .toList();
      throw grants.isEmpty()
          ? SourceRegistryClient.noSuchSource(fileSystem, typed, endpoint)
          : new IOException(
              "nothing was changed, because %s is not a source%s: %s. Remove that grant, and open the parts that should stay open"
                  .formatted(
                      typed,
                      endpoint == null ? "" : " at that endpoint",
                      String.join("; ", grants)));
    }

    /** Runs after the change, so that one mistyped name does not leave the others their access. */
    private void requireClosed(FileSystem fileSystem, ImportSource source, SourceUsers before)
        throws IOException {
      SourceUsers removed = users.removed();
      SourceUsers absent = SourceUserOptions.without(removed, before);
      if (!absent.equals(SourceUsers.getDefaultInstance())) {
        System.err.printf(
            "curvefs: warning: %s had no grant for %s, and is open to %s%n",
            TerminalEscaper.escape(ImportSources.url(source)),
            SourceUserOptions.describe(absent),
            source.hasUsers() ? SourceUserOptions.describe(source.getUsers()) : "nobody");
      }
      List<String> problems = RemainingGrants.find(fileSystem, source, removed);
      if (!problems.isEmpty()) {
        throw new IOException(
            "%s: see 'curvefs source list %s'".formatted(String.join("; ", problems), name));
      }
    }

    /** An empty prefix may be filled later, but one that looks like a pattern is a mistake. */
    private static void checkObjects(S3Location source, S3Prefix typed) throws IOException {
      try (S3PrefixListing listing = S3PrefixListing.open(source, typed.prefix(), false, 1)) {
        if (!listing.isEmpty()) {
          return;
        }
      }
      String problem = "there are no objects under " + typed;
      if (typed.prefix().contains("*")) {
        throw new IOException(
            problem + ": a source is a directory with all that is below it, so leave out the '*'");
      }
      System.err.println(
          "curvefs: warning: " + TerminalEscaper.escape(problem) + ": check the prefix");
    }

    /** Changing only the users does not contact the source, so that it can always be closed. */
    private ImportSource resolve(Routing latest, S3Prefix typed) throws IOException {
      if (users.isGiven() && !access.changesAccess()) {
        FileSystem fileSystem = latest.getFileSystem();
        if (!SourceRegistryClient.matching(fileSystem, typed, access.endpoint()).isEmpty()) {
          return SourceRegistryClient.find(fileSystem, typed, access.endpoint()).get(0);
        }
      }
      return access.resolve(latest, typed);
    }

    private void suggestMove(FileSystem before, ImportSource added) {
      for (ImportSource other : before.getSourcesList()) {
        if (ImportSources.url(other).equals(ImportSources.url(added))) {
          System.out.printf(
              "existing files still read %s; to move them too, run:%n  %s%n",
              describe(other),
              SourceCommandLines.move(name, other, added.getStore().getEndpoint()));
        }
      }
    }
  }

  @Command(
      name = "remove",
      description = {
        "Remove a source that no file refers to, and its credentials.",
        "Reads the chunk metadata of all files. The objects in the source are not touched."
      })
  static final class SourceRemoveCommand extends FileSystemArgumentCommand {
    @Parameters(index = "1", paramLabel = URL_LABEL, description = URL_HELP)
    private String url;

    @Option(
        names = "--endpoint",
        paramLabel = "URL",
        description = "S3 endpoint of the source, if it is registered at several; '' for AWS.")
    private @Nullable String endpoint;

    @Override
    public Integer call() throws IOException {
      S3Prefix typed = S3Prefix.parse(url);
      try (AdminClient client = connect();
          ProgressLine progress = new ProgressLine()) {
        FileSystem fileSystem = client.route(name, CommandTimeouts.SHORT_TIMEOUT).getFileSystem();
        List<ImportSource> sources = SourceRegistryClient.find(fileSystem, typed, endpoint);
        SourceRegistryClient.remove(
            client, fileSystem, sources, rows -> progress.show("checked " + rows + " chunks"));
        progress.clear();
        System.out.println("removed the source " + describe(sources.get(0)));
        FileSystem after = client.route(name, CommandTimeouts.SHORT_TIMEOUT).getFileSystem();
        for (String grant :
            RemainingGrants.find(after, sources.get(0), sources.get(0).getUsers())) {
          System.err.println("curvefs: warning: " + TerminalEscaper.escape(grant));
        }
      }
      return 0;
    }
  }
}
