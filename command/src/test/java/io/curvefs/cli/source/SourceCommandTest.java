package io.curvefs.cli.source;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.cli.inspect.InspectionFixture;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.meta.bulk.BatchRemover;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.inspect.InodeInfoJob;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.testing.MemoryS3Server;
import io.curvefs.proto.Create;
import io.curvefs.proto.CreateBatch;
import io.curvefs.proto.FileType;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.ImportedObject;
import io.curvefs.proto.Inode;
import io.curvefs.proto.NewEntry;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.ReadReply;
import io.curvefs.slice.ImportedFiles;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The source commands, and imported files in a cluster of three groups. */
class SourceCommandTest extends InspectionFixture {
  private static final String URL = "s3://datasets/set/";

  private MemoryS3Server s3;
  private long nextSlice = 1;

  @BeforeEach
  void startSource() throws IOException {
    s3 = MemoryS3Server.start();
    s3.bucket("datasets").put("set/a", "content");
  }

  @AfterEach
  void stopSource() {
    s3.close();
    assertThat(s3.writeRequests()).isEmpty();
  }

  private Said set(String url, Object... options) {
    return curvefs(
        Stream.concat(Stream.of("source", "set", fileSystem, url), Stream.of(options)).toArray());
  }

  private ImportSource register() throws IOException {
    Said said = set(URL, "--endpoint", s3.endpoint(), "--anonymous");
    assertThat(said.out()).as(said.err()).contains("registered " + URL);
    return sources().get(0);
  }

  private List<ImportSource> sources() throws IOException {
    return mount.meta.latestFileSystem().getSourcesList();
  }

  private NewEntry.Builder entry(ImportSource source, String etag) {
    ImportedObject object = ImportedFiles.object(source, "set/a", 7, etag, "");
    return ImportedFiles.entry(
        ByteString.copyFromUtf8("a"),
        Inode.newBuilder().setMode(0644),
        source,
        object,
        nextSlice++);
  }

  private Inode create(InodeId parent, NewEntry.Builder entry) throws IOException {
    InodeId id =
        mount
            .namespace
            .batches()
            .create(CreateBatch.newBuilder().setParent(parent.value()).addEntries(entry).build());
    return mount.namespace.remover().inodes(List.of(id)).get(id.value());
  }

  @Test
  void a_source_is_opened_and_closed_without_contacting_it() throws IOException {
    register();
    assertThat(set(URL + "val/", "--allow-user", "7").out()).contains("registered " + URL + "val/");
    s3.requireKeys(S3Credentials.of("other-key", "other-secret"));

    assertThat(set(URL, "--allow-user", "root,1000", "--allow-group", "50").exit()).isZero();
    assertThat(curvefs("source", "list", fileSystem).out())
        .contains("uid:0,uid:1000,gid:50", "uid:7");
    assertThat(set(URL, "--allow-user", "no-such-user").err()).contains("give the numeric id");
    assertThat(set(URL, "--remove-user", "0,1000", "--remove-group", "50").exit()).isZero();

    assertThat(sources())
        .filteredOn(ImportSource::hasUsers)
        .extracting(ImportSource::getPrefix)
        .containsExactly("set/val/");
  }

  private String refused(String url, Object... options) {
    Said said = set(url, options);
    assertThat(said.exit()).as(said.out()).isOne();
    return said.err();
  }

  @Test
  void a_removal_never_registers_a_source() throws IOException {
    register();
    set(URL, "--allow-user", "7", "--allow-group", "50");
    List<ImportSource> before = sources();

    assertThat(refused(URL + "val/", "--remove-user", "7"))
        .contains(URL + " is still open to uid:7");
    assertThat(refused(URL + "val/", "--remove-group", "50", "--allow-user", "8"))
        .contains(URL + " is still open to gid:50");
    assertThat(refused("s3://datasets/sett/", "--remove-user", "7")).contains("has no source");
    assertThat(refused(URL, "--remove-user", "7", "--endpoint", s3.endpoint() + "/other"))
        .contains("is not a source at that endpoint");
    assertThat(sources()).isEqualTo(before);
  }

  @Test
  void a_repeated_removal_succeeds_with_a_warning() throws IOException {
    register();
    set(URL, "--allow-user", "7", "--allow-group", "50");
    assertThat(set(URL, "--remove-user", "7", "--remove-group", "50").err()).isEmpty();

    var repeated = set(URL, "--remove-user", "7", "--remove-group", "50");

    assertThat(repeated.exit()).isZero();
    assertThat(repeated.err()).contains("warning: " + URL + " had no grant for uid:7,gid:50");
  }

  @Test
  void a_removal_takes_effect_but_fails_while_access_remains() throws IOException {
    register();
    String part = URL + "val/";
    set(URL, "--allow-user", "0,7,8,9", "--allow-group", "0");
    set(part, "--allow-user", "7,8", "--allow-group", "0");

    assertThat(refused(part, "--remove-user", "7")).contains(URL + " is still open to uid:7");
    assertThat(refused(URL, "--remove-user", "8")).contains(part + " is still open to uid:8");
    assertThat(refused(URL, "--remove-user", "root")).contains("uid:0 through gid:0");
    assertThat(refused(URL, "--remove-group", "0")).contains(part + " is still open to gid:0");
    assertThat(set(URL, "--remove-user", "9,61010").err())
        .contains(
            "no grant for uid:61010, and is open to uid:7", "not know the groups of uid:61010");

    set(URL, "--allow-user", "8");
    assertThat(curvefs("source", "remove", fileSystem, part).err())
        .contains(URL + " is still open to uid:8");
    assertThat(set(URL, "--remove-user", "7,8").exit()).isZero();
  }

  @Test
  void an_empty_prefix_is_registered_with_a_warning_unless_it_is_a_pattern() throws IOException {
    assertThat(set(URL, "--endpoint", s3.endpoint(), "--anonymous").err())
        .doesNotContain("warning");
    assertThat(refused(URL + "*", "--allow-user", "7")).contains("leave out the '*'");
    assertThat(set(URL + "later/", "--allow-user", "7").err())
        .contains("warning: there are no objects");
    assertThat(sources()).hasSize(2);
  }

  @Test
  void info_in_the_mount_shows_a_source_only_to_its_users() throws IOException {
    InodeId file = new InodeId(create(root, entry(register(), "e1")).getId());
    set(URL, "--allow-group", "50");

    assertThat(info(file, 50)).contains("datasets", "set/", s3.endpoint());
    assertThat(info(file, 51))
        .contains("(hidden)")
        .doesNotContain("datasets", "set/", s3.endpoint());
  }

  private String info(InodeId file, int group) throws IOException {
    TreeJobContext job = new TreeJobContext(new JobCaller(7, group, Set.of(), 0, true), file, 1);
    job.run(new InodeInfoJob(mount.meta));
    return job.status().toString();
  }

  @Test
  void keys_are_checked_before_they_are_replaced_and_are_never_printed() throws IOException {
    s3.requireKeys(S3Credentials.of("first-key", "first-secret"));
    assertThat(
            set(
                    "s3://datasets/set",
                    "--endpoint",
                    s3.endpoint(),
                    "--access-key",
                    "first-key",
                    "--secret-key",
                    "first-secret")
                .exit())
        .isZero();
    assertThat(set(URL).out()).contains("is unchanged");
    s3.requireKeys(S3Credentials.of("second-key", "second-secret"));

    Said wrong = set(URL, "--access-key", "second-key", "--secret-key", "wrong-secret");
    assertThat(wrong.exit()).isNotZero();
    assertThat(sources().get(0).getStore().getSecretKey()).isEqualTo("first-secret");
    Said part = set(URL + "val/", "--access-key", "second-key", "--secret-key", "second-secret");
    assertThat(part.err()).contains("is part of the source " + URL);
    Said right = set(URL, "--access-key", "second-key", "--secret-key", "second-secret");
    assertThat(right.out()).contains("updated " + URL);

    assertThat(mount.meta.fileSystem().getSourcesList())
        .anyMatch(source -> source.getStore().getSecretKey().equals("second-secret"));
    Said json = curvefs("source", "list", fileSystem, "--json");
    assertThat(json.json().get(0).get("credentials").asString()).isEqualTo("keys");
    Said table = curvefs("source", "list", fileSystem);
    assertThat(table.out()).contains(URL, s3.endpoint());
    for (Said said :
        List.of(wrong, part, right, json, table, curvefs("fs", "info", fileSystem, "--json"))) {
      assertThat(said.out() + said.err())
          .doesNotContain("first-secret", "second-secret", "wrong-secret", "second-key");
    }
  }

  @Test
  void without_options_a_source_is_at_the_file_systems_endpoint_with_its_keys() throws IOException {
    assertThat(set("s3://" + LocalCluster.BUCKET + "/plain/").exit()).isZero();

    ImportSource source = sources().get(0);
    ObjectStoreConfig own = mount.meta.fileSystem().getObjectStore();
    assertThat(source.getInheritsKeys()).isTrue();
    assertThat(source.getStore())
        .isEqualTo(own.toBuilder().setVirtualHost(false).clearUploadChecksum().build());
    assertThat(set("s3://" + LocalCluster.BUCKET + "/" + uuid + "/data/").err())
        .contains("holds the blocks");
    assertThat(set(URL, "--anonymous", "--access-key", "k", "--secret-key", "s").err())
        .contains("not both");
  }

  @Test
  void a_source_is_removed_only_when_no_file_refers_to_it() throws IOException {
    Inode file = create(root, entry(register(), "e1"));

    Said used = curvefs("source", "remove", fileSystem, URL);
    assertThat(used.exit()).isNotZero();
    assertThat(used.err()).contains("inode " + file.getId(), "compact --materialize");

    mount
        .namespace
        .remover()
        .removeImported(
            root, List.of(new BatchRemover.NamedInode(ByteString.copyFromUtf8("a"), file)));
    awaitThat(() -> curvefs("source", "remove", fileSystem, URL).exit() == 0);
    assertThat(sources()).isEmpty();
    assertThat(curvefs("source", "remove", fileSystem, URL).err()).contains("has no source");
  }

  @Test
  void a_file_in_another_group_than_its_directory_is_removed_instead_of_replaced()
      throws IOException {
    ImportSource source = register();
    ByteString name = ByteString.copyFromUtf8("a");
    Inode first = create(root, entry(source, "e1"));
    assertThat(mount.namespace.child(root, name).value()).isEqualTo(first.getId());
    Inode second = create(root, entry(source, "e2").setReplaces(ImportedFiles.replaces(first)));
    assertThat(mount.namespace.child(root, name).value()).isEqualTo(second.getId());
    InodeId remote = directoryInAnotherGroup();
    mount.namespace.mutator().rename(root, name, remote, name);

    assertThatThrownBy(
            () -> create(remote, entry(source, "e3").setReplaces(ImportedFiles.replaces(second))))
        .isInstanceOfSatisfying(
            ErrorCodeException.class, e -> assertThat(e.errorCode()).isEqualTo(ErrorCode.EXDEV));
    mount
        .namespace
        .remover()
        .removeImported(remote, List.of(new BatchRemover.NamedInode(name, second)));

    assertThat(create(remote, entry(source, "e3")).getNlink()).isOne();
  }

  private InodeId directoryInAnotherGroup() throws IOException {
    List<Integer> groups = mount.meta.fileSystem().getPartitionGroupsList();
    for (int i = 0; ; i++) {
      Create.Builder create =
          Create.newBuilder()
              .setParent(root.value())
              .setName(ByteString.copyFromUtf8("d" + i))
              .setType(FileType.DIRECTORY)
              .setMode(0755);
      InodeId id = mount.namespace.mutator().create(create).id();
      if (!groups.get(id.partition()).equals(groups.get(root.partition()))) {
        return id;
      }
    }
  }

  @Test
  void a_backup_restores_sources_and_imported_files_in_a_format_of_its_own(@TempDir Path directory)
      throws IOException {
    ImportSource source = register();
    InodeId file = new InodeId(create(root, entry(source, "e1")).getId());
    ReadReply before = mount.meta.reads().chunks(file, 0, 1);
    Path backup = directory.resolve("night.backup");
    assertThat(curvefs("backup", backup).exit()).isZero();

    assertThat(run("restore", backup, "--data-dir", directory.resolve("server-1")).exit()).isZero();

    try (LocalCluster restored = LocalCluster.start(directory, 1, 3);
        MetaClient meta = restored.connect(fileSystem)) {
      assertThat(meta.fileSystem().getSourcesList()).containsExactly(source);
      ReadReply after = meta.reads().chunks(file, 0, 1);
      assertThat(after.getInodesList()).isEqualTo(before.getInodesList());
      assertThat(after.getChunksList()).isEqualTo(before.getChunksList());
    }
  }
}
