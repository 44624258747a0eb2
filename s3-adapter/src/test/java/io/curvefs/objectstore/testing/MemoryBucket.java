package io.curvefs.objectstore.testing;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.ByteArrayOutputStream;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;

/** A bucket of a {@link MemoryS3Server}. Calls of its methods are not logged. Thread-safe. */
public final class MemoryBucket {
  private Duration clockOffset = Duration.ZERO;

  private static final String UNVERSIONED = "null";
  private static final int PART_BYTES_MIN = 5 << 20;

  private record OpenUpload(String key, Map<String, String> metadata, Map<Integer, byte[]> parts) {}

  /** The versions of each key, newest first. The lists are immutable and never empty. */
  private final NavigableMap<String, List<MemoryObject>> versions =
      new TreeMap<>(MemoryBucket::compareKeys);

  private final Map<String, OpenUpload> uploads = new HashMap<>();
  private boolean versioned;
  private String lifecycleRules = "";
  private long lastId;
  private MemoryBucket listed = this;

  public MemoryBucket() {}

  /** Returns the body of the response to a list request. */
  public synchronized String listing(Map<String, String> query) {
    return new MemoryBucketListing(this, query, Set.of(), 1000).toXml();
  }

  /** Compares keys as S3 does. */
  static int compareKeys(String a, String b) {
    return Arrays.compareUnsigned(a.getBytes(UTF_8), b.getBytes(UTF_8));
  }

  static byte[] md5(byte[] bytes) {
    try {
      return MessageDigest.getInstance("MD5").digest(bytes);
    } catch (NoSuchAlgorithmException e) {
      throw new IllegalStateException(e);
    }
  }

  static String etagOf(byte[] bytes) {
    return HexFormat.of().formatHex(md5(bytes));
  }

  public synchronized void enableVersioning() {
    versioned = true;
  }

  /** Shifts the modification times of later objects. */
  public synchronized void advanceClock(Duration time) {
    clockOffset = clockOffset.plus(time);
  }

  /** Sets the XML of the rules that the bucket reports. It does not apply them. */
  public synchronized void setLifecycleRules(String rules) {
    lifecycleRules = rules;
  }

  /** Until the next call, the server's listings show the objects that exist now. */
  public synchronized void freezeListings() {
    listed = new MemoryBucket();
    listed.versions.putAll(versions);
  }

  synchronized MemoryBucket listed() {
    return listed;
  }

  synchronized String lifecycleRules() {
    return lifecycleRules;
  }

  synchronized boolean isVersioned() {
    return versioned;
  }

  public MemoryObject put(String key, String text) {
    return put(key, text.getBytes(UTF_8));
  }

  public MemoryObject put(String key, byte[] bytes) {
    return put(key, bytes, Map.of());
  }

  public MemoryObject put(String key, byte[] bytes, Map<String, String> metadata) {
    return store(key, bytes, etagOf(bytes), MemoryObject.STANDARD, metadata);
  }

  /** Stores an object in a class such as {@code GLACIER}, from which it cannot be read. */
  public MemoryObject putArchived(String key, byte[] bytes, String storageClass) {
    return store(key, bytes, etagOf(bytes), storageClass, Map.of());
  }

  /** Stores an object that takes no memory; see {@link MemoryObject#generatedByte}. */
  public MemoryObject putGenerated(String key, long size, long seed) {
    return store(
        key,
        size,
        etagOf((size + " " + seed).getBytes(UTF_8)) + "-2",
        MemoryObject.STANDARD,
        Map.of(),
        (offset, length) -> {
          byte[] bytes = new byte[length];
          for (int i = 0; i < length; i++) {
            bytes[i] = MemoryObject.generatedByte(seed, offset + i);
          }
          return bytes;
        });
  }

  private MemoryObject store(
      String key, byte[] bytes, String etag, String storageClass, Map<String, String> metadata) {
    return store(
        key, bytes.length, etag, storageClass, metadata, MemoryObject.contentOf(bytes.clone()));
  }

  private synchronized MemoryObject store(
      String key,
      long size,
      String etag,
      String storageClass,
      Map<String, String> metadata,
      MemoryObject.ContentReader content) {
    lastId++;
    // Real version ids contain characters that must be URL-encoded.
    String version = versioned ? "v+" + lastId : UNVERSIONED;
    Instant now = Instant.now().plus(clockOffset).truncatedTo(ChronoUnit.SECONDS);
    MemoryObject object =
        new MemoryObject(key, size, etag, version, now, storageClass, metadata, content);
    List<MemoryObject> all = new ArrayList<>(List.of(object));
    if (versioned) {
      all.addAll(versionsOf(key));
    }
    versions.put(key, List.copyOf(all));
    return object;
  }

  /** Deletes an object, or adds a delete marker if the bucket is versioned. */
  public synchronized void delete(String key) {
    if (versioned) {
      store(key, new byte[0], "", MemoryObject.DELETED, Map.of());
    } else {
      versions.remove(key);
    }
  }

  public synchronized void deleteVersion(String key, String versionId) {
    List<MemoryObject> left =
        versionsOf(key).stream().filter(each -> !each.versionId().equals(versionId)).toList();
    if (left.isEmpty()) {
      versions.remove(key);
    } else {
      versions.put(key, left);
    }
  }

  /** Returns the current version of an object. */
  public Optional<MemoryObject> get(String key) {
    return versionsOf(key).stream().findFirst().filter(latest -> !latest.isDeleteMarker());
  }

  /** Returns the keys of the current objects, in the order of a listing. */
  public synchronized List<String> keys() {
    return versions.keySet().stream().filter(key -> get(key).isPresent()).toList();
  }

  synchronized List<MemoryObject> versionsOf(String key) {
    return versions.getOrDefault(key, List.of());
  }

  /** Returns the next key that has versions or delete markers, or null. */
  synchronized String nextKey(String key, boolean inclusive) {
    return inclusive ? versions.ceilingKey(key) : versions.higherKey(key);
  }

  /** Returns the keys of the multipart uploads that were neither completed nor aborted. */
  public synchronized List<String> openUploads() {
    return uploads.values().stream().map(OpenUpload::key).sorted().toList();
  }

  synchronized String createUpload(String key, Map<String, String> metadata) {
    lastId++;
    String id = "upload+" + lastId;
    uploads.put(id, new OpenUpload(key, metadata, new HashMap<>()));
    return id;
  }

  synchronized void putPart(String uploadId, int number, byte[] bytes) {
    if (number < 1 || number > 10_000) {
      throw new S3ErrorResponse(400, "InvalidArgument");
    }
    upload(uploadId).parts().put(number, bytes);
  }

  synchronized MemoryObject completeUpload(
      String uploadId, List<String> numbers, List<String> etags) {
    OpenUpload upload = upload(uploadId);
    ByteArrayOutputStream content = new ByteArrayOutputStream();
    ByteArrayOutputStream digests = new ByteArrayOutputStream();
    int previous = 0;
    for (int i = 0; i < numbers.size(); i++) {
      int number = Integer.parseInt(numbers.get(i));
      byte[] part = upload.parts().get(number);
      if (number <= previous) {
        throw new S3ErrorResponse(400, "InvalidPartOrder");
      }
      if (part == null || !etagOf(part).equals(etags.get(i).replace("\"", ""))) {
        throw new S3ErrorResponse(400, "InvalidPart");
      }
      if (part.length < PART_BYTES_MIN && i < numbers.size() - 1) {
        throw new S3ErrorResponse(400, "EntityTooSmall");
      }
      previous = number;
      content.writeBytes(part);
      digests.writeBytes(md5(part));
    }
    uploads.remove(uploadId);
    String etag = etagOf(digests.toByteArray()) + "-" + numbers.size();
    return store(
        upload.key(), content.toByteArray(), etag, MemoryObject.STANDARD, upload.metadata());
  }

  synchronized void abortUpload(String uploadId) {
    if (uploads.remove(uploadId) == null) {
      throw new S3ErrorResponse(404, "NoSuchUpload");
    }
  }

  private OpenUpload upload(String id) {
    return Optional.ofNullable(uploads.get(id))
        .orElseThrow(() -> new S3ErrorResponse(404, "NoSuchUpload"));
  }
}
