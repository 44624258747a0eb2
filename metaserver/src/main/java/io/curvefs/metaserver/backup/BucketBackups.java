package io.curvefs.metaserver.backup;

import io.curvefs.objectstore.BackupKeys;
import io.curvefs.objectstore.ObjectListPage.ListedObject;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.proto.BackupManifest;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.zip.GZIPInputStream;
import org.jspecify.annotations.Nullable;

/**
 * The backups in one file system's bucket. Blocking. Thread-safe.
 *
 * <p>The parts of a backup form one gzip stream in {@link BackupFormat}. Its {@linkplain
 * BackupManifestCodec manifest} is written last and deleted first, so a backup that has one is
 * complete. {@link BackupKeys} has the layout.
 */
public record BucketBackups(ObjectStore store, String uuid) {
  private static final int BUFFER_BYTES = 1 << 16;

  /**
   * A backup in a listing.
   *
   * @param parts the keys of its parts
   * @param manifest null if the backup is being written or has failed
   */
  public record Listed(String name, List<String> parts, @Nullable ListedObject manifest) {
    public boolean isComplete() {
      return manifest != null;
    }

    /** Returns the time in the name. The manifest has the exact time of the view. */
    public Instant time() {
      return BackupKeys.timeOf(name);
    }
  }

  /** Returns the complete backups, newest first. */
  public List<Listed> list() throws IOException {
    return listAll().stream().filter(Listed::isComplete).toList();
  }

  /** Returns complete and incomplete backups, newest first. Ignores other objects. */
  public List<Listed> listAll() throws IOException {
    BackupKeys keys = new BackupKeys(uuid);
    Map<String, List<String>> parts = new TreeMap<>(Comparator.reverseOrder());
    Map<String, ListedObject> manifests = new HashMap<>();

    for (ListedObject object : store.listAll(keys.prefix())) {
      String name = keys.nameIn(object.key()).orElse(null);
      if (name != null) {
        List<String> ofBackup = parts.computeIfAbsent(name, absent -> new ArrayList<>());
        if (object.key().equals(keys.manifest(name))) {
          manifests.put(name, object);
        } else {
          ofBackup.add(object.key());
        }
      }
    }
    return parts.entrySet().stream()
        .map(each -> new Listed(each.getKey(), each.getValue(), manifests.get(each.getKey())))
        .toList();
  }

  /** Reads and verifies the manifest of a complete backup. */
  public BackupManifest manifest(Listed backup) throws IOException {
    ListedObject object = Objects.requireNonNull(backup.manifest(), "the backup is incomplete");
    BackupManifestCodec.requireValidSize(object.bytes(), object.key());
    return BackupManifestCodec.decode(get(object.key(), (int) object.bytes()), object.key());
  }

  /** Opens a complete backup as the input of a {@link BackupReader}. The caller closes it. */
  public InputStream open(Listed backup) throws IOException {
    return new GZIPInputStream(
        new PartInputStream(this, backup.name(), manifest(backup)), BUFFER_BYTES);
  }

  public void delete(List<Listed> backups) throws IOException {
    store.delete(backups.stream().map(backup -> manifestKey(backup.name())).toList());
    store.delete(backups.stream().flatMap(backup -> backup.parts().stream()).toList());
  }

  /** Names a new backup so that it sorts after all earlier ones, even if a clock was wrong. */
  public static String nextName(Instant now, Collection<String> earlier) {
    Instant next = now;
    for (String name : earlier) {
      next = Collections.max(List.of(next, BackupKeys.timeOf(name).plusMillis(1)));
    }
    return BackupKeys.nameAt(next);
  }

  String partKey(String name, int index) {
    return new BackupKeys(uuid).part(name, index);
  }

  String manifestKey(String name) {
    return new BackupKeys(uuid).manifest(name);
  }

  ByteBuffer get(String key, int bytes) throws IOException {
    ByteBuffer object = ByteBuffer.allocate(bytes);
    store.get(key, bytes, 0, bytes, List.of(object));
    return object;
  }
}
