package io.curvefs.e2e.volume;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Covers;
import io.curvefs.e2e.fixture.InProcessCommand;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.SpaceUsage;
import io.curvefs.space.device.testing.LoopDevice;
import io.curvefs.space.device.testing.NbdServer;
import io.curvefs.space.device.testing.TgtServer;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Files on real volumes, to the last block and through what goes wrong. */
@Timeout(300)
@Tag("extended")
class VolumeTest {
  private static final String[] QUARANTINE = {"--quarantine", "8"};
  private static final Duration SETTLED_MAX = Duration.ofSeconds(120);
  private static final long MIB = 1 << 20;

  /**
   * Overwrites the beginning of a file, which stays in the mount's memory to be written to the
   * file's blocks; later the middle. Ends with 7 when it is told then that this is impossible. Its
   * lock on a second file shows other mounts whether the session of its mount has expired.
   */
  private static final String LATE_WRITER =
      """
      import fcntl, os, sys, time
      fcntl.flock(os.open(sys.argv[4], os.O_RDWR), fcntl.LOCK_EX)
      file = os.open(sys.argv[1], os.O_RDWR)
      os.pwrite(file, b'late' * 500000, 0)
      open(sys.argv[2], 'w').close()
      while not os.path.exists(sys.argv[3]):
        time.sleep(0.05)
      try:
        os.pwrite(file, b'later' * 500000, 8 << 20)
        os.fsync(file)
      except OSError:
        os._exit(7)
      """;

  private static Cluster cluster;

  @BeforeAll
  static void start() {
    cluster = SharedCluster.get();
  }

  private static Path create(String fileSystem, long mib) {
    Path volume = cluster.newVolume("volume-" + fileSystem, mib * MIB);
    cluster.createOnVolume(fileSystem, volume, QUARANTINE);
    return volume;
  }

  /** Whether every block has one owner or none. */
  private static void requireSound(String fileSystem) {
    assertThat(cluster.fsck(fileSystem).ok().out()).contains("is consistent");
  }

  private static SpaceUsage settled(String fileSystem) {
    return settled(cluster, fileSystem);
  }

  private static SpaceUsage settled(Cluster cluster, String fileSystem) {
    Await.until(
        "nothing reserved, nothing at rest",
        SETTLED_MAX,
        () -> {
          SpaceUsage usage = cluster.usage(fileSystem);
          return usage.reserved() == 0 && usage.quarantined() == 0;
        });
    return cluster.usage(fileSystem);
  }

  /** Bytes of all blocks of all files. */
  private static long allocated(Mount mount) {
    return Shell.bash(mount.root(), "find . -type f -printf '%b\\n'")
        .lines()
        .mapToLong(Long::parseLong)
        .map(sectors -> sectors * 512)
        .sum();
  }

  /** Writes until there is no room; returns what the file has then. */
  private static long fill(Mount mount, String name) {
    String written =
        Shell.bash(
            mount.root(),
            """
            python3 - %s <<'P'
            import errno, os, sys
            file = os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT)
            written = 0
            try:
              while True:
                written += os.write(file, os.urandom(4096) * 257)
            except OSError as e:
              assert e.errno == errno.ENOSPC, e
            os.fsync(file)
            os.close(file)
            assert os.stat(sys.argv[1]).st_size == written, (os.stat(sys.argv[1]), written)
            print(written)
            P
            """
                .formatted(name));
    return Long.parseLong(written.strip());
  }

  @Test
  @Tag("long")
  void one_directory_fills_a_volume_to_its_last_block_and_again_after_a_delete() {
    Path volume = create("filled", 270);
    Mount mount = cluster.mount("filled");
    // Directories are dealt to all raft groups: each of them takes a block group.
    Shell.bash(mount.root(), "for i in $(seq 12); do mkdir d$i; echo a > d$i/a; done");
    long written = fill(mount, "d1/f");
    SpaceUsage full = settled("filled");
    assertThat(full.free()).as("free when full").isZero();
    assertThat(full.used()).isEqualTo(allocated(mount)).isEqualTo(written + 12 * 4096);
    assertThat(cluster.fsck("filled").ok().out())
        .contains("is consistent", "lent between Raft groups");
    assertThat(Shell.tryBash(mount.root(), "echo more > g").err())
        .contains("No space left on device");

    long before = onDisk(volume);
    Shell.bash(mount.root(), "rm d1/f g");
    Await.until("the space", SETTLED_MAX, () -> cluster.usage("filled").used() == 12 * 4096);
    Await.until("the holes", SETTLED_MAX, () -> onDisk(volume) < before - written + 2 * MIB);
    settled("filled");
    requireSound("filled");
    mount.dropCaches();
    assertThat(Shell.bash(mount.root(), "cat d*/a")).isEqualTo("a\n".repeat(12));

    assertThat(fill(mount, "f")).as("the same room again").isEqualTo(written);
    requireMsyncFails(mount, "f", written);
    mount.unmount();
    requireSound("filled");
  }

  /** Maps a file of which only a part has room. */
  private static void requireMsyncFails(Mount mount, String filler, long written) {
    Shell.bash(
        mount.root(),
        """
        truncate -s %d %s
        python3 - <<'P'
        import errno, mmap, os
        file = os.open("m", os.O_RDWR | os.O_CREAT)
        os.ftruncate(file, 1 << 20)
        pages = mmap.mmap(file, 1 << 20)
        pages[:] = b"m" * (1 << 20)
        try:
          pages.flush()
          raise SystemExit("success, but there was room for 28 KiB")
        except OSError as e:
          assert e.errno == errno.ENOSPC, e
        P
        """
            .formatted(written - 7 * 4096, filler));
  }

  private static long onDisk(Path file) {
    return Long.parseLong(Shell.run("stat", "-c", "%b", file).ok().out().strip()) * 512;
  }

  @Tag("long")
  @Test
  void what_a_killed_client_had_reserved_and_half_written_comes_back() throws Exception {
    create("killed", 300);
    Mount mount = cluster.mount("killed");
    Files.write(mount.path("kept"), new byte[3_000_000]);
    long before = settled("killed").used();
    try (RandomAccessFile half = new RandomAccessFile(mount.path("half").toFile(), "rw")) {
      byte[] piece = new byte[1 << 20];
      for (int i = 0; i < 40; i++) {
        half.write(piece); // some of it is on its blocks already, and not committed
      }
      mount.kill();
    } catch (IOException e) {
      // The close finds its mount gone.
    }
    requireSound("killed");

    mount.mount();
    Await.until("the end of its session", SETTLED_MAX, () -> !held(cluster, "killed").isEmpty());
    cluster.volume("fence", "killed", held(cluster, "killed").at("/0/host").asString()).ok();
    SpaceUsage after = settled("killed");
    assertThat(after.used()).isEqualTo(allocated(mount)).isGreaterThanOrEqualTo(before);
    requireSound("killed");
    assertThat(Files.readAllBytes(mount.path("kept"))).isEqualTo(new byte[3_000_000]);
    mount.unmount();
  }

  @Tag("long")
  @Test
  void a_client_that_slept_past_its_lease_cannot_write_to_what_is_now_anothers() throws Exception {
    create("fenced", 200);
    Mount sleeper = cluster.mount("fenced");
    Mount other = cluster.mount("fenced");
    long pid = sleeper.pid(); // which it does not say while it is stopped
    byte[] old = new byte[30 << 20];
    Arrays.fill(old, (byte) 'A');
    Files.write(sleeper.path("victim"), old);
    Files.createFile(sleeper.path("lock"));
    Path written = cluster.directory().resolve("written");
    Path woken = cluster.directory().resolve("woken");
    // Not in this process: what it starts closes its files, and would wait for the sleeper.
    Process writer =
        new ProcessBuilder(
                "python3",
                "-c",
                LATE_WRITER,
                sleeper.path("victim").toString(),
                written.toString(),
                woken.toString(),
                sleeper.path("lock").toString())
            .redirectErrorStream(true)
            .redirectOutput(cluster.directory().resolve("writer.log").toFile())
            .start();
    String wanted;
    try {
      Await.until("the first write", Duration.ofMinutes(2), () -> Files.exists(written));
      signal("STOP", pid);
      try {
        wanted = reuseBlocksOfVictim(other);
      } finally {
        signal("CONT", pid);
      }
      Files.createFile(woken);
      assertThat(writer.waitFor())
          .as("the status of who writes to a file that is gone")
          .isEqualTo(7);
    } finally {
      writer.destroyForcibly();
    }
    other.dropCaches();
    assertThat(Shell.bash(other.root(), "md5sum < taken")).isEqualTo(wanted);
    requireSound("fenced");
    // It goes on with a new session.
    Shell.bash(other.root(), "rm taken");
    Await.until(
        "a write of the sleeper",
        Duration.ofSeconds(60),
        () -> Shell.tryBash(sleeper.root(), "echo awake > f && sync f").exit() == 0);
    sleeper.unmount();
    other.unmount();
  }

  /**
   * Deletes the stopped mount's file and fills the volume. Returns the checksum of the new file.
   */
  private static String reuseBlocksOfVictim(Mount other) throws IOException {
    // An open file that is deleted before the session expires keeps its blocks for days.
    Await.until(
        "the expiry of the stopped mount's session",
        SETTLED_MAX,
        () -> Shell.run("flock", "-n", other.path("lock"), "true").exit() == 0);
    Files.delete(other.path("victim"));
    Await.until(
        "the end of the quarantine",
        SETTLED_MAX,
        () -> {
          SpaceUsage usage = cluster.usage("fenced");
          return usage.used() == 0
              && usage.quarantined() == heldBytes(cluster, "fenced")
              && usage.reserved() == 0;
        });
    fill(other, "taken");
    return Shell.bash(other.root(), "md5sum < taken");
  }

  private static JsonNode held(Cluster cluster, String fileSystem) {
    return JsonMapper.shared()
        .readTree(cluster.volume("usage", fileSystem, "--json").ok().out())
        .at("/held_space");
  }

  private static long heldBytes(Cluster cluster, String fileSystem) {
    return held(cluster, fileSystem).at("/0/held_bytes").asLong(0);
  }

  @Test
  @Covers("volume fence")
  void the_blocks_of_a_lost_host_stay_held_through_a_restore_until_it_is_fenced()
      throws IOException {
    try (Cluster own = new Cluster(1)) {
      own.createOnVolume("held", own.newVolume("volume", 129 * MIB), "--quarantine", "12");
      Mount mount = own.mount("held");
      Shell.bash(mount.root(), "head -c 1M /dev/urandom > old");
      CompletableFuture<Void> overwritten = new CompletableFuture<>();
      CompletableFuture<Void> writer =
          CompletableFuture.runAsync(() -> overwriteUntilError(mount.path("old"), overwritten));
      CompletableFuture.anyOf(overwritten, writer).join();
      mount.kill();
      writer.join();

      Path backup = own.directory().resolve("backup");
      own.run(List.of("backup", backup.toString())).ok();
      own.metaserver(1).stop();
      Files.move(own.dataDirectory(1), own.directory().resolve("old"));
      InProcessCommand.curvefs("restore", backup, "--data-dir", own.dataDirectory(1)).ok();
      own.startMetaserver(1);
      mount.mount();
      Shell.bash(mount.root(), ": > old");

      long room = fill(mount, "new");
      assertThat(heldBytes(own, "held")).isGreaterThanOrEqualTo(MIB).isEqualTo(128 * MIB - room);
      String host = held(own, "held").at("/0/host").asString();
      String command = "curvefs volume fence held " + host;
      assertThat(own.volume("usage", "held").ok().out()).contains(command);
      assertThat(own.members().out()).contains(command);
      Await.until("the warning", SETTLED_MAX, () -> mount.log().contains(command));
      assertThat(own.fsck("held").ok().out()).contains("is consistent");

      assertThat(own.volume("fence", "held", "other").ok().out())
          .contains("no space is held", command);
      assertThat(own.volume("fence", "held", host).ok().out())
          .contains("is released")
          .doesNotContain(command);
      assertThat(settled(own, "held").free()).isEqualTo(128 * MIB - room);
      mount.unmount();
    }
  }

  private static void overwriteUntilError(Path path, CompletableFuture<Void> started) {
    try (FileChannel file = FileChannel.open(path, StandardOpenOption.WRITE)) {
      while (true) {
        file.write(ByteBuffer.allocate(4096), 0);
        file.force(false);
        started.complete(null);
      }
    } catch (IOException e) {
      // The mount is killed.
    }
  }

  private static void signal(String name, long pid) {
    Shell.run("kill", "-" + name, pid).ok();
  }

  @Test
  void volumes_that_are_added_or_grow_are_used_by_a_mount_as_soon_as_it_reaches_them()
      throws IOException {
    create("unreached", 140);
    Mount mount = cluster.mount("unreached");
    Path second = cluster.newVolume("volume-unreached-2", 129 * MIB);
    Path elsewhere = second.resolveSibling("elsewhere");
    long pid = mount.pid(); // which it does not say while it is stopped
    signal("STOP", pid);
    try {
      Shell.Result added = cluster.volume("add", "unreached", Cluster.uri(second));
      assertThat(added.exit()).as("stored, but not confirmed").isEqualTo(3);
      assertThat(added.err()).contains("not yet confirmed by mount");
      Files.move(second, elsewhere);
    } finally {
      signal("CONT", pid);
    }
    long written = fill(mount, "f");
    assertThat(written).as("all of the first volume").isEqualTo(139 * MIB);
    assertThat(settled("unreached").free()).isEqualTo(128 * MIB);
    String sum = Shell.bash(mount.root(), "md5sum < f");
    mount.dropCaches();
    assertThat(Shell.bash(mount.root(), "md5sum < f")).isEqualTo(sum);
    assertThat(mount.log()).contains("volume 2 is unreachable", second.toString());

    Files.move(elsewhere, second);
    Await.until(
        "room on the volume that was added",
        Duration.ofSeconds(60),
        () -> Shell.tryBash(mount.root(), "echo 1 > g").exit() == 0);
    assertThat(fill(mount, "h")).isGreaterThan(127 * MIB);
    requireSound("unreached");

    cluster.newVolume(second.getFileName().toString(), 257 * MIB);
    cluster.volume("expand", "unreached").ok();
    Await.until(
        "room that the volume has grown by",
        Duration.ofSeconds(60),
        () -> Shell.tryBash(mount.root(), "echo 1 > i").exit() == 0);
    assertThat(fill(mount, "j")).isGreaterThan(127 * MIB);
    Path third = cluster.newVolume("volume-unreached-3", 129 * MIB);
    cluster.volume("add", "unreached", Cluster.uri(third)).ok();
    Await.until(
        "room on a volume that is reached at once",
        Duration.ofSeconds(60),
        () -> Shell.tryBash(mount.root(), "head -c 2M f > k && sync k").exit() == 0);
    mount.dropCaches();
    Shell.bash(mount.root(), "cat g h i j > /dev/null; cmp -n 2097152 f k");
    requireSound("unreached");
    mount.unmount();
  }

  @Tag("long")
  @Test
  void blocks_are_overwritten_in_place_while_metaservers_die() throws Exception {
    try (Cluster three = new Cluster(3)) {
      three.createOnVolume("overwritten", three.newVolume("volume", 200 * MIB), QUARANTINE);
      Mount mount = three.mount("overwritten");
      byte[] expected = new byte[24 << 20];
      new Random(1).nextBytes(expected);
      Files.write(mount.path("f"), expected);
      long used = settled(three, "overwritten").used();
      AtomicBoolean stop = new AtomicBoolean();
      CompletableFuture<Void> writing =
          CompletableFuture.runAsync(() -> overwrite(mount.path("f"), expected, stop));
      for (int victim = 1; victim <= 3; victim++) {
        three.metaserver(victim).kill();
        assertThat(writing.isDone()).as("the kill comes in the middle").isFalse();
        three.startMetaserver(victim);
      }
      stop.set(true);
      writing.get();
      mount.dropCaches();
      assertThat(Arrays.mismatch(Files.readAllBytes(mount.path("f")), expected)).isEqualTo(-1);
      assertThat(settled(three, "overwritten").used()).isEqualTo(used);
      assertThat(three.fsck("overwritten").ok().out()).contains("is consistent");
      mount.unmount();
    }
  }

  private static void overwrite(Path path, byte[] expected, AtomicBoolean stop) {
    Random random = new Random(2);
    try (FileChannel file = FileChannel.open(path, StandardOpenOption.WRITE)) {
      while (!stop.get()) {
        byte[] bytes = new byte[1 + random.nextInt(200_000)];
        random.nextBytes(bytes);
        int offset = random.nextInt(expected.length - bytes.length);
        file.write(ByteBuffer.wrap(bytes), offset);
        System.arraycopy(bytes, 0, expected, offset, bytes.length);
        if (random.nextInt(4) == 0) {
          file.force(false);
        }
      }
    } catch (IOException e) {
      throw new AssertionError(e);
    }
  }

  @Test
  void a_server_of_a_volume_may_die_and_come_back_there_or_elsewhere() throws IOException {
    Path volume = cluster.newVolume("served", 200 * MIB);
    try (NbdServer server = NbdServer.nbdkitOnPort(cluster.directory(), "file", volume + "");
        NbdServer elsewhere = NbdServer.nbdkitOnPort(cluster.directory(), "file", volume + "")) {
      cluster.createOnVolumes("served", server.uri(), QUARANTINE);
      Mount mount = cluster.mount("served");
      String kept =
          Shell.bash(mount.root(), "head -c 9M /dev/urandom > kept; sync kept; md5sum < kept");
      server.process().kill();
      Shell.Result lost = Shell.tryBash(mount.root(), "head -c 9K kept | dd of=lost conv=fsync");
      assertThat(lost.exit()).as("it may not say that this is safe").isNotZero();
      server.restart();
      requireUsedAgain(mount, "served", kept);

      server.process().kill();
      cluster.volume("set", "served", "1", "--uri", elsewhere.uri()).ok();
      requireUsedAgain(mount, "served", kept);
      mount.unmount();
    }
  }

  @Test
  void a_mounted_volume_may_get_another_address_but_not_move_to_a_copy() throws IOException {
    Path volume = cluster.newVolume("original", 200 * MIB);
    Path link = Files.createSymbolicLink(volume.resolveSibling("link"), volume);
    Path copy = volume.resolveSibling("copy");
    cluster.createOnVolumes("copied", "file://" + volume, QUARANTINE);
    Mount mount = cluster.mount("copied");
    Files.writeString(mount.path("kept"), "kept");
    cluster.volume("set", "copied", "1", "--uri", "file://" + link).ok();
    Shell.run("cp", volume, copy).ok();

    for (int attempt = 0; attempt < 2; attempt++) {
      Shell.Result refused = cluster.volume("set", "copied", "1", "--uri", "file://" + copy);
      assertThat(refused.exit()).isEqualTo(1);
      assertThat(refused.err()).contains("is a copy", "unmount");
    }

    mount.unmount();
    Shell.run("cp", volume, copy).ok();
    cluster.volume("set", "copied", "1", "--uri", "file://" + copy).ok();
    Files.delete(volume);
    mount.mount();
    assertThat(mount.path("kept")).hasContent("kept");
    mount.unmount();
  }

  /**
   * @param kept checksum of the file {@code kept}
   */
  private static void requireUsedAgain(Mount mount, String fileSystem, String kept) {
    Await.until(
        "the volume is used again",
        Duration.ofSeconds(60),
        () -> Shell.tryBash(mount.root(), "echo more | dd of=more conv=fsync").exit() == 0);
    mount.dropCaches();
    assertThat(Shell.bash(mount.root(), "md5sum < kept; cat more")).isEqualTo(kept + "more\n");
    requireSound(fileSystem);
  }

  @Test
  @Tag("long")
  void a_lost_or_wrong_volume_is_refused_with_the_reason_and_the_others_can_be_read()
      throws IOException {
    create("halved", 129);
    Path second = cluster.newVolume("volume-halved-2", 129 * MIB);
    Path aside = second.resolveSibling("aside");
    cluster.volume("add", "halved", Cluster.uri(second), "--poolset", "other").ok();
    Mount mount = cluster.mount("halved");
    Shell.bash(
        mount.root(),
        "echo here > here; mkdir other; setfattr -n curvefs.poolset -v other other;"
            + " echo there > other/there");
    mount.unmount();
    Mount refused = cluster.unmounted("halved", "mount_wait=10");

    Files.move(second, aside);
    assertThat(refused.tryMount().oneLineError()).contains(second.toString(), "mount with -o ro");
    Mount readOnly = cluster.mount("halved", "ro", "mount_wait=10");
    assertThat(Shell.bash(readOnly.root(), "cat here; ls other")).isEqualTo("here\nthere\n");
    assertThat(Shell.tryBash(readOnly.root(), "cat other/there").exit()).isNotZero();
    readOnly.unmount();

    cluster.newVolume(second.getFileName().toString(), 129 * MIB);
    assertThat(refused.tryMount().oneLineError()).contains(second.toString());
    Files.delete(second);
    Path theirs = create("theirs", 129);
    Files.createSymbolicLink(second, theirs);
    assertThat(refused.tryMount().oneLineError()).contains(second.toString());
    assertThat(
            cluster
                .fs("create", "thief", "--volume", Cluster.uri(theirs), "--force")
                .oneLineError())
        .contains("theirs");

    Files.delete(second);
    Files.move(aside, second);
    mount.mount();
    assertThat(Shell.bash(mount.root(), "cat other/there; echo right > other/f"))
        .isEqualTo("there\n");
    mount.unmount();
  }

  @Test
  void block_devices_and_what_nbd_servers_and_iscsi_targets_export_are_like_any_other_volume()
      throws IOException {
    String exported = cluster.newVolume("exported", 200 * MIB).toString();
    try (NbdServer nbd = NbdServer.nbdkitOnPort(cluster.directory(), "file", exported);
        TgtServer iscsi = new TgtServer(cluster.directory(), cluster.newVolume("unit", 200 * MIB));
        LoopDevice loop = LoopDevice.over(cluster.newVolume("looped", 200 * MIB))) {
      cluster.createOnVolumes(
          "devices", nbd.uri(), "--poolset", "nbd", QUARANTINE[0], QUARANTINE[1]);
      iscsi.demandUser("anna", "secret@secret");
      String withUser = iscsi.uri().replace("iscsi://", "iscsi://anna@");
      Shell.run(
              "env",
              "CURVEFS_ISCSI_PASSWORD=secret@secret",
              Checkout.CURVEFS,
              "volume",
              "add",
              "devices",
              withUser,
              "--poolset=iscsi",
              "--meta=" + cluster.addresses())
          .ok();
      cluster.volume("add", "devices", loop.uri(), "--poolset", "loop").ok();
      Mount mount = cluster.mount("devices");
      String onEach = "for kind in nbd iscsi loop; do cd $kind; %s; cd ..; done";
      Shell.bash(
          mount.root(),
          "mkdir nbd iscsi loop;"
              + onEach.formatted(
                  "setfattr -n curvefs.poolset -v $kind .; head -c 9M /dev/urandom > f; cp f g;"
                      + " sync f g; printf x | dd of=g bs=1 seek=70000 conv=notrunc,fsync"
                      + " status=none"));
      mount.dropCaches();
      Shell.bash(
          mount.root(),
          onEach.formatted(
              "test $(cmp -l f g | wc -l) -le 1; test $(head -c 70001 g | tail -c 1) = x; rm f"));
      mount.unmount();
      mount.mount();
      Shell.bash(mount.root(), onEach.formatted("test $(stat -c %s g) = 9437184"));
      // A file that was open shortly before its removal is reclaimed in the background.
      Await.until("the space", SETTLED_MAX, () -> cluster.usage("devices").used() == 3 * 9 * MIB);
      assertThat(settled("devices").used()).isEqualTo(3 * 9 * MIB);
      assertThat(cluster.volume("usage", "devices", "--json").ok().out())
          .contains("nbd", "iscsi", "loop");
      requireSound("devices");
      mount.unmount();
    }
  }
}
