package io.curvefs.metaserver.backup;

import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectListPage;
import io.curvefs.objectstore.ObjectListPage.ListedObject;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.proto.BackupManifest;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.zip.GZIPInputStream;
import org.jspecify.annotations.Nullable;

/**
 * The backups in one file system's bucket. Blocking. Thread-safe.
 *
 * <pre>
 * &lt;uuid&gt;/meta/20261228T211900.123Z/000000     parts of one gzip stream in {@link BackupFormat}
 * &lt;uuid&gt;/meta/20261228T211900.123Z/manifest   see {@link BackupManifestCodec}
 * </pre>
 *
 * The manifest is written last and deleted first, so a backup that has one is complete.
 */
public record BucketBackups(ObjectStore store, String uuid) {
  private static final String MANIFEST = "manifest";
  private static final DateTimeFormatter NAME =
      DateTimeFormatter.ofPattern("uuuuMMdd'T'HHmmss.SSSX", Locale.ROOT).withZone(ZoneOffset.UTC);
  private static final Pattern KEY =
      Pattern.compile("([0-9]{8}T[0-9]{6}[.][0-9]{3}Z)/(?:[0-9]{6,}|" + MANIFEST + ")");
  private static final int PAGE_KEYS = 1000;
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
      return NAME.parse(name, Instant::from);
    }
  }

  /** Returns the complete backups, newest first. */
  public List<Listed> list() throws IOException {
    return listAll().stream().filter(Listed::isComplete).toList();
  }

  /** Returns complete and incomplete backups, newest first. Ignores other objects. */
  public List<Listed> listAll() throws IOException {
    String prefix = ObjectKeys.backups(uuid);
    Map<String, List<String>> parts = new TreeMap<>(Comparator.reverseOrder());
    Map<String, ListedObject> manifests = new HashMap<>();

    for (ListedObject object : store.listAll(prefix)) {
      Matcher key = KEY.matcher(object.key().substring(prefix.length()));
      if (key.matches()) {
        List<String> keys = parts.computeIfAbsent(key.group(1), name -> new ArrayList<>());
        if (object.key().endsWith(MANIFEST)) {
          manifests.put(key.group(1), object);
        } else {
          keys.add(object.key());
        }
      }
    }

    return parts.entrySet().stream()
        .map(each -> new Listed(each.getKey(), each.getValue(), manifests.get(each.getKey())))
        .toList();
  }

  /** Returns the name of the oldest complete backup that sorts after a name. */
  Optional<String> firstAfter(String name) throws IOException {
    String prefix = ObjectKeys.backups(uuid);
    String after = manifestKey(name);
    while (after != null) {
      ObjectListPage page = store.list(prefix, after, PAGE_KEYS);
      for (ListedObject object : page.objects()) {
        Matcher key = KEY.matcher(object.key().substring(prefix.length()));
        if (key.matches() && object.key().endsWith(MANIFEST)) {
          return Optional.of(key.group(1));
        }
      }
      after = page.next();
    }
    return Optional.empty();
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
      next = Collections.max(List.of(next, NAME.parse(name, Instant::from).plusMillis(1)));
    }
    return nameAt(next);
  }

  static String nameAt(Instant time) {
    return NAME.format(time);
  }

  String partKey(String name, int index) {
    return String.format(Locale.ROOT, "%s%s/%06d", ObjectKeys.backups(uuid), name, index);
  }

  String manifestKey(String name) {
    return ObjectKeys.backups(uuid) + name + "/" + MANIFEST;
  }

  ByteBuffer get(String key, int bytes) throws IOException {
    ByteBuffer object = ByteBuffer.allocate(bytes);
    store.get(key, bytes, 0, bytes, List.of(object));
    return object;
  }
}
