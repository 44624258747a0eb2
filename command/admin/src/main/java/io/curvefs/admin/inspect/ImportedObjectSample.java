package io.curvefs.admin.inspect;

import io.curvefs.proto.ImportedObject;
import java.util.List;
import java.util.Objects;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * A repeatable sample of imported objects: those with the lowest hashes, and the largest one, whose
 * ETag is the most likely to differ in a copy. Not thread-safe.
 */
final class ImportedObjectSample {
  private static final int HASHED_MAX = 63;

  private final TreeMap<Long, ImportedObject> byHash = new TreeMap<>();
  private @Nullable ImportedObject largest;
  private boolean hasNamed;

  /**
   * Offers an object.
   *
   * @param isNamed false for the trash, which counts only if there is nothing else, because a
   *     refresh leaves outdated versions there
   */
  void add(ImportedObject object, boolean isNamed) {
    if (isNamed != hasNamed) {
      if (hasNamed) {
        return;
      }
      hasNamed = true;
      byHash.clear();
      largest = null;
    }
    if (largest == null || object.getSize() > largest.getSize()) {
      largest = object;
    }
    // Fibonacci hashing, because the hash codes of similar keys are close together
    byHash.put(Objects.hash(object.getKey(), object.getEtag()) * 0x9E3779B97F4A7C15L, object);
    if (byHash.size() > HASHED_MAX) {
      byHash.pollLastEntry();
    }
  }

  List<ImportedObject> objects() {
    return Stream.concat(Stream.ofNullable(largest), byHash.values().stream()).distinct().toList();
  }
}
