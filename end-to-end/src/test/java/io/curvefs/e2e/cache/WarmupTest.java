package io.curvefs.e2e.cache;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.control.TreeProtocol;
import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Memcached;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Warmup;
import io.curvefs.proto.WarmupQuery;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Warmups as users see them: what they say, and what reading costs afterwards. */
@Timeout(300)
@Tag("extended")
class WarmupTest {
  private static final String CHECKSUMS = "find . -type f -print0 | sort -z | xargs -0 md5sum";

  /** Of {@link #small}. */
  private static final int CACHE_BYTES = 8 << 20;

  private static Cluster cluster;

  /**
   * Kernels that remember names and attributes make no request whose number is a matter of time.
   */
  private static Mount mount;

  /** Of the same file system, with the same cache directory. */
  private static Mount readOnly;

  /** Of the same file system, with little room. */
  private static Mount small;

  @BeforeAll
  static void start() {
    cluster = SharedCluster.get();
    String cache = "cache_dir=" + cluster.directory().resolve("cache-of-two");
    mount =
        cluster.mount(
            SharedCluster.newFileSystem(),
            cache,
            "attr_timeout=3600",
            "entry_timeout=3600",
            "open_cache=3600");
    Shell.bash(mount.root(), "chmod 775 ."); // before another could remember what it was
    readOnly = cluster.unmounted(mount.fileSystem(), cache, "ro", "allow_other");
    small = cluster.unmounted(mount.fileSystem(), "cache_size=" + CACHE_BYTES, "memory_cache=16M");
    Mount.mountAll(readOnly, small);
  }

  @AfterAll
  static void stop() {
    Mount.unmountAll(mount, readOnly, small);
  }

  private static Shell.Result warmup(Object... arguments) {
    return Warmup.run(arguments);
  }

  private static JsonNode json(Shell.Result result) {
    return JsonMapper.shared().readTree(result.out());
  }

  /** A directory that a script has filled, and nothing is cached of. */
  private static Path filled(String name, String script) throws IOException {
    Path directory = Files.createDirectory(mount.path(name));
    Shell.bash(directory, script);
    mount.awaitUploads();
    mount.dropCaches();
    return directory;
  }

  private static String random(int files, int kibibytes) {
    return "for i in $(seq %d); do head -c %dK /dev/urandom > f$i; done; "
        .formatted(files, kibibytes);
  }

  private static double asked(Mount mount, String operation) {
    return mount.counted("curvefs.meta.requests{operation=" + operation + "}");
  }

  @Test
  void after_a_warmup_reading_needs_no_object_and_listing_no_request() throws IOException {
    Path tree =
        filled(
            "tree",
            "for d in a b c; do mkdir $d; (cd $d; "
                + random(100, 5)
                + "); done;"
                + " head -c 20M /dev/urandom > large; touch empty; ln -s a/f1 link; mkfifo pipe");
    double files = asked(mount, "GET_FILES");
    double others = asked(mount, "GET_CHUNKS") + asked(mount, "OPEN");
    double cached = mount.counted("curvefs.warmup.files{outcome=cached}");
    Shell.Result warmed = warmup("add", tree);

    assertThat(warmed.exit()).as(warmed.out() + warmed.err()).isZero();
    assertThat(warmed.err()).contains("303 files, 21.5 MiB");
    assertThat(warmed.out()).contains("cached 303 files (21.5 MiB", "failed 0, skipped 1");
    assertThat(asked(mount, "GET_FILES") - files).as("few requests").isLessThanOrEqualTo(6);
    assertThat(asked(mount, "GET_CHUNKS") + asked(mount, "OPEN") - others).isZero();

    double before = mount.counted(Mount.METADATA);
    assertThat(Shell.bash(tree, "ls -lR | wc -l").strip()).isNotEqualTo("0");
    assertThat(mount.counted(Mount.METADATA) - before).as("requests of ls -lR").isZero();
    double gets = mount.distinctGets();
    String warm = Shell.bash(tree, CHECKSUMS);
    assertThat(mount.distinctGets() - gets).as("objects of reading everything").isZero();
    assertThat(mount.counted("curvefs.warmup.files{outcome=cached}") - cached).isEqualTo(303);

    JsonNode check = json(warmup("check", tree, "--json").ok());
    assertThat(check.at("/files").asInt()).isEqualTo(303);
    assertThat(check.at("/tiers/disk/percent").asDouble()).isEqualTo(100);
    assertThat(warmup("evict", tree.resolve("a")).ok().out()).contains("disk: 100 files");
    assertThat(json(warmup("check", tree, "--json").ok()).at("/tiers/disk/files").asInt())
        .isEqualTo(303 - 100 - 1); // the link's file is gone with its directory
    mount.dropCaches();
    assertThat(Shell.bash(tree, CHECKSUMS)).isEqualTo(warm);
  }

  @Test
  @Tag("long")
  void evict_empties_the_memory_of_a_mount_without_a_disk_cache() throws IOException {
    filled("in-memory", random(3, 100));
    Mount diskless = cluster.mount(mount.fileSystem(), "cache_size=0");
    Path tree = diskless.path("in-memory");
    String read = "for f in *; do dd if=$f of=/dev/null bs=1M iflag=direct status=none; done";
    Shell.bash(tree, read);
    Shell.bash(tree, read);
    assertThat(diskless.distinctGets()).isEqualTo(3);

    warmup("evict", tree).ok();

    Shell.bash(tree, read);
    assertThat(diskless.distinctGets()).isEqualTo(6);
    diskless.unmount();
  }

  @Test
  void paths_and_links_are_resolved_as_the_kernel_does() throws IOException {
    Path alias = cluster.directory().resolve("alias-" + "x".repeat(150)); // is sent in parts
    Files.createSymbolicLink(alias, readOnly.root());
    filled(
        "links",
        "mkdir -p run/config run/set; echo x > f; ln -s run/config current; ln -s /dev/null run/set/out; ln -s "
            + alias
            + "/links/f run/set/in");
    Path set = readOnly.path("links/current/../set");

    String job = warmup("add", set, "-d").ok().out().strip();
    Shell.Result end = warmup("status", job, "--mount", set, "--watch").ok();

    assertThat(end.out()).contains("cached 1 files", "skipped 1");
    assertThat(end.err()).contains("warning: 1 skipped");
    assertThat(warmup("check", set).ok().err()).contains("/run/set/out: leads out of the mount");
    Path order =
        Files.writeString(cluster.directory().resolve("invalid"), set + "\n" + set + "/none\n");
    Shell.Result invalid = warmup("add", "--order", order, "--window", "1M", "-d");
    assertThat(invalid.exit()).isEqualTo(1);
    assertThat(invalid.err()).contains("nothing to warm");
    Shell.bash(mount.path("links"), "chmod 0 f");
    Shell.Result unreadable =
        Shell.run(
            "setpriv",
            "--bounding-set=-all",
            "--inh-caps=-all",
            Checkout.CURVEFS,
            "warmup",
            mount.path("links/f"),
            "-d");
    assertThat(unreadable.oneLineError()).contains("nothing to warm");
  }

  /** By processes of their own, to which a name of any bytes is a name. */
  private static Shell.Result warmupAsUser(Object... arguments) {
    List<Object> command = new ArrayList<>(List.of(Checkout.CURVEFS, "warmup"));
    command.addAll(List.of(arguments));
    return Shell.run(command.toArray());
  }

  @Test
  void three_unreadable_objects_are_three_named_failures_and_their_list_is_taken_back()
      throws IOException {
    Set<Path> others = Set.copyOf(cluster.objects());
    Path tree =
        filled(
            "unreadable",
            random(20, 8)
                + "mkdir 'd \u00e4'; for n in 1 2 3; do head -c 1234$n /dev/urandom > \"d \u00e4/bad$n\";"
                + " done");
    List<Path> objects =
        cluster.objects().stream()
            .filter(object -> object.getFileName().toString().matches(".*_0_1234[123]"))
            .filter(object -> !others.contains(object))
            .toList();
    assertThat(objects).hasSize(3);
    Path away = Files.createDirectory(cluster.directory().resolve("away"));
    for (Path object : objects) {
      Files.move(object, away.resolve(object.getFileName()));
    }
    Path list = cluster.directory().resolve("failed");
    Shell.Result warmed = warmupAsUser("add", tree, "--failed-to", list);

    assertThat(warmed.exit()).isEqualTo(1);
    assertThat(warmed.out()).contains("cached 20 files", "failed 3, skipped 0");
    assertThat(warmed.err().lines().filter(line -> line.startsWith("failed: "))).hasSize(3);
    assertThat(warmed.err()).contains("/bad1: ", "/bad2: ", "/bad3: ");
    assertThat(Shell.bash(tree, "LC_ALL=C sort " + list))
        .isEqualTo(Shell.bash(tree, "LC_ALL=C; ls -d $PWD/d*/bad*"));

    for (Path object : objects) {
      Files.move(away.resolve(object.getFileName()), object);
    }
    Shell.Result again = warmupAsUser("add", "--filelist", list).ok();
    assertThat(again.out()).contains("cached 3 files", "failed 0");
    Files.writeString(list, mount.root() + "/none\n/etc/passwd\n" + tree + "/f1\n");
    Shell.Result odd = warmup("add", "--filelist", list);
    assertThat(odd.exit()).isEqualTo(1);
    assertThat(odd.err())
        .contains(
            "failed: " + mount.root() + "/none: no such file or directory",
            "failed: /etc/passwd: not in this mount");
    assertThat(odd.out()).contains("cached 1 files");
  }

  @Test
  void a_cache_that_is_too_small_is_told_of_before_anything_is_fetched() throws IOException {
    String checksums = Shell.bash(filled("large", random(8, 2 << 10)), CHECKSUMS);
    Path tree = small.path("large");
    small.dropCaches();
    double gets = small.distinctGets();
    Shell.Result refused = warmup("add", tree);
    assertThat(refused.exit()).isEqualTo(1);
    assertThat(refused.err()).contains("the disk cache can take 8.0 MiB", "--force");
    assertThat(warmup("add", tree, "-d").ok().err()).contains("is refused", "can take 8.0 MiB");
    assertThat(small.distinctGets() - gets).isZero();

    Shell.Result forced = warmup("add", tree, "--force");
    assertThat(forced.exit()).as("some cannot be cached").isEqualTo(1);
    assertThat(forced.err()).contains("the disk cache");
    int cached = json(warmup("check", tree, "--json").ok()).at("/tiers/disk/files").asInt();
    assertThat(forced.out()).contains("cached " + cached + " files");
    assertThat(Shell.bash(tree, CHECKSUMS)).isEqualTo(checksums);

    Shell.Result pinned = warmup("add", tree.resolve("f2"), tree.resolve("f3"), "--pin").ok();
    assertThat(pinned.out()).contains("cached 2 files");
    Shell.bash(tree, "rm f2 f3"); // no path leads to their pins any more
    Shell.Result beside = warmup("add", tree.resolve("f4"), tree.resolve("f5"));
    assertThat(beside.exit()).as("no room beside what is pinned").isEqualTo(1);
    assertThat(beside.err()).contains("'curvefs warmup unpin'");
    assertThat(warmup("unpin", small.root()).ok().out()).startsWith("4.0 MiB unpinned");
    warmup("add", tree.resolve("f4"), tree.resolve("f5")).ok();
  }

  /** A job that takes some seconds, begun. */
  private static int slowJob(Path tree, String bandwidth) {
    return Integer.parseInt(
        warmup("add", tree, "-d", "--bandwidth", bandwidth, "--threads", 2).ok().out().strip());
  }

  private static JsonNode status(Mount of, int job) {
    return json(warmup("status", job, "--mount", of.root(), "--json")).at("/job");
  }

  /** The job knows its files by then: what is made or removed now is none of them. */
  private static void awaitBegun(int job) {
    Await.until(
        "the warmup's first bytes",
        Duration.ofSeconds(60),
        () -> status(mount, job).at("/moved_bytes").asLong() > 0);
  }

  @Test
  @Tag("long")
  void jobs_go_on_after_unmount_and_after_kills_while_others_read_and_write() throws IOException {
    Path tree = filled("going-on", random(16, 512));
    String checksums = Shell.bash(tree, CHECKSUMS);
    for (boolean killed : List.of(false, true)) {
      mount.dropCaches();
      int job = slowJob(tree, "3M");
      awaitBegun(job);
      Files.writeString(tree.resolve("written"), "meanwhile");
      assertThat(Files.readAllBytes(tree.resolve("f16"))).hasSize(512 << 10);
      assertThat(Files.readString(tree.resolve("written"))).isEqualTo("meanwhile");
      Files.delete(tree.resolve("written"));
      if (killed) {
        mount.kill();
        cluster.metaserver(1).kill();
        cluster.startMetaserver(1);
      } else {
        mount.unmount();
      }
      mount.mount();

      Shell.Result end = warmup("status", job, "--mount", mount.root(), "--watch");
      assertThat(end.exit()).as(end.out() + end.err()).isZero();
      assertThat(end.out()).contains("cached 16 files");
      double gets = mount.distinctGets();
      assertThat(Shell.bash(tree, CHECKSUMS)).isEqualTo(checksums);
      assertThat(mount.distinctGets() - gets).isZero();
    }
  }

  @Test
  void without_a_path_the_jobs_of_all_mounts_are_listed() {
    // Mounts of other tests come, go and die: only those of this class are left in sight.
    assertThat(
            Shell.inMountNamespace(Checkout.CURVEFS + " warmup list", mount, readOnly, small)
                .ok()
                .out())
        .contains(mount.root() + ":", readOnly.root() + ":", small.root() + ":");
  }

  @Test
  void a_job_is_cancelled_in_its_middle_and_seen_by_others() throws IOException {
    int job = slowJob(filled("cancelled", random(40, 512)), "128K"); // 160 s: enough to cancel it
    awaitBegun(job);
    assertThat(warmup("list", mount.root()).ok().out()).contains("running");
    awaitOnTerminal(
        Checkout.CURVEFS + " warmup status " + job + " --watch --mount " + mount.root(),
        "warmup +[0-9]+%.* [0-9]+/20 MiB .* files, .*iB/s, .* files/s, .* left");
    warmup("cancel", job, "--mount", mount.root()).ok();

    Shell.Result end = warmup("status", job, "--mount", mount.root(), "--watch");
    assertThat(end.exit()).isEqualTo(1);
    assertThat(status(mount, job).at("/state").asString()).isEqualTo("CANCELLED");
    assertThat(status(mount, job).at("/files_cached").asInt()).isLessThan(40);
  }

  /** Runs a command on a terminal until that shows something: an extended regular expression. */
  private static void awaitOnTerminal(String command, String wanted) {
    Shell.bash(
        Path.of("/"),
        "shown=$(mktemp); timeout 60 script -qefc '%s' $shown < /dev/null > /dev/null & "
                .formatted(command)
            + "until grep -qE '%s' $shown; do sleep 0.1; kill -0 $! || { cat $shown; exit 1; }; done;"
                .formatted(wanted)
            + " kill $!; rm $shown");
  }

  @Test
  void curvefs_ways_work() throws IOException {
    Path tree = filled("ways", "mkdir d; cd d; " + random(10, 8));
    Shell.bash(
        mount.root(),
        "printf '%s\\n' $PWD/ways/d/f1 $PWD/ways/d/f2 > ways/list; setfattr -n curvefs.warmup.op -v"
            + " \"$(printf 'add\\nsingle\\n/ways/d\\ndisk\\n%s\\n/' $PWD)\" ways/d");
    awaitFinished("ways/d");
    Shell.bash(
        mount.root(),
        "setfattr -n curvefs.warmup.op -v"
            + " \"$(printf 'add\\nlist\\n/ways/list\\ndisk\\n%s\\n/' $PWD)\" ways/list");
    awaitFinished("ways/list");
    assertThat(
            Shell.bash(
                mount.root(),
                "getfattr --only-values --absolute-names -n curvefs.warmup.op.list ."))
        .containsPattern("(?m)^\\d+ /ways/d finished\n\\d+ /ways/list finished$");
    assertThat(
            json(warmup("check", tree.resolve("d"), "--json").ok()).at("/tiers/disk/files").asInt())
        .isEqualTo(10);
  }

  /** The text in another user's reply; the way to the mount is not open to it. */
  private static String asOther(String groups, WarmupQuery.Builder query) {
    return Shell.bash(
        readOnly.root(),
        "setpriv --reuid=65534 --regid=65534 "
            + groups
            + " getfattr --only-values -n "
            + TreeProtocol.WARMUPS
            + Base64.getEncoder().encodeToString(query.build().toByteArray())
            + " . | tr -cd '[:print:]'");
  }

  @Test
  void a_user_who_may_only_read_the_root_neither_sees_nor_cancels_the_jobs_of_others()
      throws IOException {
    filled("read-only", random(10, 8));
    String job = warmup("add", readOnly.path("read-only"), "-d").ok().out().strip();
    Shell.Result end = warmup("status", job, "--mount", readOnly.root(), "--watch").ok();
    assertThat(end.out()).contains("cached 10 files");

    WarmupQuery.Builder about = WarmupQuery.newBuilder().setWarmup(Integer.parseInt(job));
    for (WarmupQuery.Builder query :
        List.of(
            WarmupQuery.newBuilder().setList(true),
            about.clone().setStatus(true),
            about.setCancel(true))) {
      assertThat(asOther("--clear-groups", query)).isEmpty();
      assertThat(asOther("--groups=0", query)).contains("a job of another user");
    }
  }

  @Test
  @Tag("long")
  void two_mounts_warm_the_same_and_other_trees_into_one_cache_at_the_same_time()
      throws IOException {
    Path tree =
        filled("two", "mkdir a b; (cd a; " + random(20, 256) + "); cd b; " + random(20, 256));
    List<String> jobs =
        Stream.of(tree.resolve("a"), readOnly.path("two"))
            .map(path -> warmup("add", path, "-d").ok().out().strip())
            .toList();
    warmup("status", jobs.get(0), "--mount", mount.root(), "--watch").ok();
    warmup("status", jobs.get(1), "--mount", readOnly.root(), "--watch").ok();

    double gets = mount.distinctGets() + readOnly.distinctGets();
    assertThat(Shell.bash(readOnly.path("two"), CHECKSUMS)).isEqualTo(Shell.bash(tree, CHECKSUMS));
    assertThat(mount.distinctGets() + readOnly.distinctGets() - gets).isZero();
  }

  private static void awaitFinished(String path) {
    Await.until(
        "the warmup of " + path,
        Duration.ofSeconds(60),
        () ->
            Shell.bash(mount.root(), "getfattr --only-values -n curvefs.warmup.op " + path)
                .equals("finished"));
  }

  @Test
  void a_set_that_is_larger_than_the_cache_is_read_in_its_order_behind_the_warmup()
      throws IOException {
    int files = 20;
    filled("ordered", random(files, 1024));
    Path tree = small.path("ordered");
    small.dropCaches();
    double gets = small.distinctGets();
    double warmed = small.counted("curvefs.warmup.bytes");
    Path order = cluster.directory().resolve("order");
    Shell.bash(tree, "for i in $(seq %d); do echo $PWD/f$i; done > %s".formatted(files, order));
    String job = warmup("add", "--order", order, "--window", "4M", "-d").ok().out().strip();
    Await.until(
        "a window ahead",
        Duration.ofSeconds(60),
        () -> small.counted("curvefs.warmup.bytes") - warmed == 4 << 20);
    Shell.bash(tree, "tail -qc 8 f{1..4} f{1..4} > /dev/null");
    assertThat(status(small, Integer.parseInt(job)).at("/message").asString())
        .as("footers do not move the window")
        .matches("4 files ahead of the reader, [45] admitted");
    for (int i = 1; i <= files; i++) {
      assertThat(Files.readAllBytes(tree.resolve("f" + i))).hasSize(1 << 20);
    }

    Shell.Result end = warmup("status", job, "--mount", small.root(), "--watch").ok();
    assertThat(end.out()).contains("failed 0");
    JsonNode status = status(small, Integer.parseInt(job));
    assertThat(status.at("/files_cached").asInt() + status.at("/files_skipped").asInt())
        .isEqualTo(files);
    assertThat(small.counted("curvefs.cache.bytes{tier=disk}")).isLessThanOrEqualTo(CACHE_BYTES);
    assertThat(small.distinctGets() - gets).as("each object is fetched once").isEqualTo(files);
  }

  @Test
  void hosts_warm_their_shares_into_memcached_and_another_reads_without_an_object()
      throws IOException {
    String name = SharedCluster.newFileSystem();
    try (Memcached server = Memcached.start("-m", "512")) {
      cluster.cacheCluster("add", "warm", server.address()).ok();
      cluster.cacheCluster("bind", "warm", "--fs", name).ok();
      Mount first = cluster.mount(name);
      // Hosts share long files by chunks, of which this one has three, with an object each.
      Shell.bash(
          first.root(),
          random(30, 64)
              + "for i in 0 1 2; do head -c 4M /dev/urandom"
              + " | dd of=large bs=4M seek=$((16 * i)) iflag=fullblock conv=notrunc status=none; done");
      first.awaitUploads();
      String checksums = Shell.bash(first.root(), CHECKSUMS);
      warmup("evict", first.root(), "--storage", "both").ok();
      first.dropCaches();
      List<Mount> hosts = List.of(first, cluster.mount(name));
      double gets = 0;
      for (int i = 0; i < 2; i++) {
        Mount host = hosts.get(i);
        double before = host.distinctGets();
        warmup("add", host.root(), "--distribute", (i + 1) + "/2").ok();
        assertThat(host.distinctGets() - before).as("its share").isPositive();
        gets += host.distinctGets() - before;
      }
      assertThat(gets).as("each block is fetched by one host").isEqualTo(30 + 3);

      JsonNode check = json(warmup("check", first.root(), "--json").ok());
      assertThat(check.at("/tiers/memcached/percent").asDouble()).isEqualTo(100);
      assertThat(check.at("/tiers/disk/files").asInt()).isZero();
      gets = 0;
      for (Mount host : hosts) {
        gets -= host.distinctGets();
        assertThat(Shell.bash(host.root(), CHECKSUMS)).isEqualTo(checksums);
        gets += host.distinctGets();
      }
      assertThat(gets).as("what another has fetched is not fetched again").isZero();
      warmup("evict", first.root(), "--storage", "both").ok();
      check = json(warmup("check", first.root(), "--json").ok());
      assertThat(check.at("/tiers/memcached/files").asInt()).isZero();
      warmup("add", first.path("f1"), "--storage", "both").ok();
      check = json(warmup("check", first.path("f1"), "--json").ok());
      assertThat(check.at("/tiers/memcached/files").asInt()).isEqualTo(1);
      assertThat(check.at("/tiers/disk/files").asInt()).isEqualTo(1);
      assertDefaultFillsBothTiers(first, hosts.get(1));
      hosts.forEach(Mount::unmount);
      cluster.cacheCluster("unbind", "--fs", name).ok();
      cluster.cacheCluster("remove", "warm").ok();
    }
  }

  /** Warms a cold file of three blocks, and a large and a small one that were just written. */
  private static void assertDefaultFillsBothTiers(Mount writer, Mount other) throws IOException {
    Shell.bash(
        writer.root(),
        "mkdir new; mv large new; head -c 1M /dev/urandom > new/shard; echo cat > new/label");
    String stored = "curvefs.cache.bytes.stored{tier=memcached}";
    double bytes = writer.counted(stored);

    Shell.Result warmed = warmup(writer.path("new")).ok();

    assertThat(warmed.out()).contains("disk      3 files", "memcached 3 files");
    assertThat(warmed.err()).doesNotContain("warning");
    assertThat(writer.counted(stored) - bytes).as("each block once").isEqualTo((13 << 20) + 4);
    double gets = other.distinctGets();
    Shell.bash(other.path("new"), "cat shard label > /dev/null");
    assertThat(other.distinctGets()).isEqualTo(gets);

    Path list =
        Files.writeString(
            cluster.directory().resolve("to-check"), writer.path("new/shard") + "\r\n");
    assertThat(warmup("--evict", "-f", list).ok().out()).contains("disk: 1 files");
    assertThat(warmup("check", "--filelist", list).ok().out())
        .contains("disk      0 files", "memcached 1 files");
  }

  @Test
  @Tag("long")
  @Timeout(1200)
  void a_directory_of_a_million_files_is_warmed_with_few_requests() {
    Shell.bash(
        mount.root(),
        """
        python3 - << 'END' | %s copy - huge
        import io, sys, tarfile
        with tarfile.open(fileobj=sys.stdout.buffer, mode="w|", format=tarfile.USTAR_FORMAT) as archive:
            for i in range(1_000_000):
                data = f"{i}\\n".encode() if i %% 1000 == 0 else b""
                entry = tarfile.TarInfo(str(i))
                entry.size = len(data)
                archive.addfile(entry, io.BytesIO(data))
                archive.members.clear()
        END
        """
            .formatted(Checkout.CURVEFS));
    mount.dropCaches();
    double before = mount.counted(Mount.METADATA);
    Shell.Result warmed = warmup("add", mount.path("huge")).ok();

    assertThat(warmed.out()).contains("cached 1000000 files", "failed 0, skipped 0");
    assertThat(mount.counted(Mount.METADATA) - before)
        .isLessThan(2 * (1_000_000 / 2048.0 + 5) + 20);
    double gets = mount.distinctGets();
    Shell.bash(
        mount.path("huge"),
        "for i in $(seq 0 1000 999999); do test \"$(cat $i)\" = $i || exit 1; done");
    assertThat(mount.distinctGets() - gets).isZero();
  }

  /** The capability lets the user read the checkout, wherever it is. */
  @Test
  @Tag("long")
  void commands_work_on_a_read_only_bind_mount_of_a_subdirectory_for_a_uid_without_a_passwd_entry()
      throws IOException {
    Path project = filled("container", random(3, 8) + "chown 61001 .");
    Path home = Files.createDirectory(cluster.directory().resolve("container-home"));
    String script =
        """
        set -e
        curvefs='%s' && cd '%s' && mkdir data
        mount -i --bind '%s' data && mount -i -o remount,bind,ro data && umount -l '%s'
        inside() {
          HOME=$PWD setpriv --reuid 61001 --regid 61001 --clear-groups --inh-caps +dac_read_search \\
            --ambient-caps +dac_read_search --securebits +no_setuid_fixup "$curvefs" "$@" 2>&1
        }
        inside warmup add data
        inside warmup list
        inside stats --once data | grep curvefs.warmup.jobs
        inside stop || true # names its default directory
        "$curvefs" umount data
        rmdir data
        """
            .formatted(Checkout.CURVEFS, home, project, mount.root());

    assertThat(Shell.inMountNamespace(script, mount).ok().out())
        .contains(
            "cached 3 files", home + "/data", "curvefs.warmup.jobs", home + "/.curvefs-quickstart");
  }
}
