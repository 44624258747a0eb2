package io.curvefs.cli.fs;

import io.curvefs.admin.fs.BucketResolver;
import io.curvefs.admin.fs.ReplicaCheck;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.SettingsWait;
import io.curvefs.cli.support.MetaServerRequestCommand;
import io.curvefs.cli.support.ShareKeysOption;
import io.curvefs.metaserver.store.UnownedBucketMarker;
import io.curvefs.objectstore.BucketProbe;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.S3Prefix;
import io.curvefs.objectstore.s3.AddressingStyleDetector;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.objectstore.s3.S3ObjectStore;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.PutSiteRequest;
import io.curvefs.proto.Routing;
import io.curvefs.proto.Site;
import io.curvefs.slice.Sites;
import java.io.IOException;
import java.time.Duration;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Adds a site to a file system, or replaces its settings. */
@Command(
    name = "add",
    description = {
      "Add a site to a file system. Its endpoint and its replica are checked first.",
      "With --replace, the options replace all settings of an existing site."
    })
final class SiteAddCommand extends MetaServerRequestCommand {
  private static final String SECRET_VARIABLE = "CURVEFS_REPLICA_SECRET_KEY";
  private static final S3ConnectionLimits LIMITS =
      S3ConnectionLimits.DEFAULTS.withTotalTimeout(Duration.ofSeconds(5));

  @Parameters(index = "0", paramLabel = "NAME", description = "Site name.")
  private String name = "";

  @Option(names = "--fs", paramLabel = "NAME", required = true, description = "File system name.")
  private String fileSystemName = "";

  @Option(
      names = "--cache-cluster",
      paramLabel = "NAME",
      description =
          "Cache cluster for the site's mounts; see 'curvefs cachecluster'. Default: none")
  private String cacheCluster = "";

  @Option(
      names = "--endpoint",
      paramLabel = "URL",
      description =
          "The site's address of the file system's own bucket, for reads and writes. Never give"
              + " the address of a copy. Default: the file system's")
  private String endpoint = "";

  @Option(
      names = "--replica",
      paramLabel = "s3://BUCKET",
      description = "A copy of the bucket, which the site's mounts read first and never write.")
  private @Nullable String replica;

  @Option(
      names = "--replica-endpoint",
      paramLabel = "URL",
      description = "S3 endpoint of the replica; '' for AWS. Default: the file system's")
  private @Nullable String replicaEndpoint;

  @Option(
      names = "--replica-region",
      paramLabel = "REGION",
      description = "S3 region of the replica. Default: detected; with --force, the file system's")
  private @Nullable String replicaRegion;

  @Option(
      names = "--replica-addressing-style",
      paramLabel = "auto|path|virtual",
      description = "As --addressing-style of 'fs create'. Default: auto; with --force, path")
  private BucketAddressingOption.@Nullable AddressingStyle replicaStyle;

  @Option(
      names = "--replica-access-key",
      paramLabel = "KEY",
      description =
          "Access key that can list and read the replica. Every token for the file system"
              + " receives it. Default: each mount uses the AWS credential chain")
  private @Nullable String replicaAccess;

  @Option(
      names = "--replica-secret-key",
      paramLabel = "KEY",
      description = "Secret key for --replica-access-key. Prefer $" + SECRET_VARIABLE + ".")
  private @Nullable String replicaSecret;

  @Option(names = "--replace", description = "Replace the settings of an existing site.")
  private boolean replace;

  @Option(
      names = "--force",
      description = "Skip the checks, for addresses that this host cannot reach.")
  private boolean force;

  @Mixin private ShareKeysOption shareKeys;

  @Override
  public String targetFileSystem() {
    return fileSystemName;
  }

  @Override
  public Integer call() throws IOException {
    if (replica == null
        && Stream.of(replicaEndpoint, replicaRegion, replicaStyle, replicaAccess, replicaSecret)
            .anyMatch(Objects::nonNull)) {
      throw new IllegalArgumentException("the --replica-... options need --replica s3://BUCKET");
    }
    try (AdminClient client = shareKeys.appliedTo(connect())) {
      Routing routing = client.route(fileSystemName, AdminClient.DEFAULT_TIMEOUT);
      FileSystem fileSystem = routing.getFileSystem();
      PutSiteRequest.Builder put =
          PutSiteRequest.newBuilder()
              .setFileSystem(fileSystemName)
              .setSite(site(fileSystem))
              .setReplace(replace);
      client.callCoordinator(
          CoordinateRequest.newBuilder().setPutSite(put), AdminClient.DEFAULT_TIMEOUT);
      new SettingsWait(client).forServersAndMounts(fileSystemName);
      if (replace && fileSystem.getSitesCount() > 0 && Sites.find(fileSystem, name).isEmpty()) {
        System.err.printf(
            "curvefs: warning: there was no site '%1$s' to replace, and these are unchanged: %2$s."
                + " If the name is mistyped, run 'curvefs site remove %1$s --fs %3$s'%n",
            name,
            String.join(", ", fileSystem.getSitesList().stream().map(Site::getName).toList()),
            fileSystemName);
      }
      System.out.printf(
          Sites.find(fileSystem, name).isPresent()
              ? "site '%s' of file system '%s' has these settings%n"
              : "added site '%1$s' to file system '%2$s'; mount with -o site=%1$s%n",
          name,
          fileSystemName);
    }
    return 0;
  }

  private Site.Builder site(FileSystem fileSystem) throws IOException {
    Site.Builder site =
        Site.newBuilder().setName(name).setCacheCluster(cacheCluster).setEndpoint(endpoint);
    if (fileSystem.hasVolumeStorage() || UnownedBucketMarker.of(fileSystem) != null) {
      return site; // there is no bucket to check, and the coordinator explains why
    }
    if (!endpoint.isEmpty() && !force) {
      checkEndpoint(fileSystem);
    }
    return replica == null ? site : site.setReplica(replica(S3Prefix.parse(replica), fileSystem));
  }

  private void checkEndpoint(FileSystem fileSystem) throws IOException {
    S3Location primary = S3Location.of(fileSystem.getObjectStore());
    S3Location location = primary.withEndpoint(endpoint);
    try (ObjectStore store = S3ObjectStore.open(location, LIMITS);
        ObjectStore home = S3ObjectStore.open(primary, LIMITS)) {
      AddressingStyleDetector.probe(location, ObjectKeys.marker(fileSystem.getUuid()));
      if (store.find(ObjectKeys.marker(fileSystem.getUuid())).isEmpty()) {
        throw new IOException(
            ("bucket '%s' at %s has no objects of file system '%s': --endpoint must be another"
                    + " address of the same bucket")
                .formatted(location.bucket(), endpoint, fileSystemName));
      }
      if (!BucketProbe.isSameBucket(home, store, ObjectKeys.prefix(fileSystem.getUuid()))) {
        throw new IOException(
            ("bucket '%1$s' at %2$s is a copy, so the site's writes would be missing at home: use"
                    + " --replica s3://%1$s --replica-endpoint %2$s instead of --endpoint")
                .formatted(location.bucket(), endpoint));
      }
    } catch (ObjectStoreException e) {
      throw new IOException("--endpoint cannot be used: " + withForceHint(e), e);
    }
  }

  private ObjectStoreConfig replica(S3Prefix url, FileSystem fileSystem) throws IOException {
    if (!url.prefix().isEmpty()) {
      throw new IllegalArgumentException(
          "a replica has the same keys as the bucket, so --replica takes no prefix: use s3://"
              + url.bucket());
    }
    ObjectStoreConfig primary = fileSystem.getObjectStore();
    String service = replicaEndpoint != null ? replicaEndpoint : primary.getEndpoint();
    S3Location location =
        new S3Location(
                url.bucket(),
                service,
                S3Location.regionOf(service).orElse(primary.getRegion()),
                replicaCredentials(),
                replicaStyle == BucketAddressingOption.AddressingStyle.virtual)
            .withClientOf(primary);
    if (replicaRegion != null) {
      location = location.withRegion(replicaRegion);
    }
    if (!force) {
      boolean detectsStyle =
          replicaStyle == null || replicaStyle == BucketAddressingOption.AddressingStyle.auto;
      try {
        location =
            new BucketResolver(replicaEndpoint, replicaRegion, null)
                .probe(location, ObjectKeys.marker(fileSystem.getUuid()), true, detectsStyle);
        if (!ReplicaCheck.readBlock(location, fileSystem.getUuid())) {
          System.err.printf(
              "curvefs: warning: the replica has no blocks of '%s' yet, so reading it was not"
                  + " tested%n",
              fileSystemName);
        }
      } catch (ObjectStoreException e) {
        throw new IOException(
            "the replica cannot be read (see the --replica-... options): " + withForceHint(e), e);
      }
    }
    return BucketAccessOptions.config(location).setVirtualHost(location.virtualHost()).build();
  }

  /** An endpoint that includes the bucket is wrong on every host. */
  private static String withForceHint(ObjectStoreException failure) {
    return failure.getMessage()
        + (failure.kind() == ObjectStoreException.Kind.NOT_FOUND
            ? ""
            : "; if only the site can reach it, add --force");
  }

  private S3Credentials replicaCredentials() {
    String access = Objects.requireNonNullElse(replicaAccess, "");
    String secret =
        replicaSecret != null ? replicaSecret : System.getenv().getOrDefault(SECRET_VARIABLE, "");
    if (access.isEmpty() != secret.isEmpty()) {
      throw new IllegalArgumentException(
          "give --replica-access-key with $"
              + SECRET_VARIABLE
              + " or --replica-secret-key, or neither to use the AWS credential chain");
    }
    return access.isEmpty() ? S3Credentials.defaultChain() : S3Credentials.of(access, secret);
  }
}
