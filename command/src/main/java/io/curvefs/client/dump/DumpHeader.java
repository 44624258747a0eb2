package io.curvefs.client.dump;

import io.curvefs.proto.Timestamp;
import org.jspecify.annotations.Nullable;

/**
 * The first line of a dump.
 *
 * @param uuid prefix of the file system's objects
 * @param cluster uuid of the one that it was in
 * @param time the moment that the dump shows
 * @param bucket null: it is on volumes
 * @param nextSession no session of that cluster had this id, or a higher one
 * @param release names the release of its objects; null: it still owned them
 */
public record DumpHeader(
    String name,
    String uuid,
    String cluster,
    Timestamp time,
    @Nullable Bucket bucket,
    int trashSeconds,
    int nextSession,
    @Nullable String release) {
  /** Of the format. */
  static final int VERSION = 1;

  /** Where the objects were; it has no place for keys. */
  public record Bucket(String name, String endpoint, String region, boolean virtualHost) {}
}
