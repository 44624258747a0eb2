package io.curvefs.admin.dump;

import io.curvefs.admin.support.DurationFormat;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.TimeFormat;
import io.curvefs.cli.parallel.OrderedTasks;
import io.curvefs.cli.parallel.WorkerPool;
import io.curvefs.cli.terminal.ProgressLine;
import io.curvefs.cli.terminal.TextTable;
import io.curvefs.client.text.ByteSize;
import io.curvefs.metaserver.backup.BackupSearch;
import io.curvefs.metaserver.backup.BucketBackups;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectListPage;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.S3Prefix;
import io.curvefs.proto.BackupManifest;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/** The file systems and the backups in a bucket. */
public record BucketCatalog(S3Prefix url, List<Entry> entries) {
  private static final int MARKER_BYTES_MAX = 4096;
  private static final Pattern NAME = Pattern.compile("\"name\": \"([a-z0-9-]+)\"");

  /**
   * One file system.
   *
   * @param name its name in the newest backup, or else the name that it was created with
   * @param backups newest first
   */
  public record Entry(String uuid, String name, List<Backup> backups) {
    /** Returns the backup with this name, or the newest one for null. */
    public Backup backup(@Nullable String wanted) throws IOException {
      if (backups.isEmpty()) {
        throw new IOException(
            ("file system '%s' has no backup in the bucket: use 'curvefs restore' with a backup"
                    + " file, or 'curvefs load' with a dump")
                .formatted(name));
      }
      return backups.stream()
          .filter(
              backup -> wanted == null || backup.name().equalsIgnoreCase(wanted.replace("/", "")))
          .findFirst()
          .orElseThrow(
              () ->
                  new IOException(
                      "'%s' has no backup '%s'%s".formatted(name, wanted, suggest(backups))));
    }

    public BackupManifest manifestOf(Backup backup) throws IOException {
      if (backup.manifest == null) {
        throw unreadable(backup, backup.error);
      }
      return backup.manifest;
    }

    /** Returns the error for an unreadable backup, which names the older ones. */
    IOException unreadable(Backup backup, String reason) {
      List<Backup> older = backups.subList(backups.indexOf(backup) + 1, backups.size());
      return new IOException(
          "cannot read backup %s: %s%s"
              .formatted(
                  backup.name(),
                  reason,
                  older.isEmpty() ? "; there is no older backup" : suggest(older)));
    }

    private static String suggest(List<Backup> candidates) {
      return candidates.stream()
          .limit(3)
          .map(Backup::name)
          .collect(Collectors.joining(" or ", "; try --backup ", ""));
    }
  }

  /**
   * A complete backup.
   *
   * @param manifest null if it cannot be read
   * @param error the reason for that, or empty
   */
  public record Backup(
      BucketBackups.Listed listed, @Nullable BackupManifest manifest, String error) {
    public String name() {
      return listed.name();
    }

    public Instant time() {
      return manifest == null ? listed.time() : TimeFormat.instant(manifest.getHeader().getTime());
    }

    /** Returns where its history starts. Backups with the same text follow from each other. */
    public String history() {
      if (manifest == null) {
        return "-";
      }
      return manifest.hasResumedFrom()
          ? "resumed from " + TimeFormat.LOCAL.format(TimeFormat.instant(manifest.getResumedFrom()))
          : "created "
              + TimeFormat.LOCAL.format(TimeFormat.instant(manifest.getFileSystem().getCreated()));
    }
  }

  /** Searches the whole bucket, or the one file system whose UUID is the URL's prefix. */
  public static BucketCatalog read(Scheduler scheduler, ObjectStore store, S3Prefix url)
      throws IOException {
    List<Entry> entries = new ArrayList<>();
    try (ProgressLine progress = new ProgressLine();
        WorkerPool threads = WorkerPool.forBucket(scheduler, 16)) {
      for (String uuid :
          url.prefix().isEmpty()
              ? findUuids(store, progress)
              : Set.of(BackupSearch.topOf(url.prefix()))) {
        progress.show("listing the backups of " + uuid);
        BucketBackups bucket = new BucketBackups(store, uuid);
        List<Backup> backups = new ArrayList<>();
        OrderedTasks<Backup> manifests = new OrderedTasks<>(threads, backups::add);
        for (BucketBackups.Listed listed : bucket.list()) {
          manifests.add(() -> readManifest(bucket, listed));
        }
        manifests.finish();
        nameOf(store, uuid, backups).ifPresent(name -> entries.add(new Entry(uuid, name, backups)));
      }
    }
    entries.sort(Comparator.comparing(Entry::name));
    return new BucketCatalog(url, entries);
  }

  private static Set<String> findUuids(ObjectStore store, ProgressLine progress)
      throws IOException {
    return BackupSearch.uuids(
        store,
        found -> {
          progress.show("searching the bucket: " + found + " file systems");
          return true;
        });
  }

  private static Backup readManifest(BucketBackups bucket, BucketBackups.Listed listed) {
    try {
      return new Backup(listed, bucket.manifest(listed), "");
    } catch (IOException e) {
      return new Backup(listed, null, String.valueOf(e.getMessage()));
    }
  }

  /** Returns nothing if the directory is not a file system. */
  private static Optional<String> nameOf(ObjectStore store, String uuid, List<Backup> backups)
      throws IOException {
    for (Backup backup : backups) {
      if (backup.manifest != null) {
        return Optional.of(backup.manifest.getFileSystem().getName());
      }
    }
    String key = ObjectKeys.marker(uuid);
    long bytes = store.find(key).map(ObjectListPage.ListedObject::bytes).orElse(0L);
    if (bytes == 0 || bytes > MARKER_BYTES_MAX) {
      return Optional.empty();
    }
    byte[] marker = new byte[(int) bytes];
    if (!store.tryGet(key, marker.length, 0, marker.length, List.of(ByteBuffer.wrap(marker)))) {
      return Optional.of("?"); // the keys may be limited to another file system
    }
    return NAME.matcher(new String(marker, StandardCharsets.UTF_8))
        .results()
        .map(match -> match.group(1))
        .findFirst();
  }

  public Entry find(String nameOrUuid) throws IOException {
    List<Entry> found =
        entries.stream()
            .filter(entry -> entry.name.equals(nameOrUuid) || entry.uuid.equals(nameOrUuid))
            .toList();
    if (found.isEmpty()) {
      throw new IOException(
          "%s has no file system '%s': omit the name to list its file systems"
              .formatted(url, nameOrUuid));
    }
    if (found.size() > 1) {
      throw new IOException(
          "%s has several file systems named '%s': give one of the UUIDs %s"
              .formatted(
                  url,
                  nameOrUuid,
                  found.stream().map(Entry::uuid).collect(Collectors.joining(", "))));
    }
    return found.get(0);
  }

  public JsonObject toJson() {
    return new JsonObject()
        .with("bucket", url.bucket())
        .with("file_systems", entries.stream().map(BucketCatalog::describe).toList());
  }

  private static JsonObject describe(Entry entry) {
    List<JsonObject> backups = new ArrayList<>();
    for (Backup backup : entry.backups) {
      JsonObject json =
          new JsonObject().with("backup", backup.name()).with("time", backup.time().toString());
      BackupManifest manifest = backup.manifest;
      if (manifest != null) {
        json.put("created", TimeFormat.instant(manifest.getFileSystem().getCreated()).toString());
        if (manifest.hasResumedFrom()) {
          json.put("resumed_from", TimeFormat.instant(manifest.getResumedFrom()).toString());
        }
      }
      backups.add(
          manifest == null
              ? json.with("error", backup.error)
              : json.with("cluster", manifest.getHeader().getClusterUuid())
                  .with("inodes", manifest.getInodes())
                  .with("length_bytes", manifest.getLengthBytes()));
    }
    return new JsonObject()
        .with("name", entry.name)
        .with("uuid", entry.uuid)
        .with("backups", backups);
  }

  public String toText() {
    if (entries.isEmpty()) {
      return url + " has no CurveFS file system";
    }
    TextTable table =
        new TextTable("NAME", "UUID", "BACKUP", "AGE", "INODES", "SIZE", "STATE OF", "HISTORY", "");
    for (Entry entry : entries) {
      if (entry.backups.isEmpty()) {
        table.row(entry.name, entry.uuid, "-", "-", "-", "-", "-", "-", "no backup");
      }
      for (Backup backup : entry.backups) {
        BackupManifest manifest = backup.manifest;
        table.row(
            entry.name,
            entry.uuid,
            backup.name(),
            DurationFormat.approximate(Duration.between(backup.time(), Instant.now())),
            manifest == null ? "-" : manifest.getInodes(),
            manifest == null ? "-" : ByteSize.text(manifest.getLengthBytes()),
            TimeFormat.LOCAL.format(backup.time()),
            backup.history(),
            backup.error);
      }
    }
    return table + "to recover a file system from its newest backup, add its name and --meta";
  }
}
