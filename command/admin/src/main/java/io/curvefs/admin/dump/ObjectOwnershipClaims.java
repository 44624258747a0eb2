package io.curvefs.admin.dump;

import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectListPage;
import io.curvefs.objectstore.ObjectStore;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Records in the bucket which cluster has claimed the objects of a release or a copy, so that no
 * second cluster does: {@code <uuid>/loads/<occasion>/<cluster>_<token>}. If two clusters write
 * claims concurrently, at least one sees the other's.
 */
public final class ObjectOwnershipClaims {

  private final ObjectStore store;
  private final String prefix;
  private final String cluster;

  /**
   * Accesses the claims for one release or copy.
   *
   * @param occasion the ID of the release or copy
   * @param cluster the UUID of the cluster that will own the objects
   */
  public ObjectOwnershipClaims(ObjectStore store, String uuid, String occasion, String cluster) {
    this.store = store;
    this.prefix = ObjectKeys.prefix(uuid) + "loads/" + occasion + "/";
    this.cluster = cluster;
  }

  /**
   * Checks that the objects are unclaimed.
   *
   * @param token that of an unfinished load into this cluster, whose claim is ignored; null if
   *     there is none
   * @throws IOException if another load has claimed the objects
   */
  public void requireUnclaimed(@Nullable String token) throws IOException {
    IOException taken = findConflict(token);
    if (taken != null) {
      throw taken;
    }
  }

  private @Nullable IOException findConflict(@Nullable String token) throws IOException {
    for (ObjectListPage.ListedObject note : store.listAll(prefix)) {
      if (token == null || !note.key().equals(key(token))) {
        String other = note.key().substring(prefix.length()).split("_", -1)[0];
        return new IOException(
            ("these objects were claimed by a load into %s at %s, and two owners would delete"
                    + " each other's objects: run 'curvefs dump --release' there, or pass --take-over"
                    + " if that file system is permanently gone")
                .formatted(
                    other.equals(cluster) ? "this cluster" : "cluster " + other, note.modified()));
      }
    }
    return null;
  }

  /** Claims the objects, and fails if another load has claimed them. */
  public void claim(String token) throws IOException {
    forceClaim(token);
    IOException taken = findConflict(token);
    if (taken != null) {
      remove(token);
      throw taken;
    }
  }

  /** Writes a claim regardless of other claims. */
  public void forceClaim(String token) throws IOException {
    byte[] body = ("{\"cluster\": \"" + cluster + "\"}\n").getBytes(StandardCharsets.UTF_8);
    store.putAndWait(key(token), List.of(ByteBuffer.wrap(body)));
  }

  /** Removes the claim of a load that will never own the objects. */
  public void remove(String token) throws IOException {
    store.delete(List.of(key(token)));
  }

  private String key(String token) {
    return prefix + cluster + "_" + token;
  }
}
