package io.curvefs.metaserver.coordinator.table;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.metaserver.coordinator.CoordinatorFixture;
import io.curvefs.metaserver.coordinator.filesystem.FileSystemSecrets;
import io.curvefs.proto.BucketKeys;
import io.curvefs.proto.CallerIdentity;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.CreateFsRequest;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.GetRouting;
import io.curvefs.proto.Grant;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.ListFsRequest;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.PutSourceRequest;
import io.curvefs.proto.SetBucketRequest;
import io.curvefs.proto.SetReadOnlyKeysRequest;
import io.curvefs.proto.Volume;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(120)
class ReadOnlyKeyChangesTest extends CoordinatorFixture {
  private static ObjectStoreConfig.Builder store(String bucket, String user) {
    return ObjectStoreConfig.newBuilder()
        .setEndpoint("http://127.0.0.1:9")
        .setRegion("us-east-1")
        .setBucket(bucket)
        .setAccessKey(user)
        .setSecretKey(user + "-secret");
  }

  private void setKeys(String access, String secret) throws Exception {
    ask(
        CoordinateRequest.newBuilder()
            .setSetReadOnlyKeys(
                SetReadOnlyKeysRequest.newBuilder()
                    .setFileSystem("a")
                    .setKeys(BucketKeys.newBuilder().setAccessKey(access).setSecretKey(secret))));
  }

  private void removeKeys() throws Exception {
    ask(
        CoordinateRequest.newBuilder()
            .setSetReadOnlyKeys(SetReadOnlyKeysRequest.newBuilder().setFileSystem("a")));
  }

  private void addSource(String bucket, String user, boolean inherits) throws Exception {
    ImportSource.Builder source =
        ImportSource.newBuilder().setStore(store(bucket, user)).setInheritsKeys(inherits);
    ask(
        CoordinateRequest.newBuilder()
            .setPutSource(PutSourceRequest.newBuilder().setFileSystem("a").setSource(source)));
  }

  private FileSystem seenBy(Grant.Builder grant) throws Exception {
    return ask(CoordinateRequest.newBuilder()
            .setGetRouting(GetRouting.newBuilder().setFileSystem("a"))
            .setCaller(CallerIdentity.newBuilder().setGrant(grant)))
        .getRouting()
        .getFileSystem();
  }

  private FileSystem seenByReader() throws Exception {
    int id = routing("a").getFileSystem().getId();
    return seenBy(Grant.newBuilder().setReadOnly(true).setFileSystem(id).setFileSystemName("a"));
  }

  @BeforeEach
  void createFileSystem() throws Exception {
    create(
        CreateFsRequest.newBuilder()
            .setName("a")
            .setUuid("00000000-0000-4000-8000-000000000001")
            .setObjectStore(store("own", "writer")));
  }

  @Test
  void read_only_tokens_get_no_write_keys_and_no_nonces() throws Exception {
    addSource("inherited", "stale", true);
    addSource("copied", "writer", false);
    addSource("separate", "other", false);
    int session = open("a");
    long before = epochOfBeat(session);

    setKeys("reader", "reader-secret");

    assertThat(epochOfBeat(session)).isGreaterThan(before);
    FileSystem seen = seenByReader();
    assertThat(seen.toString()).doesNotContain("writer", "nonce");
    assertThat(seen.getObjectStore()).isEqualTo(store("own", "reader").build());
    assertThat(seen.getSourcesList())
        .extracting(source -> source.getStore().getSecretKey())
        .containsExactlyInAnyOrder("reader-secret", "reader-secret", "other-secret");
    Grant.Builder own = Grant.newBuilder().setFileSystem(seen.getId()).setFileSystemName("a");
    assertThat(seenBy(own).getObjectStore()).isEqualTo(store("own", "writer").build());
    assertThatThrownBy(() -> seenBy(Grant.newBuilder().setReadOnly(true)))
        .hasMessageContaining("'curvefs cluster token create --fs a --read-only'");

    FileSystem listed =
        ask(CoordinateRequest.newBuilder().setListFs(ListFsRequest.getDefaultInstance()))
            .getFileSystems(0)
            .getFileSystem();
    assertThat(listed.hasReadOnlyKeys()).isTrue();
    assertThat(listed.toString()).doesNotContain("secret", "reader", "writer");
  }

  @Test
  void empty_keys_survive_new_write_keys_until_they_are_removed() throws Exception {
    setKeys("", "");
    setBucket(
        SetBucketRequest.newBuilder().setFileSystem("a").setAccessKey("next").setSecretKey("new"));
    assertThat(seenByReader().getObjectStore().getAccessKey()).isEmpty();
    assertThat(seenByReader().getObjectStore().getSecretKey()).isEmpty();

    removeKeys();

    assertThatThrownBy(this::seenByReader).hasMessageContaining("'a' has no read-only keys");
  }

  @Test
  void read_only_tokens_need_nothing_if_no_keys_are_stored_and_get_no_volume_password()
      throws Exception {
    Grant reader = Grant.newBuilder().setReadOnly(true).build();
    FileSystem.Builder fileSystem = FileSystem.newBuilder().setName("b");
    fileSystem.getObjectStoreBuilder().setBucket("own");
    assertThat(FileSystemSecrets.refusal(reader, fileSystem.build())).isEmpty();

    Volume.Builder volume =
        fileSystem.clearObjectStore().getVolumeStorageBuilder().addVolumesBuilder();
    volume.setUri("iscsi://host/target/1");
    assertThat(FileSystemSecrets.refusal(reader, fileSystem.build())).isEmpty();
    volume.setUri("iscsi://user%hidden@host/target/1");
    assertThatThrownBy(() -> FileSystemSecrets.visibleTo(reader, fileSystem.build()))
        .hasMessageContaining("passwords that can write")
        .hasMessageNotContaining("hidden");
  }

  @Test
  void unusable_keys_are_rejected() throws Exception {
    assertThatThrownBy(() -> setKeys("reader", "wrong")).hasMessageContaining("access denied");
    assertThatThrownBy(() -> setKeys("reader", "")).hasMessageContaining("need both");
    assertThatThrownBy(() -> setKeys("writer", "any")).hasMessageContaining("must differ");
    removeKeys();

    setKeys("reader", "reader-secret");
    SetBucketRequest.Builder same =
        SetBucketRequest.newBuilder().setFileSystem("a").setAccessKey("reader").setSecretKey("any");
    assertThatThrownBy(() -> setBucket(same)).hasMessageContaining("must differ");
  }

  @Test
  void a_file_system_is_created_with_its_read_only_keys_or_not_at_all() throws Exception {
    CreateFsRequest.Builder request =
        CreateFsRequest.newBuilder()
            .setName("b")
            .setUuid("00000000-0000-4000-8000-000000000002")
            .setObjectStore(store("own", "writer"));
    request.getReadOnlyKeysBuilder().setAccessKey("writer").setSecretKey("wrong");
    assertThatThrownBy(() -> create(request)).hasMessageContaining("must differ");
    request.getReadOnlyKeysBuilder().setAccessKey("reader");
    assertThatThrownBy(() -> create(request)).hasMessageContaining("cannot read the bucket");
    assertThat(objects).containsExactly("a");
    assertThatThrownBy(() -> routing("b")).hasMessageContaining("'b'");

    request.getReadOnlyKeysBuilder().setSecretKey("reader-secret");
    create(request);

    assertThat(routing("b").getFileSystem().getReadOnlyKeys()).isEqualTo(request.getReadOnlyKeys());
  }
}
