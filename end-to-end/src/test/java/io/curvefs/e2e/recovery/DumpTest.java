package io.curvefs.e2e.recovery;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.InProcessCommand;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import io.curvefs.localcluster.LocalClusterArguments;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.time.Duration;
import java.util.HexFormat;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.UnaryOperator;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** File systems that move from one cluster to another, and whose objects stay where they are. */
@Timeout(400)
@Tag("extended")
class DumpTest {
  private static final Duration SOON = Duration.ofMinutes(2);

  private static final String FILL =
      """
      mkdir -p a/b/c empty $'d\\xe9\\n' limited/below clones/{x,y,z}
      head -c 5M /dev/urandom > a/big; ln a/big a/b/again; ln a/big z-big
      dd if=/dev/urandom of=a/big bs=1000 seek=77 count=3 conv=notrunc status=none
      fallocate -p -o 1M -l 64K a/big
      echo odd > $'d\\xe9\\n/gbk\\xd6\\xd0'; touch nothing; truncate -s 1M hollow
      echo begin > sparse; truncate -s 65M sparse; echo end >> sparse
      echo some > promised; fallocate -n -l 3M promised
      ln -s $'no//where\\xff/' link; chown -h 7:8 link; ln link a/link
      mkfifo -m 640 pipe; mknod null c 1 3; mknod disk b 259 70000
      python3 -c 'import socket; socket.socket(socket.AF_UNIX).bind("socket")'
      echo run > tool; chown 5:4000000000 tool; chmod 6751 tool; setcap cap_net_raw+ep tool
      echo read > fixed; setfattr -n $'user.\\xe9' -v 0x00ff fixed; setfattr -n user.none fixed
      setfacl -m u:9:rw fixed; chmod 440 fixed; setfattr -n user.note -v top .
      setfacl -d -m g:9:rx a; chgrp 3 a/b; chmod 2555 a/b; chmod 1777 empty
      head -c 10000 /dev/urandom > limited/below/file
      head -c 200K /dev/urandom > clones/original; echo last > clones/own
      touch -h -d '1999-01-02 03:04:05.123456789' link a fixed; touch -d 1960-01-01 pipe
      chown 1:2 .; chmod 750 .; echo removed > removed; rm removed
      """;

  private static final String DESCRIBE =
      """
      export LC_ALL=C
      find . -printf '%p %y %m %U %G %n %s %b %A@ %T@ %C@ %l\\n' | sort
      find . \\( -type c -o -type b \\) -exec stat -c '%n %t %T' {} + | sort
      find . -samefile a/big | sort
      find . -type f -print0 | sort -z | xargs -0 md5sum
      find . -print0 | sort -z | xargs -0 getfattr -h -d -m - -e hex
      """;

  private static Cluster old;
  private static Cluster next;

  @TempDir Path directory;

  @BeforeAll
  static void start() {
    old = SharedCluster.get();
    next = new Cluster(1);
  }

  @AfterAll
  static void stop() {
    next.close();
  }

  @Test
  @Tag("long")
  void a_tree_of_every_kind_of_thing_is_the_same_in_the_other_cluster() throws Exception {
    old.createFileSystem(Storage.BUCKET, "all", "--trash", "1d");
    Mount before = old.mount("all", "noatime"); // DESCRIBE lists the access times, and reads
    Shell.bash(before.root(), FILL);
    for (String clone : List.of("x", "y", "z")) {
      InProcessCommand.curvefs(
              "clone", before.path("clones/original"), before.path("clones/" + clone + "/copy"))
          .ok();
    }
    run(old, "quota", "set", "all", "/limited", "--bytes", "1M", "--inodes", "10").ok();
    run(old, "quota", "set", "all", "--default-user", "--bytes", "1T").ok();
    run(old, "quota", "set", "all", "--group", "4000000000", "--inodes", "7").ok();
    String described = Shell.bash(before.root(), DESCRIBE);
    String quotas = run(old, "quota", "list", "all").ok().out();
    String owners = run(old, "quota", "list", "all", "--owners").ok().out();
    Path dump = directory.resolve("all.jsonl.gz");
    assertThat(run(old, "dump", "all", dump, "--release").oneLineError()).contains("is mounted");
    before.unmount();

    JsonNode dumped = json(run(old, "dump", "all", dump, "--release", "--json"));
    Set<Path> objects = objects(old, dumped);
    JsonNode loaded = json(load(next, "moved", dump, "--json"));
    assertThat(load(old, "all", dump).oneLineError()).contains("claimed by a load into cluster");
    assertThat(run(old, "fs", "set", "all", "--bucket", Cluster.BUCKET).oneLineError())
        .contains("has released its objects");
    delete(old, "all");

    assertThat(objects(old, dumped)).isEqualTo(objects);
    assertThat(dumped.get("trashed_inodes").asInt()).isOne();
    assertThat(loaded.get("sha256")).isEqualTo(dumped.get("sha256"));
    Mount after = next.mount("moved", "noatime");
    assertThat(Shell.bash(after.root(), DESCRIBE))
        .contains("posix_acl_default", "posix_acl_access", "security.capability")
        .isEqualTo(described);
    assertThat(run(next, "quota", "list", "moved").ok().out()).isEqualTo(quotas);
    run(next, "quota", "check", "moved").ok(); // waits for the count
    assertThat(run(next, "quota", "list", "moved", "--owners").ok().out())
        .contains("group 4000000000")
        .isEqualTo(owners);
    assertThat(json(next.fs("info", "moved", "--json")).get("trash_seconds").asInt())
        .isEqualTo(86_400);
    run(next, "dump", "moved", directory.resolve("again")).ok();
    Shell.bash(
        directory,
        """
        cmp <(zcat all.jsonl.gz | sed '1d;$d') <(sed '1d;$d' again)
        [[ $(tail -1 again) = *$(head -n -1 again | sha256sum | cut -c-64)* ]]
        """);
    assertThat(Files.readString(directory.resolve("again")))
        .contains("\"small_writes\":true")
        .doesNotContain(Cluster.ACCESS_KEY, Cluster.SECRET_KEY);

    // The garbage of 'own' is made last, and in the raft group that has that of 'original'.
    next.fs("set", "moved", "--trash", "off").ok();
    String sum = Shell.bash(after.root(), "md5sum < clones/original");
    Shell.bash(after.root(), "rm clones/{original,x/copy,y/copy}; echo new > clones/own");
    next.fs("backup", "moved").ok(); // replaces the backup of the load, which holds the objects
    Await.until("the garbage's end", SOON, () -> !objects(old, dumped).containsAll(objects));
    after.dropCaches();
    assertThat(Shell.bash(after.root(), "md5sum < clones/z/copy")).isEqualTo(sum);
    assertThat(objects(old, dumped)).anyMatch(object -> object.toString().endsWith("_204800"));
    after.unmount();
  }

  @Test
  void what_would_give_objects_two_owners_is_refused_and_a_failed_load_costs_none()
      throws Exception {
    Path dump = directory.resolve("dump");
    JsonNode dumped = smallDump("kept", dump);
    Set<Path> objects = objects(old, dumped);

    assertThat(load(old, "twin", dump, "--take-over").oneLineError())
        .contains("'kept' in this cluster owns");
    assertThat(load(next, "kept", dump).oneLineError()).contains("--release", "--take-over");
    assertThat(load(next, "kept", dump, "--copy").oneLineError()).contains("not a copy");
    old.fs("delete", "kept", "--keep-objects", "--yes").ok();
    Path cut = Files.write(directory.resolve("cut"), Files.readAllLines(dump).subList(0, 4));
    assertThat(load(next, "kept", cut, "--take-over").oneLineError()).contains("truncated");
    load(next, "kept", dump, "--take-over", "--dry-run").ok();
    assertThat(next.fs("list").ok().out()).doesNotContain("kept");

    Path refused =
        forge(
            dump,
            text -> text.replace("\"/second\",\"mode", "\"/second\",\"acl\":\"AAAA\",\"mode"));
    assertThat(load(next, "kept", refused, "--take-over").oneLineError())
        .contains("/second cannot be created", "load it again");
    assertThat(run(next, "dump", "kept", directory.resolve("half")).oneLineError())
        .contains("not loaded yet");
    delete(next, "kept");
    Path ahead = forge(dump, text -> ahead(text, 30 * 24 * 3600));
    load(next, "kept", ahead, "--take-over").ok();

    assertThat(objects(old, dumped)).isEqualTo(objects).hasSize(2);
    Path again = directory.resolve("again");
    run(next, "dump", "kept", again).ok();
    assertThat(body(again)).isEqualTo(body(dump));
    assertThat(nextSession(Files.readString(again)))
        .isGreaterThanOrEqualTo(nextSession(Files.readString(ahead)));
    assertThat(load(next, "kept", dump, "--take-over").oneLineError()).contains("owns");
  }

  @Test
  @Tag("long")
  void a_copy_of_the_bucket_takes_the_dump_of_a_file_system_that_goes_on() throws Exception {
    Path dump = directory.resolve("dump");
    JsonNode dumped = smallDump("copied", dump);
    List<Object> intoCopy = List.of("--copy", "--endpoint", next.endpoint());
    assertThat(load(next, "copied", dump, intoCopy).oneLineError()).contains("has no objects of");
    Shell.run("cp", "-a", prefix(old, dumped), prefix(next, dumped)).ok();
    for (Path object : objects(next, dumped)) {
      if (object.toString().endsWith("_7")) {
        Files.delete(object);
      }
    }

    assertThat(load(next, "copied", dump, intoCopy).oneLineError())
        .contains("is missing 1 of 2 objects", "/second");
    JsonNode loaded = json(load(next, "copied", dump, intoCopy, "--allow-missing", "--json"));

    assertThat(loaded.get("incomplete_files").toString()).isEqualTo("[\"/second\"]");
    Mount mount = next.mount("copied");
    assertThat(Shell.tryBash(mount.root(), "cat first second"))
        .satisfies(read -> assertThat(read.out()).isEqualTo("first\n"))
        .satisfies(read -> assertThat(read.err()).contains("Input/output error"));
    mount.unmount();
    delete(next, "copied");
    assertThat(objects(next, dumped)).isEmpty();
    assertThat(objects(old, dumped)).hasSize(2);
  }

  @Test
  @Tag("long")
  void a_release_is_taken_back_by_a_load_through_a_pipe_and_then_by_nobody_else() throws Exception {
    smallDump("back", directory.resolve("early"));
    Path dump = directory.resolve("dump");
    String meta = " --meta " + old.addresses();

    Shell.bash(directory, Checkout.CURVEFS + " dump back - --release > dump" + meta);
    Mount mount = old.unmounted("back");
    assertThat(mount.tryMount().oneLineError())
        .contains("has released its objects", "'curvefs load'");
    assertThat(
            Shell.tryBash(directory, Checkout.CURVEFS + " dump back - > /dev/full" + meta)
                .oneLineError())
        .contains("incomplete");
    assertThat(Shell.bash(directory, "gzip < dump | " + Checkout.CURVEFS + " load back -" + meta))
        .startsWith("took back");

    assertThat(load(next, "back", dump).oneLineError()).contains("claimed by a load");
    mount.mount();
    assertThat(Shell.bash(mount.root(), "cat first second")).isEqualTo("first\nsecond\n");
    mount.unmount();
  }

  @Test
  @Tag("long")
  void while_files_move_between_directories_each_dump_has_each_once() throws Exception {
    old.createFileSystem(Storage.BUCKET, "busy");
    Mount mount = old.mount("busy");
    Path enough = directory.resolve("enough");
    Shell.bash(mount.root(), "mkdir d{0..7}; touch d0/f{1..8}");
    String move =
        """
        for f in f{1..8}; do python3 -c '
        import os, sys
        n = 0
        while not os.path.exists(sys.argv[2]):
            os.rename(f"d{n & 7}/{sys.argv[1]}", f"d{n + 1 & 7}/{sys.argv[1]}"); n += 1
        ' $f %s & done; wait
        """;
    CompletableFuture<String> moving =
        CompletableFuture.supplyAsync(() -> Shell.bash(mount.root(), move.formatted(enough)));
    try {
      Await.until("a move", SOON, () -> Files.notExists(mount.path("d0/f8")));
      for (int i = 0; i < 30; i++) {
        String text = run(old, "dump", "busy", "-").ok().out();
        assertThat(text.lines().filter(line -> line.contains("\"type\":\"file\"")))
            .map(line -> line.replaceAll(".*\"/d./(f.)\".*", "$1"))
            .containsExactlyInAnyOrder("f1", "f2", "f3", "f4", "f5", "f6", "f7", "f8");
      }
    } finally {
      Files.createFile(enough);
      moving.join();
    }
    mount.unmount();
  }

  @Test
  @Tag("long")
  void a_load_that_is_interrupted_or_killed_is_done_by_the_same_command() throws Exception {
    old.createFileSystem(Storage.BUCKET, "many");
    Mount mount = old.mount("many");
    Shell.bash(mount.root(), "echo kept > a; mkdir d{1..5000}");
    mount.unmount();
    Path dump = directory.resolve("dump");
    JsonNode dumped = json(run(old, "dump", "many", dump, "--release", "--json"));

    for (String signal : List.of("TERM", "KILL")) {
      String before = loadingMark();
      Process load =
          Checkout.process(
                  LocalClusterArguments.line(
                      List.of(Checkout.CURVEFS, "load", "many", dump, "--meta", next.addresses()),
                      LocalClusterArguments.keys(Cluster.ACCESS_KEY, Cluster.SECRET_KEY)))
              .start();
      Await.until("its begin", SOON, () -> !List.of("", before).contains(loadingMark()));
      Shell.run("kill", "-" + signal, load.pid()).ok();
      assertThat(load.waitFor()).isNotZero();
      assertThat(next.unmounted("many").tryMount().oneLineError()).contains("load");
    }
    load(next, "many", dump).ok();

    Path again = directory.resolve("again");
    run(next, "dump", "many", again).ok();
    assertThat(body(again)).isEqualTo(body(dump));
    assertThat(objects(old, dumped)).hasSize(1);
  }

  /** What tells one unfinished load from another; empty: there is none. */
  private static String loadingMark() {
    Matcher mark = Pattern.compile("loading-[^:]+").matcher(next.fs("list").ok().out());
    return mark.find() ? mark.group() : "";
  }

  @Test
  void a_file_system_on_volumes_is_dumped_but_neither_released_nor_loaded() {
    old.createFileSystem(Storage.VOLUME, "fast");
    Path dump = directory.resolve("dump");

    assertThat(run(old, "dump", "fast", dump, "--release").oneLineError())
        .contains("curvefs backup");
    assertThat(run(old, "dump", "fast", dump).ok().out()).contains("cannot be loaded");
    assertThat(load(next, "fast", dump, "--take-over").oneLineError())
        .contains("curvefs backup", "curvefs restore");
  }

  private static JsonNode smallDump(String name, Path dump) {
    old.createFileSystem(Storage.BUCKET, name);
    Mount mount = old.mount(name);
    Shell.bash(mount.root(), "echo first > first; echo second > second");
    JsonNode dumped = json(run(old, "dump", name, dump, "--json"));
    mount.unmount();
    return dumped;
  }

  private static Shell.Result run(Cluster cluster, Object... command) {
    return InProcessCommand.curvefs(
        LocalClusterArguments.line(List.of(command), "--meta", cluster.addresses()).toArray());
  }

  private static Shell.Result load(Cluster cluster, Object... arguments) {
    List<String> keys = LocalClusterArguments.keys(Cluster.ACCESS_KEY, Cluster.SECRET_KEY);
    return run(
        cluster,
        LocalClusterArguments.line("load", LocalClusterArguments.line(arguments), keys).toArray());
  }

  private static void delete(Cluster cluster, String name) {
    cluster.fs("delete", name, "--yes").ok();
    Await.until("its end", SOON, () -> cluster.fs("info", name).err().contains("no file system"));
  }

  private static JsonNode json(Shell.Result result) {
    return JsonMapper.shared().readTree(result.ok().out());
  }

  private static Path prefix(Cluster cluster, JsonNode dumped) {
    return cluster
        .directory()
        .resolve("s3/" + Cluster.BUCKET)
        .resolve(dumped.get("uuid").asString());
  }

  private static Set<Path> objects(Cluster cluster, JsonNode dumped) {
    Path data = prefix(cluster, dumped).resolve("data");
    return cluster.objects().stream()
        .filter(object -> object.startsWith(data))
        .collect(Collectors.toSet());
  }

  private static List<String> body(Path dump) throws IOException {
    List<String> lines = Files.readAllLines(dump);
    return lines.subList(1, lines.size() - 1);
  }

  private static int nextSession(String dump) {
    return JsonMapper.shared()
        .readTree(dump.lines().findFirst().orElseThrow())
        .get("next_session")
        .asInt();
  }

  /** As of a cluster whose clocks are ahead. */
  private static String ahead(String dump, int seconds) {
    return dump.replaceFirst(
        "\"next_session\":\\d+", "\"next_session\":" + (nextSession(dump) + seconds));
  }

  /** Another dump, with the right checksum. */
  private Path forge(Path dump, UnaryOperator<String> change) throws Exception {
    String text = Files.readString(dump);
    int end = text.lastIndexOf("{\"type\":\"end\"");
    String changed = change.apply(text.substring(0, end));
    byte[] sum =
        MessageDigest.getInstance("SHA-256").digest(changed.getBytes(StandardCharsets.UTF_8));
    return Files.writeString(
        directory.resolve("forged"),
        changed + text.substring(end).replaceFirst("[0-9a-f]{64}", HexFormat.of().formatHex(sum)));
  }
}
