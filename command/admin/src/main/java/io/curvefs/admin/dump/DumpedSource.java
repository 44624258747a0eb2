package io.curvefs.admin.dump;

import io.curvefs.objectstore.S3RequestOptions;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.SourceLocation;
import io.curvefs.proto.SourceUsers;
import io.curvefs.slice.ImportSources;
import java.util.List;
import java.util.Locale;

/**
 * An import source in a dump. It never includes access keys.
 *
 * @param id the number by which extents refer to the source, in any file system
 * @param profile the AWS profile that replaces anonymous access; empty if there is none
 * @param token the id of the token that registered the source; 0 for an admin token
 */
public record DumpedSource(
    int id,
    DumpHeader.DumpedBucket bucket,
    String prefix,
    CredentialKind credentials,
    String profile,
    List<SourceLocation> formerLocations,
    long token,
    SourceUsers users) {
  public DumpedSource {
    formerLocations = List.copyOf(formerLocations);
  }

  /** Creates a source that has never moved. */
  public DumpedSource(
      DumpHeader.DumpedBucket bucket, String prefix, CredentialKind credentials, String profile) {
    this(
        ImportSources.id(bucket.endpoint(), bucket.name(), prefix),
        bucket,
        prefix,
        credentials,
        profile,
        List.of(),
        0,
        SourceUsers.getDefaultInstance());
  }

  /** How the source was accessed. */
  public enum CredentialKind {
    /** Keys stored in the metaservers, which must be given again after a load. */
    KEYS,
    /** The keys of the file system's own bucket. */
    INHERITED,
    /** The AWS credential chain of each process. */
    CHAIN,
    ANONYMOUS;

    String text() {
      return name().toLowerCase(Locale.ROOT);
    }
  }

  static DumpedSource of(ImportSource source) {
    ObjectStoreConfig store = source.getStore();
    return new DumpedSource(
        source.getId(),
        new DumpHeader.DumpedBucket(
            store.getBucket(),
            store.getEndpoint(),
            store.getRegion(),
            store.getVirtualHost(),
            store.getOptions()),
        source.getPrefix(),
        credentials(source),
        source.getProfile(),
        source.getFormerLocationsList(),
        source.getToken(),
        source.getUsers());
  }

  private static CredentialKind credentials(ImportSource source) {
    if (source.getAnonymous()) {
      return CredentialKind.ANONYMOUS;
    }
    if (source.getInheritsKeys()) {
      return CredentialKind.INHERITED;
    }
    return source.getStore().getAccessKey().isEmpty() ? CredentialKind.CHAIN : CredentialKind.KEYS;
  }

  /** Whether the source's keys must be given again after a load into this bucket. */
  boolean needsKeys(ObjectStoreConfig own) {
    return switch (credentials) {
      case KEYS -> true;
      case INHERITED -> !ImportSources.isSameEndpoint(own.getEndpoint(), bucket.endpoint());
      case CHAIN, ANONYMOUS -> false;
    };
  }

  String url() {
    return ImportSources.url(toSource());
  }

  /** Returns the source to register, without keys. */
  ImportSource toSource() {
    return ImportSources.withUsers(ImportSource.newBuilder(), users)
        .setToken(token)
        .setId(id)
        .addAllFormerLocations(formerLocations)
        .setStore(
            S3RequestOptions.withOptions(
                ObjectStoreConfig.newBuilder()
                    .setBucket(bucket.name())
                    .setEndpoint(bucket.endpoint())
                    .setRegion(bucket.region())
                    .setVirtualHost(bucket.virtualHost())
                    .build(),
                bucket.options()))
        .setPrefix(prefix)
        .setProfile(profile)
        .setAnonymous(credentials == CredentialKind.ANONYMOUS)
        .setInheritsKeys(credentials == CredentialKind.INHERITED)
        .build();
  }
}
