package io.curvefs.client.dump;

import io.curvefs.objectstore.ListPage;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStore;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Says in the bucket who has taken the objects of a release or of a copy, so that no second cluster
 * does: {@code <uuid>/loads/<occasion>/<cluster>_<token>}. Of two that write their notes at the
 * same time, at least one sees the other's.
 */
public final class LoadNotes {
  private static final int NOTES_MAX = 1000;

  private final ObjectStore store;
  private final String prefix;
  private final String cluster;

  /**
   * @param occasion names the release, or the copy
   * @param cluster uuid of the one that is to own the objects
   */
  public LoadNotes(ObjectStore store, String uuid, String occasion, String cluster) {
    this.store = store;
    this.prefix = ObjectKeys.prefix(uuid) + "loads/" + occasion + "/";
    this.cluster = cluster;
  }

  /**
   * @param token of a load into this cluster that has not come to its end; null: there is none
   * @throws IOException when somebody else has taken the objects
   */
  public void requireUntaken(@Nullable String token) throws IOException {
    IOException taken = taken(token);
    if (taken != null) {
      throw taken;
    }
  }

  private @Nullable IOException taken(@Nullable String token) throws IOException {
    for (ListPage.Item note : store.list(prefix, null, NOTES_MAX).objects()) {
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

  /** Leaves a note, unless somebody else has. */
  public void take(String token) throws IOException {
    write(token);
    IOException taken = taken(token);
    if (taken != null) {
      remove(token);
      throw taken;
    }
  }

  /** Leaves a note, whoever else has. */
  public void write(String token) throws IOException {
    byte[] body = ("{\"cluster\": \"" + cluster + "\"}\n").getBytes(StandardCharsets.UTF_8);
    store.putAndWait(key(token), List.of(ByteBuffer.wrap(body)));
  }

  /** For a load that will never own the objects. */
  public void remove(String token) throws IOException {
    store.delete(List.of(key(token)));
  }

  private String key(String token) {
    return prefix + cluster + "_" + token;
  }
}
