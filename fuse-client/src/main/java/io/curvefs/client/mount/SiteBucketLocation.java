package io.curvefs.client.mount;

import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.S3Location;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.Site;
import io.curvefs.slice.Sites;
import java.io.IOException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Supplies the location of a file system's bucket to a mount at a site. Invariant: it supplies a
 * site's endpoint only after this worker has found the file system there, so a wrong address never
 * receives a write. Until then it supplies the previous endpoint. Thread-safe.
 */
final class SiteBucketLocation implements Supplier<S3Location> {
  private static final Logger log = LoggerFactory.getLogger(SiteBucketLocation.class);

  private static final long REFRESH_SECONDS = 2;

  /** Fails unless the file system's marker object is at a location. */
  @FunctionalInterface
  interface MarkerCheck {
    void run(S3Location location) throws IOException;
  }

  /** The location at the site that stands for the one that the file system has stored. */
  private record Verified(S3Location home, S3Location atSite) {
    boolean isFor(S3Location current) {
      return home.endpoint().equals(current.endpoint()) && home.bucket().equals(current.bucket());
    }
  }

  private final Supplier<FileSystem> fileSystem;
  private final Supplier<S3Location> home;
  private final String site;
  private volatile @Nullable Verified verified;

  /** The last problem that was logged. */
  private volatile String problem = "";

  SiteBucketLocation(Supplier<FileSystem> fileSystem, String site) {
    this.fileSystem = fileSystem;
    this.home = new BucketLocationSupplier(fileSystem);
    this.site = site;
  }

  @Override
  public S3Location get() {
    S3Location current = home.get();
    Verified known = verified;
    if (known == null || !known.isFor(current)) {
      return current;
    }
    // new keys and options apply at once
    return known.home.equals(current)
        ? known.atSite
        : current.withEndpoint(known.atSite.endpoint());
  }

  /** Switches to the site's current endpoint if it passes the check. One caller at a time. */
  void refresh(MarkerCheck check) throws IOException {
    Site current = Sites.require(fileSystem.get(), site);
    String endpoint = current.getEndpoint();
    if (endpoint.isEmpty()) {
      useHome();
      return;
    }
    S3Location stored = home.get();
    Verified next = new Verified(stored, stored.withEndpoint(endpoint));
    Verified known = verified;
    if (known == null || !known.isFor(stored) || !known.atSite.endpoint().equals(endpoint)) {
      try {
        check.run(next.atSite);
      } catch (IOException e) {
        throw new IOException(
            "the endpoint of site '%s' is not usable; correct it with 'curvefs site add --replace': %s"
                .formatted(site, e.getMessage()),
            e);
      }
      log.info("using the endpoint {} of site '{}'", endpoint, site);
    }
    verified = next;
  }

  private void useHome() {
    if (verified != null) {
      verified = null;
      log.info("using the file system's endpoint instead of that of site '{}'", site);
    }
  }

  /** Like {@link #refresh} for a mount that must continue: logs each new problem once. */
  void tryRefresh(MarkerCheck check) {
    try {
      if (Sites.find(fileSystem.get(), site).isEmpty()) {
        useHome();
      }
      refresh(check);
      problem = "";
    } catch (IOException | RuntimeException e) {
      String message = String.valueOf(e.getMessage());
      String reason = ObjectStoreException.withoutRequestIds(message);
      if (!reason.equals(problem)) {
        problem = reason;
        log.warn("the mount continues with its current endpoint: {}", message);
      }
    }
  }

  /** Follows the changes of the site until the thread is shut down. */
  void follow(MarkerCheck check, ScheduledExecutorService thread) {
    var unused =
        thread.scheduleWithFixedDelay(
            () -> tryRefresh(check), REFRESH_SECONDS, REFRESH_SECONDS, TimeUnit.SECONDS);
  }
}
