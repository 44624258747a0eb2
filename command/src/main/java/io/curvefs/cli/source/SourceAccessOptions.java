package io.curvefs.cli.source;

import io.curvefs.admin.fs.BucketResolver;
import io.curvefs.admin.fs.SourceRegistryClient;
import io.curvefs.cli.fs.BucketAddressingOption;
import io.curvefs.cli.fs.BucketCredentialOptions;
import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.S3Prefix;
import io.curvefs.objectstore.s3.SourcePolicy;
import io.curvefs.objectstore.s3.credentials.AwsSettings;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.Routing;
import io.curvefs.slice.ImportSources;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

/**
 * The options that say where an import source is and how to read it. What they leave open is taken
 * from a registered source that contains the URL, the file system's own bucket or the AWS settings.
 * Stored keys are used for another endpoint only if their source moves there.
 */
public final class SourceAccessOptions {
  @Option(
      names = "--endpoint",
      paramLabel = "URL",
      description =
          "S3 endpoint of the source; '' for AWS. Default: that of the registered source, else"
              + " that of the file system if it has the bucket, else that of your AWS settings")
  private @Nullable String endpoint;

  @Option(
      names = "--region",
      paramLabel = "REGION",
      description = "S3 region of the source. Default: detected")
  private @Nullable String region;

  @Option(
      names = "--profile",
      paramLabel = "NAME",
      description =
          "AWS profile with the endpoint and the credentials. Mounts need a profile of this name"
              + " too, unless you pass --store-keys.")
  private @Nullable String profile;

  @Option(
      names = "--store-keys",
      description =
          "Store the keys of your AWS profile or environment in the cluster, which passes them to"
              + " mounts.")
  private boolean storesKeys;

  @Mixin private BucketAddressingOption addressing;

  @Mixin private BucketCredentialOptions keys;

  @Option(names = "--anonymous", description = "Read a public bucket without credentials.")
  private boolean anonymous;

  @Option(
      names = "--requester-pays",
      negatable = true,
      description =
          "Accept the charges of a Requester Pays bucket, also for the reads of all mounts.")
  private @Nullable Boolean requesterPays;

  @Spec(Spec.Target.MIXEE)
  private CommandSpec command;

  /**
   * Returns the source from which the URL is read, after checking that it can be listed. Registers
   * nothing.
   *
   * @param latest the file system's routing, which has the keys
   */
  ImportSource resolve(Routing latest, S3Prefix url) throws IOException {
    return resolve(latest, url, true);
  }

  /**
   * Like {@link #resolve(Routing, S3Prefix)}, but without --endpoint it does not sign with this
   * user's credentials for an endpoint that the holder of another token has chosen.
   */
  public ImportSource resolveForImport(Routing latest, S3Prefix url) throws IOException {
    return resolve(latest, url, false);
  }

  private ImportSource resolve(Routing latest, S3Prefix url, boolean isSet) throws IOException {
    FileSystem fileSystem = latest.getFileSystem();
    SourceRegistryClient.requireBucket(latest);
    BucketResolver resolver = new BucketResolver(endpoint, region, profile);
    String named = resolver.namedEndpoint();
    return resolver.locate(
        fileSystem,
        named != null ? named : registeredEndpoint(fileSystem, url),
        (service, usesSettings) ->
            resolveAt(resolver, fileSystem, url, service, usesSettings, isSet));
  }

  private ImportSource resolveAt(
      BucketResolver resolver,
      FileSystem fileSystem,
      S3Prefix url,
      String chosen,
      boolean usesSettings,
      boolean isSet)
      throws IOException {
    ObjectStoreConfig own = fileSystem.getObjectStore();
    // An empty endpoint stays if a source's id or the file system's keys depend on it.
    boolean isStored =
        ImportSources.covering(fileSystem, chosen, url.bucket(), url.prefix()).isPresent()
            || (ImportSources.isSameEndpoint(own.getEndpoint(), chosen)
                && !own.getAccessKey().isEmpty()
                && !usesSettings
                && !hasCredentialOption());
    String service = isStored ? chosen : resolver.expand(chosen);
    Optional<ImportSource> registered =
        ImportSources.covering(fileSystem, service, url.bucket(), url.prefix());
    ImportSource base = registered.orElseGet(() -> unregistered(fileSystem, service, url));
    ImportSource.Builder source = base.toBuilder();
    if (hasCredentialOption() || usesSettings) {
      setCredentials(source, credentials(resolver.settings()));
    }
    applyTo(source);
    if (!isSet && resolver.namedEndpoint() == null) {
      SourcePolicy.DEFAULT.require(fileSystem, source.build());
    }
    S3Location found =
        resolver.probe(
            S3Location.of(source.build(), own),
            url.prefix(),
            registered.isPresent() || base.getInheritsKeys(),
            !source.getStore().hasVirtualHost());
    source.getStoreBuilder().setEndpoint(found.endpoint()).setRegion(found.region());
    if (!source.build().equals(base)) { // other options for a part of a source make a new one
      source.setPrefix(url.prefix()).clearToken();
    } else if (isSet) {
      source.clearToken(); // the coordinator then records this command's token
    }
    source.getStoreBuilder().setVirtualHost(found.virtualHost());
    return source.setId(ImportSources.idIn(fileSystem, source.build())).build();
  }

  /** Returns the value of {@code --endpoint}, if it was given. */
  public @Nullable String endpoint() {
    return endpoint;
  }

  /** Whether any option but {@code --endpoint}, which only selects a source, was given. */
  public boolean changesAccess() {
    return hasCredentialOption()
        || profile != null
        || region != null
        || requesterPays != null
        || addressing.virtualHost() != null;
  }

  /**
   * Returns a registered source at another location, after checking that it can be listed there. It
   * keeps its credentials unless the options give others. Changes nothing.
   */
  ImportSource movedTo(
      FileSystem fileSystem, ImportSource registered, String service, String bucket)
      throws IOException {
    BucketResolver resolver = new BucketResolver(service, region, profile);
    ImportSource.Builder source = registered.toBuilder().clearToken();
    ObjectStoreConfig.Builder store = source.getStoreBuilder();
    if (!service.equals(store.getEndpoint())) {
      store.setEndpoint(service.isEmpty() ? S3Location.awsEndpoint(store.getRegion()) : service);
    }
    store.setBucket(bucket).clearVirtualHost();
    if (hasCredentialOption() || profile != null) {
      setCredentials(source, credentials(resolver.settings()));
    } else if (inheritsAt(fileSystem.getObjectStore(), registered, service)) {
      ObjectStoreConfig own = fileSystem.getObjectStore();
      source.setInheritsKeys(true);
      store.setAccessKey(own.getAccessKey()).setSecretKey(own.getSecretKey());
    }
    applyTo(source);
    S3Location found =
        resolver.probe(
            S3Location.of(source.build(), fileSystem.getObjectStore()),
            source.getPrefix(),
            true,
            !store.hasVirtualHost());
    store
        .setEndpoint(found.endpoint())
        .setRegion(found.region())
        .setVirtualHost(found.virtualHost());
    return source.build();
  }

  /** A source that its file system has left behind has a copy of the keys that it inherited. */
  private static boolean inheritsAt(ObjectStoreConfig own, ImportSource source, String service) {
    return !ImportSources.isSameEndpoint(source.getStore().getEndpoint(), service)
        && ImportSources.isSameEndpoint(own.getEndpoint(), service)
        && !own.getAccessKey().isEmpty()
        && source.getStore().getAccessKey().equals(own.getAccessKey());
  }

  private static @Nullable String registeredEndpoint(FileSystem fileSystem, S3Prefix url) {
    List<ImportSource> registered =
        fileSystem.getSourcesList().stream()
            .filter(source -> source.getStore().getBucket().equals(url.bucket()))
            .filter(source -> url.prefix().startsWith(source.getPrefix()))
            .toList();
    if (registered.isEmpty()) {
      return null;
    }
    String first = registered.get(0).getStore().getEndpoint();
    for (ImportSource other : registered) {
      if (!ImportSources.isSameEndpoint(first, other.getStore().getEndpoint())) {
        throw SourceRegistryClient.ambiguous(url);
      }
    }
    return first;
  }

  private static ImportSource unregistered(FileSystem fileSystem, String service, S3Prefix url) {
    ObjectStoreConfig own = fileSystem.getObjectStore();
    boolean isOwnService = ImportSources.isSameEndpoint(own.getEndpoint(), service);
    ObjectStoreConfig.Builder store =
        isOwnService
            ? own.toBuilder()
                .clearVirtualHost()
                .clearOptions()
                .clearUploadChecksum()
                .clearBatchDeleteError()
            : ObjectStoreConfig.newBuilder().setRegion(BucketResolver.DEFAULT_REGION);
    return ImportSource.newBuilder()
        .setStore(store.setEndpoint(service).setBucket(url.bucket()))
        .setPrefix(url.prefix())
        .setInheritsKeys(isOwnService)
        .build();
  }

  /** Ignores $CURVEFS_SECRET_KEY, which alone may have been meant for another command. */
  private boolean hasKeys() {
    return Stream.of("--access-key", "--secret-key")
        .anyMatch(command.commandLine().getParseResult()::hasMatchedOption);
  }

  private boolean hasCredentialOption() {
    return hasKeys() || anonymous || storesKeys;
  }

  private S3Credentials credentials(AwsSettings settings) {
    if (!anonymous) {
      return storesKeys
          ? keys.keysToStore(settings)
          : hasKeys() ? keys.credentials() : settings.credentials();
    }
    if (hasKeys() || storesKeys) {
      throw new IllegalArgumentException("give either --anonymous or keys, not both");
    }
    return S3Credentials.anonymous();
  }

  private static void setCredentials(ImportSource.Builder source, S3Credentials credentials) {
    source
        .clearInheritsKeys()
        .clearProfile()
        .setAnonymous(credentials instanceof S3Credentials.Anonymous);
    source.getStoreBuilder().clearAccessKey().clearSecretKey();
    if (credentials instanceof S3Credentials.StaticKeys pair) {
      source.getStoreBuilder().setAccessKey(pair.accessKey()).setSecretKey(pair.secretKey());
    } else if (credentials instanceof S3Credentials.Profile named) {
      // A source with a profile is stored as anonymous, so nothing signs with the credential chain.
      source.setProfile(named.name()).setAnonymous(true);
    }
  }

  private void applyTo(ImportSource.Builder source) {
    ObjectStoreConfig.Builder store = source.getStoreBuilder();
    Boolean virtualHost = addressing.virtualHost();
    if (virtualHost != null) {
      store.setVirtualHost(virtualHost);
    }
    if (Boolean.TRUE.equals(requesterPays)) {
      store.getOptionsBuilder().setRequesterPays(true);
    } else if (requesterPays != null) {
      store.clearOptions();
    }
    if (source.getAnonymous()
        && source.getProfile().isEmpty()
        && store.getOptions().getRequesterPays()) {
      throw new IllegalArgumentException(
          "Requester Pays needs credentials: give keys instead of --anonymous, or"
              + " --no-requester-pays");
    }
  }
}
