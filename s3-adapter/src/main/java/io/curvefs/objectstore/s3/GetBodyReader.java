package io.curvefs.objectstore.s3;

import io.curvefs.objectstore.ObjectVersion;
import io.curvefs.objectstore.s3.http.S3HttpResponse;
import java.io.IOException;
import java.util.SortedMap;
import org.jspecify.annotations.Nullable;

/**
 * Selects the bytes of one GET and consumes them. May run several times for one call, each time
 * from the first byte. Not thread-safe.
 */
interface GetBodyReader {
  /** Returns the headers that select the range and the version, in a new map. */
  SortedMap<String, String> requestHeaders();

  /** Returns the number of bytes requested. */
  int length();

  /** Returns the expected version of an imported object; null for our own objects. */
  @Nullable ObjectVersion imported();

  /**
   * Reads and verifies the body of a response.
   *
   * @return the number of bytes read
   * @throws DamagedBodyException if the body does not match the request
   */
  int read(S3HttpResponse response) throws IOException;
}
