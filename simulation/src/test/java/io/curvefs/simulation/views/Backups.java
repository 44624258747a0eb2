package io.curvefs.simulation.views;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.InodeId;
import io.curvefs.metaserver.backup.BackupWriter;
import io.curvefs.metaserver.backup.MetadataSnapshot;
import io.curvefs.metaserver.hold.BackupHolds;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.proto.BackUpNowReply;
import io.curvefs.proto.BackUpNowRequest;
import io.curvefs.proto.BackupHold;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.ObjectHold;
import io.curvefs.simulation.AdminClient;
import io.curvefs.simulation.Scenario;
import io.curvefs.simulation.SimulatedMount;
import io.curvefs.simulation.views.TreeHistory.Period;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.TreeMap;
import java.util.zip.GZIPInputStream;

/**
 * Takes backups. Checks that each shows a state that existed, and that the newest automatic backup
 * and every manual one that no later backup has replaced keep their objects.
 */
final class Backups {
  private static final String MANIFEST = "/manifest";
  private static final Duration POLL_INTERVAL = Duration.ofMillis(300);

  private final Scenario scenario;
  private final TreeHistory history;
  private final Snapshots snapshots;
  private final InodeId tree;
  private final String prefix;
  private final List<Backup> manual = new ArrayList<>();

  /** By the key of the manifest. */
  private final NavigableMap<String, Backup> automatic = new TreeMap<>();

  /** The time before which the views of all published backups were taken. */
  private long newestViewBefore;

  private record Backup(String subject, StoredTree stored, Period window) {}

  Backups(Scenario scenario, TreeHistory history, Snapshots snapshots, InodeId tree) {
    this.scenario = scenario;
    this.history = history;
    this.snapshots = snapshots;
    this.tree = tree;
    prefix = ObjectKeys.backups(scenario.fileSystem().getUuid());
  }

  /** Takes the steps of {@code curvefs backup}, with the file in memory. */
  void backUpManually(SimulatedMount mount) throws IOException {
    AdminClient admin = mount.admin();
    long started = history.now();
    ByteArrayOutputStream file = new ByteArrayOutputStream();
    try (BackupHolds holds =
        BackupHolds.begin(
            mount.process(),
            admin::coordinate,
            ObjectHold.Kind.MANUAL_BACKUP,
            List.of(scenario.fileSystem()))) {
      Period window;
      try (MetadataSnapshot view =
          MetadataSnapshot.take(
              new MetadataSnapshot.Source(admin.transport(), admin.leaders()),
              BackupHold.Purpose.MANUAL)) {
        window = new Period(started, history.now());
        BackupWriter writer = new BackupWriter(file, view.header());
        view.read(
            (group, rows) -> {
              writer.add(group, rows);
              holds.observe(group, rows);
            });
        writer.end();
      }
      holds.complete();
      StoredTree stored = StoredTree.of(scenario, new ByteArrayInputStream(file.toByteArray()));
      Backup backup = new Backup("the manual backup of " + window, stored, window);
      if (newestViewBefore < started) {
        manual.add(backup);
      }
      recordPublished(backup);
      scenario.simulation().count("views.backups.manual");
      check();
      holds.markPublished();
    }
  }

  /** Requests an automatic backup, whose view must be taken after the request. */
  void backUpNow(SimulatedMount mount) throws IOException {
    long started = history.now();
    BackUpNowReply reply = BackUpNowReply.getDefaultInstance();
    while (!reply.hasCompleted()) {
      mount.process().pause(POLL_INTERVAL);
      BackUpNowRequest.Builder request =
          BackUpNowRequest.newBuilder()
              .setFileSystem(Scenario.FILE_SYSTEM)
              .setAttempt(reply.getAttempt());
      reply =
          mount
              .admin()
              .coordinate(CoordinateRequest.newBuilder().setBackUpNow(request))
              .getBackup();
    }
    Backup backup = automatic.get(prefix + reply.getCompleted().getName() + MANIFEST);
    assertThat(backup).as("the manifest of %s", reply.getCompleted().getName()).isNotNull();
    if (isHeld(backup)) {
      checkContents(
          new Backup(backup.subject, backup.stored, new Period(started, backup.window.last())));
    }
  }

  /** Registers an automatic backup when its manifest is written, and then returns true. */
  boolean beforePut(String key) {
    if (!key.startsWith(prefix) || !key.endsWith(MANIFEST) || automatic.containsKey(key)) {
      return false;
    }
    ByteArrayOutputStream parts = new ByteArrayOutputStream();
    String directory = key.substring(0, key.length() - MANIFEST.length());
    for (String part : scenario.bucket().keys().subSet(directory + "/", key)) {
      parts.writeBytes(scenario.bucket().bytes(part));
    }
    try (InputStream file = new GZIPInputStream(new ByteArrayInputStream(parts.toByteArray()))) {
      Backup backup =
          new Backup(directory, StoredTree.of(scenario, file), new Period(0, history.now()));
      automatic.put(key, backup);
      recordPublished(backup);
      scenario.simulation().count("views.backups.automatic");
      return true;
    } catch (IOException e) {
      throw new AssertionError(key + " is published without its parts", e);
    }
  }

  /** A manual backup stays held only while no other can have a later view. */
  private void recordPublished(Backup backup) {
    newestViewBefore = Math.max(newestViewBefore, backup.window.last());
    manual.removeIf(other -> !other.equals(backup) && other.window.first() < backup.window.last());
  }

  private boolean isHeld(Backup backup) {
    return newestAutomatic().equals(Optional.of(backup));
  }

  private Optional<Backup> newestAutomatic() {
    return automatic.descendingKeySet().stream()
        .filter(scenario.bucket().keys()::contains)
        .findFirst()
        .map(automatic::get);
  }

  void check() {
    manual.forEach(this::checkContents);
    newestAutomatic().ifPresent(this::checkContents);
  }

  private void checkContents(Backup backup) {
    history.requireExisted(backup.subject, backup.stored.read(backup.subject, tree), backup.window);
    snapshots.check(backup.subject, backup.stored);
  }
}
