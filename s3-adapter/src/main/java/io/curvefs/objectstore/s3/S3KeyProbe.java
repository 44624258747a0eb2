package io.curvefs.objectstore.s3;

import io.curvefs.objectstore.KeyProbe;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectStoreException.Kind;
import io.curvefs.objectstore.ObjectVersion;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.s3.http.S3HttpResponse;
import io.curvefs.proto.ObjectStoreConfig;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.UUID;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Tests keys with requests to an S3 service. */
public final class S3KeyProbe implements KeyProbe {
  private static final Logger log = LoggerFactory.getLogger(S3KeyProbe.class);

  /** Short, because an admin is waiting, and one command may need many probes. */
  private static final S3ConnectionLimits LIMITS =
      S3ConnectionLimits.DEFAULTS.withTotalTimeout(Duration.ofSeconds(5));

  @Override
  public boolean canRead(ObjectStoreConfig config, String key) throws IOException {
    try (S3ObjectStore store = open(config)) {
      store.read(key, (http, timeLeft) -> http.get(key, "", new FirstByteReader(), timeLeft));
      return true;
    } catch (ObjectStoreException e) {
      // A store tells these only to keys that have access.
      if (e.kind() == Kind.NOT_FOUND || e.kind() == Kind.ARCHIVED) {
        return true;
      }
      requireDenial(e);
      return false;
    }
  }

  @Override
  public boolean canWrite(ObjectStoreConfig config, String prefix) throws IOException {
    String key = prefix + "probe-" + UUID.randomUUID();
    try (S3ObjectStore store = open(config)) {
      try {
        store.putAndWait(key, List.of(ByteBuffer.allocate(1)));
      } catch (ObjectStoreException e) {
        requireDenial(e);
        return canDelete(store, key);
      }
      try {
        store.delete(List.of(key));
      } catch (ObjectStoreException e) {
        log.warn("the test object {} stays in its bucket: {}", key, e.getMessage());
      }
      return true;
    }
  }

  /** A store checks the permission even though the object does not exist. */
  private static boolean canDelete(S3ObjectStore store, String key) throws ObjectStoreException {
    try {
      store.delete(List.of(key));
      return true;
    } catch (ObjectStoreException e) {
      requireDenial(e);
      return false;
    }
  }

  private static void requireDenial(ObjectStoreException failure) throws ObjectStoreException {
    if (failure.kind() != Kind.NO_SUCH_BUCKET && !S3FailureClassifier.deniesKeys(failure)) {
      throw failure;
    }
  }

  /** A new client each time, because one that has succeeded before retries a denial. */
  private static S3ObjectStore open(ObjectStoreConfig config) throws IOException {
    try {
      return S3ObjectStore.open(S3Location.of(config), LIMITS);
    } catch (IllegalArgumentException e) {
      throw new IOException(e.getMessage(), e);
    }
  }

  /** Needs no object length, which keys that may not list cannot learn. */
  private static final class FirstByteReader implements GetBodyReader {
    @Override
    public SortedMap<String, String> requestHeaders() {
      return new TreeMap<>(Map.of("range", "bytes=0-0"));
    }

    @Override
    public int length() {
      return 1;
    }

    @Override
    public @Nullable ObjectVersion imported() {
      return null;
    }

    @Override
    public int read(S3HttpResponse response) throws IOException {
      return response.readRemaining(length()).length;
    }
  }
}
