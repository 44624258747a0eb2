package io.curvefs.cli.inspect;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;

import com.google.protobuf.Parser;
import io.curvefs.admin.inspect.InodeWithPaths;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.cli.tree.JobResults;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.meta.usage.QuotaClient;
import io.curvefs.client.testing.LocalVolumeMount;
import io.curvefs.client.tree.TreeJob;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.inspect.InodeInfoJob;
import io.curvefs.client.tree.inspect.QuotaLookupJob;
import io.curvefs.client.tree.inspect.SummaryJob;
import io.curvefs.client.vfs.CallerIdentity;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.proto.FileType;
import io.curvefs.proto.InodeFacts;
import io.curvefs.proto.Quota;
import io.curvefs.proto.QuotaLimits;
import io.curvefs.proto.QuotaUse;
import io.curvefs.proto.SummarizeTree;
import io.curvefs.proto.TreeStatus;
import io.curvefs.proto.UsageRecord;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.net.URI;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import tools.jackson.databind.JsonNode;

/** Questions about files and trees. */
class InfoAndSummaryTest extends InspectionFixture {
  private static List<String> texts(JsonNode array) {
    return array.valueStream().map(JsonNode::asString).toList();
  }

  @Test
  void a_path_an_inode_and_an_object_lead_to_each_other() throws IOException {
    InodeId deep = directory(directory(root, "a"), "b");
    InodeId file = write(deep, "file", random(1, BLOCK + 1000));
    overwrite(file, BLOCK + 100, random(2, 50));
    mount.namespace.mutator().link(file, root, name("link"));
    cloneTo(file, deep, "clone");
    List<String> keys = keysOf(file);

    JsonNode byPath = curvefs("info", fileSystem, "a/b/file", "--json").json();
    assertThat(texts(byPath.get("paths"))).containsExactly("/a/b/file", "/link");
    assertThat(byPath.get("raft_group").asInt()).isEqualTo(reads.groupOf(file));
    assertThat(texts(byPath.get("metaservers")))
        .containsExactly(cluster.addresses().get(0).toString());
    assertThat(byPath.get("pieces").valueStream())
        .extracting(
            piece -> piece.get("offset_bytes").asInt(),
            piece -> piece.get("length_bytes").asInt(),
            piece -> piece.get("object").asString(),
            piece -> piece.get("object_offset_bytes").asInt())
        .containsExactly(
            tuple(0, BLOCK, keys.get(0), 0),
            tuple(BLOCK, 100, keys.get(1), 0),
            tuple(BLOCK + 100, 50, keys.get(2), 0),
            tuple(BLOCK + 150, 850, keys.get(1), 150));
    assertThat(curvefs("info", fileSystem, file, "--json").json()).isEqualTo(byPath);
    assertThat(curvefs("info", fileSystem, deep).out()).contains("/a/b\n", "directory");
    assertThat(curvefs("info", fileSystem, "/link", "--pieces", 1).out())
        .contains("3 more extents");

    String key = keys.get(1);
    for (String typed :
        List.of(key, "s3://bucket/" + key, key.substring(key.lastIndexOf('/') + 1))) {
      JsonNode byObject = curvefs("info", fileSystem, typed, "--json").json();
      assertThat(byObject.get("size_bytes").asInt()).isEqualTo(1000);
      assertThat(byObject.at("/files/0/paths/0").asString()).isEqualTo("/a/b/clone");
      assertThat(byObject.at("/files/1/inode").asLong()).isEqualTo(file.value());
      assertThat(byObject.at("/files/1/pieces/1/offset_bytes").asInt()).isEqualTo(BLOCK + 150);
    }
    assertThat(curvefs("info", fileSystem, leak(1)).out()).contains("none; 'curvefs gc");
  }

  @Test
  void what_is_in_the_trash_has_the_path_that_it_had() throws IOException {
    useTrash();
    InodeId gone = directory(directory(root, "a"), "gone");
    InodeId file = write(gone, "odd\nname", random(1, 10));
    vfs.entries().unlink(gone, name("odd\nname"));
    vfs.entries().removeDirectory(vfs.paths().child(root, name("a")), name("gone"));

    assertThat(curvefs("info", fileSystem, file).out())
        .contains("/a/gone/odd\\nname (in the trash)");
    assertThat(curvefs("summary", fileSystem, "--json").json().get("files").asInt()).isZero();
  }

  @Test
  void a_summary_counts_each_file_once_and_shows_the_largest_first() throws IOException {
    InodeId small = directory(root, "small");
    InodeId large = directory(root, "large");
    InodeId inner = directory(large, "inner");
    write(root, "top", random(1, 7));
    write(small, "file", random(1, 100));
    InodeId linked = write(directory(inner, "innermost"), "file", random(1, 1000));
    mount.namespace.mutator().link(linked, inner, name("link"));
    overwrite(write(large, "sparse", new byte[0]), 50_000, random(1, 10));
    vfs.entries().symlink(CALLER, large, name("symlink"), name("somewhere"));

    JsonNode all = curvefs("summary", fileSystem, "--depth", 2, "--json").json();
    assertThat(
            Stream.of(
                    "",
                    "/subdirectories/0",
                    "/subdirectories/0/subdirectories/0",
                    "/subdirectories/1")
                .map(all::at))
        .extracting(
            sums -> sums.get("path").asString(),
            sums -> sums.get("size_bytes").asInt(),
            sums -> sums.get("allocated_bytes").asInt(),
            sums -> sums.get("files").asInt(),
            sums -> sums.get("directories").asInt())
        .containsExactly(
            tuple("/", 51_117, 1117, 5, 4),
            tuple("/large", 51_010, 1010, 3, 2),
            tuple("/large/inner", 1000, 1000, 1, 1),
            tuple("/small", 100, 100, 1, 0));
    assertThat(all.at("/subdirectories/0/subdirectories/0/subdirectories")).isEmpty();
    assertThat(curvefs("summary", fileSystem, "--top", 1).out())
        .contains("/large", "(1 more in /)")
        .doesNotContain("/small");
    assertThat(curvefs("summary", fileSystem, "/top", "--json").json().get("size_bytes").asInt())
        .isEqualTo(7);
  }

  private InodeId make(int uid, InodeId parent, String name, FileType type, int mode)
      throws IOException {
    return vfs.entries()
        .make(new CallerIdentity(uid, 1000), parent, name(name), type, mode, 0)
        .id();
  }

  private static JobCaller user(int uid, Integer... groups) {
    return new JobCaller(uid, uid, Set.of(groups), 0, true);
  }

  private static <T> List<T> results(TreeJob job, JobCaller caller, InodeId start, Parser<T> parser)
      throws IOException {
    TreeJobContext context = new TreeJobContext(caller, start, 1);
    context.run(job);
    List<T> results = new ArrayList<>();
    JobResults<T> listener = new JobResults<>(parser, results::add, counts -> {});
    TreeStatus status;
    do {
      status = context.status();
      status.getSkippedList().forEach(listener::received);
    } while (!status.getDone());
    return results;
  }

  @Test
  void a_summary_in_the_mount_counts_what_du_could() throws IOException {
    write(directory(root, "open"), "file", random(1, 1));
    write(
        directory(make(1000, root, "team", FileType.DIRECTORY, 0750), "secret"),
        "f",
        random(1, 10));
    write(make(1000, root, "names-only", FileType.DIRECTORY, 0744), "file", random(1, 100));
    write(make(1000, root, "search-only", FileType.DIRECTORY, 0711), "file", random(1, 1000));
    make(1000, root, "empty", FileType.DIRECTORY, 0744);
    TreeJob job = new SummaryJob(mount.meta, SummarizeTree.getDefaultInstance());

    List<UsageRecord> stranger = results(job, user(7), root, UsageRecord.parser());
    assertThat(stranger.stream().mapToLong(UsageRecord::getBytes).sum()).isEqualTo(1);
    assertThat(stranger.stream().filter(UsageRecord::getUnreadable))
        .extracting(record -> record.getPath().toStringUtf8())
        .containsExactlyInAnyOrder("team", "names-only", "search-only");
    assertThat(stranger.toString()).doesNotContain("secret");
    List<UsageRecord> member = results(job, user(7, 1000), root, UsageRecord.parser());
    assertThat(member.stream().mapToLong(UsageRecord::getBytes).sum()).isEqualTo(11);
    List<UsageRecord> owner = results(job, user(1000), root, UsageRecord.parser());
    assertThat(owner.stream().mapToLong(UsageRecord::getBytes).sum()).isEqualTo(1111);
    assertThat(owner).noneMatch(UsageRecord::getUnreadable);
  }

  @Test
  void a_summary_by_user_adds_up_each_owner() throws IOException {
    InodeId home = make(0, root, "home", FileType.DIRECTORY, 0777);
    overwrite(make(0, home, "small", FileType.REGULAR, 0644), 0, random(1, 5));
    InodeId large = make(-2, home, "large", FileType.REGULAR, 0600);
    overwrite(large, 0, random(1, 50));
    mount.namespace.mutator().link(large, root, name("link"));

    JsonNode all = curvefs("summary", fileSystem, "--by", "user", "--json").json();
    assertThat(all.get("size_bytes").asInt()).isEqualTo(55);
    assertThat(all.get("users").valueStream())
        .extracting(
            sums -> sums.get("uid").asLong(),
            sums -> sums.get("user").asString(),
            sums -> sums.get("size_bytes").asInt(),
            sums -> sums.get("files").asInt(),
            sums -> sums.get("directories").asInt())
        .containsExactly(tuple(4294967294L, "4294967294", 50, 1, 0), tuple(0L, "root", 5, 1, 1));
    assertThat(curvefs("summary", fileSystem, "--by", "user", "--top", 1).out())
        .contains("4294967294", "(1 more)", "(total)")
        .doesNotContain("root");
    assertThat(curvefs("summary", fileSystem, "--by", "size").err()).contains("directory or user");
  }

  @Test
  void a_summary_by_user_and_the_status_show_the_trash_of_each_owner() throws IOException {
    useTrash();
    InodeId home = directory(root, "home");
    overwrite(make(7, home, "a", FileType.REGULAR, 0644), 0, random(1, 5));
    overwrite(make(8, root, "b", FileType.REGULAR, 0644), 0, random(1, 50));
    assertThat(curvefs("summary", fileSystem, "--by", "user").out()).doesNotContain("TRASH");
    vfs.entries().unlink(home, name("a"));
    vfs.entries().unlink(root, name("b"));

    assertThat(trashUsers("/")).containsExactly("8: 50", "7: 5");
    assertThat(trashUsers("/home")).containsExactly("7: 5");
    assertThat(curvefs("summary", fileSystem, "--by", "user").out()).contains("TRASH", "55 B");
    assertThat(curvefs("status").out()).contains("uid 8 has 50 B, uid 7 has 5 B");

    assertThat(curvefs("trash", "empty", fileSystem, "/b").out()).contains("the space returns");
    assertThat(trashUsers("/")).containsExactly("7: 5");
  }

  private List<String> trashUsers(String path) {
    return curvefs("summary", fileSystem, path, "--by", "user", "--json")
        .json()
        .get("trash_users")
        .valueStream()
        .map(user -> user.get("uid").asLong() + ": " + user.get("trash_bytes").asLong())
        .toList();
  }

  @Test
  void info_in_the_mount_does_not_search_for_hard_links() throws IOException {
    InodeId file = write(root, "file", new byte[0]);
    mount.namespace.mutator().link(file, root, name("other-link"));

    List<InodeFacts> facts =
        results(new InodeInfoJob(mount.meta), user(7), file, InodeFacts.parser());

    assertThat(facts.get(0).getInode().getNlink()).isEqualTo(2);
    assertThat(facts.toString()).doesNotContain("other-link");
  }

  @Test
  void info_in_the_mount_locates_data_only_for_readers_and_sends_no_keys() throws IOException {
    InodeId file = make(1000, root, "file", FileType.REGULAR, 0640);
    overwrite(file, 0, random(1, 100));
    TreeJob job = new InodeInfoJob(mount.meta);

    List<InodeFacts> member = results(job, user(7, 1000), file, InodeFacts.parser());
    List<InodeFacts> withToken = new ArrayList<>();
    InodeInfoJob.describe(reads, JobCaller.ROOT, reads.inode(file), withToken::add);
    assertThat(json(member)).isEqualTo(json(withToken)).containsEntry("piece_count", 1L);
    assertThat(mount.meta.fileSystem().toString()).contains("secret_key");
    assertThat(member.toString()).doesNotContain("secret_key", "access_key");

    List<InodeFacts> stranger = results(job, user(7), file, InodeFacts.parser());
    assertThat(stranger).hasSize(1);
    assertThat(stranger.toString()).doesNotContain(uuid, "bucket", "chunks");
    assertThat(json(stranger))
        .containsEntry("size_bytes", 100L)
        .doesNotContainKeys("pieces", "objects", "bucket");
  }

  private static JsonObject json(List<InodeFacts> results) {
    InodeReport report = new InodeReport(inode -> new InodeWithPaths(inode, List.of("/file")), 100);
    results.forEach(report::receive);
    return report.toJson();
  }

  private InodeId withQuota(InodeId parent, String name, long bytes, long inodes)
      throws IOException {
    InodeId directory = directory(parent, name);
    new QuotaClient(mount.meta)
        .set(directory, Quota.newBuilder().setBytesMax(bytes).setInodesMax(inodes).build());
    return directory;
  }

  private List<Long> limitingQuotas(InodeId directory) throws IOException {
    return results(new QuotaLookupJob(mount.meta), user(7), directory, QuotaLimits.parser())
        .get(0)
        .getQuotasList()
        .stream()
        .map(QuotaUse::getDirectory)
        .toList();
  }

  @Test
  void the_mount_finds_the_quotas_with_the_least_room() throws IOException {
    InodeId tracked = withQuota(root, "tracked", 0, 0);
    InodeId team = withQuota(tracked, "team", 1000, 500);
    InodeId home = withQuota(team, "home", 2000, 50);

    assertThat(limitingQuotas(directory(home, "work"))).containsExactly(team.value(), home.value());
    assertThat(limitingQuotas(team)).containsExactly(team.value());
    assertThat(limitingQuotas(tracked)).containsExactly(tracked.value());
    assertThat(limitingQuotas(root)).isEmpty();
  }

  @Test
  void on_volumes_info_says_where_the_bytes_lie_and_objects_are_not_asked_for() throws IOException {
    String volumes = fileSystem + "-volumes";
    cluster.createVolumeFileSystem(volumes, 20, 256);
    byte[] content = random(1, 8192);
    try (LocalVolumeMount other = new LocalVolumeMount(cluster, volumes)) {
      long handle = other.vfs.handles().createOpen(CALLER, root, name("file"), 0644).handle();
      other.vfs.writes().writeFully(handle, 0, ByteBuffer.wrap(content));
      other.vfs.writes().flush(handle);
      other.vfs.handles().release(handle);
    }

    JsonNode piece = curvefs("info", volumes, "/file", "--json").json().at("/pieces/0");
    byte[] found = new byte[piece.get("length_bytes").asInt()];
    try (RandomAccessFile volume =
        new RandomAccessFile(URI.create(piece.get("volume").asString()).getPath(), "r")) {
      volume.seek(piece.get("volume_offset_bytes").asLong());
      volume.readFully(found);
    }
    assertThat(found).isEqualTo(content);
    assertThat(curvefs("summary", volumes, "--json").json().get("size_bytes").asInt())
        .isEqualTo(8192);
    assertThat(curvefs("fsck", volumes).out()).contains("no block has more than one owner");
    assertThat(curvefs("fsck", volumes, "--read").err()).contains("omit --read");
    assertThat(curvefs("gc", volumes).err()).contains("is on volumes");
    assertThat(curvefs("compact", volumes).err()).contains("volume defrag");
  }

  @Test
  void what_is_not_there_is_said_in_one_line() throws IOException {
    write(root, "file", new byte[0]);
    String foreign = ObjectKeys.block(UUID.randomUUID().toString(), 5, 0, 5);
    Map<List<String>, String> complaints =
        Map.of(
            List.of("info", fileSystem, "/file/below"), "has no /file/below",
            List.of("info", fileSystem, "0"), "has no inode 0",
            List.of("info", fileSystem, "9000000000000000000"), "has no inode",
            List.of("info", fileSystem, "99999999999999999999"), "has no inode",
            List.of("info", fileSystem, foreign), "does not belong to '" + fileSystem,
            List.of("info", "/"), "not in a CurveFS mount",
            List.of("summary", "nosuch"), "no file system 'nosuch'",
            List.of("summary", fileSystem, "--depth", "-1"), "--depth",
            List.of("compact", fileSystem, ""), "PATH is empty",
            List.of("gc", fileSystem, "--age", "soon"), "--age=soon");
    complaints.forEach(
        (command, complaint) -> {
          Said said = curvefs(command.toArray());
          assertThat(said.exit()).as("%s", command).isEqualTo(1);
          assertThat(said.err()).contains(complaint).hasLineCount(1);
        });
  }
}
