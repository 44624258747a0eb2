package io.curvefs.cli.source;

import io.curvefs.cli.fs.BucketAddressingOption;
import io.curvefs.cli.fs.BucketCredentialOptions;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.S3Prefix;
import io.curvefs.objectstore.s3.AddressingStyleDetector;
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
 * from a registered source that contains the URL, or else from the file system's own bucket. Stored
 * keys are only ever used for the endpoint that they were stored for.
 */
public final class SourceAccessOptions {
  @Option(
      names = "--endpoint",
      paramLabel = "URL",
      description =
          "S3 endpoint of the source; '' for AWS. Default: that of the registered source, else"
              + " that of the file system's bucket")
  private @Nullable String endpoint;

  @Option(
      names = "--region",
      paramLabel = "REGION",
      description = "S3 region of the source. Default: as for --endpoint, else us-east-1")
  private @Nullable String region;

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
  public ImportSource resolve(Routing latest, S3Prefix url) throws IOException {
    FileSystem fileSystem = latest.getFileSystem();
    SourceRegistryClient.requireSupport(latest);
    String service = endpointOf(fileSystem, url);
    Optional<ImportSource> registered =
        ImportSources.covering(fileSystem, service, url.bucket(), url.prefix());
    ImportSource base = registered.orElseGet(() -> unregistered(fileSystem, service, url));
    ImportSource.Builder source = base.toBuilder();
    applyTo(source);
    if (!source.build().equals(base)) { // other options for a part of a source make a new one
      source.setPrefix(url.prefix());
    }
    S3Location location = S3Location.of(source.build());
    if (source.getStore().hasVirtualHost()) {
      AddressingStyleDetector.probe(location, url.prefix());
    } else {
      S3Location detected = AddressingStyleDetector.detect(location, url.prefix());
      source.getStoreBuilder().setVirtualHost(detected.virtualHost());
    }
    return source.setId(ImportSources.id(service, url.bucket(), source.getPrefix())).build();
  }

  private String endpointOf(FileSystem fileSystem, S3Prefix url) {
    if (endpoint != null) {
      return endpoint;
    }
    List<ImportSource> registered =
        fileSystem.getSourcesList().stream()
            .filter(source -> source.getStore().getBucket().equals(url.bucket()))
            .filter(source -> url.prefix().startsWith(source.getPrefix()))
            .toList();
    if (registered.isEmpty()) {
      return fileSystem.getObjectStore().getEndpoint();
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
            ? own.toBuilder().clearVirtualHost().clearOptions().clearUploadChecksum()
            : ObjectStoreConfig.newBuilder().setRegion("us-east-1");
    return ImportSource.newBuilder()
        .setStore(store.setEndpoint(service).setBucket(url.bucket()))
        .setPrefix(url.prefix())
        .setInheritsKeys(isOwnService)
        .build();
  }

  private void applyTo(ImportSource.Builder source) {
    // $CURVEFS_SECRET_KEY alone may have been meant for another command.
    boolean hasKeys =
        Stream.of("--access-key", "--secret-key")
            .anyMatch(command.commandLine().getParseResult()::hasMatchedOption);
    if (hasKeys && anonymous) {
      throw new IllegalArgumentException("give either --anonymous or keys, not both");
    }
    if (hasKeys) {
      keys.requirePair();
    }
    ObjectStoreConfig.Builder store = source.getStoreBuilder();
    if (hasKeys || anonymous) {
      store.setAccessKey(keys.access()).setSecretKey(hasKeys ? keys.secret() : "");
      source.setAnonymous(anonymous).clearInheritsKeys();
    }
    if (region != null) {
      store.setRegion(region);
    }
    Boolean virtualHost = addressing.virtualHost();
    if (virtualHost != null) {
      store.setVirtualHost(virtualHost);
    }
    if (Boolean.TRUE.equals(requesterPays)) {
      store.getOptionsBuilder().setRequesterPays(true);
    } else if (requesterPays != null) {
      store.clearOptions();
    }
    if (source.getAnonymous() && store.getOptions().getRequesterPays()) {
      throw new IllegalArgumentException(
          "Requester Pays needs credentials: give keys instead of --anonymous, or --no-requester-pays");
    }
  }
}
