package io.curvefs.objectstore;

import java.time.Instant;

/**
 * The current version of an object, as a listing describes it.
 *
 * @param etag without quotes; empty if the store sent none
 * @param versionId empty if the object has none, or the listing has no version ids
 * @param archived whether its storage class requires a restore before it can be read
 * @param malformedKey whether the key is not valid UTF-8, so that {@code key} only approximates it
 */
public record SourceObject(
    String key,
    long bytes,
    String etag,
    String versionId,
    Instant modified,
    boolean archived,
    boolean malformedKey) {}
