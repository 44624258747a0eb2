package io.curvefs.objectstore.s3;

import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectStoreException.Kind;
import io.curvefs.objectstore.S3Location;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ImportSource;
import io.curvefs.runtime.auth.AccessToken;
import io.curvefs.slice.ImportSources;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Decides which import sources this process may contact.
 *
 * <p>Invariant: the host's AWS credentials sign only for a source whose location and credentials
 * were chosen with an admin token, with a token that this process has used, or with one of {@code
 * tokens}. A uid would prove nothing, because the holder of a token can be root on another host.
 *
 * @param tokens the ids of further tokens to trust
 * @param profiles the AWS profiles that may be used, and {@link #CHAIN}
 * @param endpoints the endpoints that may be contacted besides the file system's, and {@link #AWS}
 */
public record SourcePolicy(List<String> tokens, List<String> profiles, List<String> endpoints) {
  /** In any of the lists, allows every value. */
  public static final String ANY = "any";

  public static final SourcePolicy DEFAULT =
      new SourcePolicy(List.of(), List.of(ANY), List.of(ANY));

  private static final String CHAIN = "chain";
  private static final String AWS = "aws";

  public SourcePolicy {
    tokens = List.copyOf(tokens);
    profiles = List.copyOf(profiles);
    endpoints =
        endpoints.stream()
            .map(one -> one.equals(AWS) ? "" : ImportSources.normalizeEndpoint(one))
            .toList();
  }

  /**
   * Throws if this process may not contact the source.
   *
   * @param fileSystem from this process's own routing
   */
  public void require(FileSystem fileSystem, ImportSource source) throws ObjectStoreException {
    String refusal = refusal(fileSystem, source);
    if (refusal != null) {
      throw new ObjectStoreException(Kind.ACCESS_DENIED, refusal);
    }
  }

  public boolean allows(FileSystem fileSystem, ImportSource source) {
    return refusal(fileSystem, source) == null;
  }

  private @Nullable String refusal(FileSystem fileSystem, ImportSource source) {
    String endpoint = source.getStore().getEndpoint();
    if (!endpoints.contains(ANY)
        && !endpoints.contains(ImportSources.normalizeEndpoint(endpoint))
        && !ImportSources.isSameEndpoint(endpoint, fileSystem.getObjectStore().getEndpoint())) {
      return "the mount option source_endpoints does not allow "
          + S3Location.of(source.getStore()).display();
    }
    if (!ImportSources.usesHostCredentials(source)) {
      return null;
    }
    String profile = source.getAnonymous() ? source.getProfile() : CHAIN;
    // A profile that is named "chain" is not the credential chain.
    boolean isListed =
        profiles.contains(profile) && !(source.getAnonymous() && profile.equals(CHAIN));
    if (!profiles.contains(ANY) && !isListed) {
      return "the mount option source_profiles does not allow " + credentials(source);
    }
    if (source.getToken() == 0
        || source.getToken() == fileSystem.getCallerToken()
        || fileSystem.getFormerCallerTokensList().contains(source.getToken())
        || tokens.contains(ANY)
        || tokens.contains(AccessToken.idText(source.getToken()))) {
      return null;
    }
    return ("this host does not use %s for a source at %s that another token (%s) registered: store"
            + " keys with --store-keys or --access-key, or have an admin check the source in"
            + " 'curvefs source list' and run 'curvefs source set %s s3://%s/PREFIX'")
        .formatted(
            credentials(source),
            S3Location.of(source.getStore()).display(),
            AccessToken.idText(source.getToken()),
            fileSystem.getName(),
            source.getStore().getBucket());
  }

  private static String credentials(ImportSource source) {
    return source.getAnonymous()
        ? "the AWS profile '" + source.getProfile() + "'"
        : "the AWS credential chain";
  }
}
