package io.curvefs.metaserver.coordinator.filesystem;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.metaserver.coordinator.CoordinatorFixture;
import io.curvefs.proto.CallerIdentity;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.CreateFsRequest;
import io.curvefs.proto.Grant;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.ListFsRequest;
import io.curvefs.proto.MoveSourcesRequest;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.PutSourceRequest;
import io.curvefs.proto.RemoveSourceRequest;
import io.curvefs.proto.SetBucketRequest;
import io.curvefs.proto.SourceUsers;
import io.curvefs.slice.ImportSources;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(120)
class ImportSourceRequestHandlerTest extends CoordinatorFixture {
  private static final String UUID = "00000000-0000-4000-8000-000000000001";
  private static final String ENDPOINT = "http://127.0.0.1:9";

  private static ObjectStoreConfig.Builder store(String bucket, String secret) {
    return ObjectStoreConfig.newBuilder()
        .setEndpoint(ENDPOINT)
        .setRegion("us-east-1")
        .setBucket(bucket)
        .setAccessKey("key")
        .setSecretKey(secret);
  }

  private static ImportSource.Builder source(String prefix, String secret) {
    return ImportSource.newBuilder().setPrefix(prefix).setStore(store("datasets", secret));
  }

  private static CoordinateRequest.Builder putting(String fileSystem, ImportSource.Builder source) {
    return CoordinateRequest.newBuilder()
        .setPutSource(PutSourceRequest.newBuilder().setFileSystem(fileSystem).setSource(source));
  }

  private static CoordinateRequest.Builder removing(ImportSource source) {
    return CoordinateRequest.newBuilder()
        .setRemoveSource(
            RemoveSourceRequest.newBuilder().setFileSystem("a").setSource(source.getId()));
  }

  private List<ImportSource> sources() throws Exception {
    return routing("a").getFileSystem().getSourcesList();
  }

  @BeforeEach
  void createFileSystem() throws Exception {
    create(
        CreateFsRequest.newBuilder()
            .setName("a")
            .setUuid(UUID)
            .setObjectStore(store("own", "own-secret")));
  }

  @Test
  void mounts_learn_of_new_keys_and_listings_never_have_them() throws Exception {
    int session = open("a");
    long before = epochOfBeat(session);
    ImportSource first = ask(putting("a", source("set/", "one"))).getSource();
    long registered = epochOfBeat(session);
    assertThat(registered).isGreaterThan(before);
    assertThat(ask(putting("a", source("set/", "one"))).getSource()).isEqualTo(first);
    assertThat(epochOfBeat(session)).isEqualTo(registered);

    ask(putting("a", source("set/", "two")));

    assertThat(epochOfBeat(session)).isGreaterThan(registered);
    assertThat(first.getNonce().size()).isEqualTo(16);
    assertThat(sources())
        .containsExactly(first.toBuilder().setStore(store("datasets", "two")).build());
    assertThat(
            ask(CoordinateRequest.newBuilder().setListFs(ListFsRequest.getDefaultInstance()))
                .getFileSystems(0)
                .getFileSystem()
                .getSourcesList())
        .containsExactly(
            first.toBuilder()
                .clearNonce()
                .setStore(store("datasets", "").clearAccessKey())
                .build());

    ask(removing(first));
    ask(removing(first));
    assertThat(sources()).isEmpty();
    assertThat(ask(putting("a", source("set/", "one"))).getSource().getId())
        .isEqualTo(first.getId());
  }

  @Test
  void inherited_keys_follow_the_file_system_and_never_reach_another_endpoint() throws Exception {
    ImportSource.Builder elsewhere = source("set/", "given").setInheritsKeys(true);
    elsewhere.getStoreBuilder().setEndpoint("http://127.0.0.1:10");
    ImportSource other = ask(putting("a", elsewhere)).getSource();
    assertThat(other.getStore().getSecretKey()).isEqualTo("given");
    ask(removing(other));
    assertThat(
            ask(putting("a", source("set/", "stale").setInheritsKeys(true)))
                .getSource()
                .getStore()
                .getSecretKey())
        .isEqualTo("own-secret");

    setBucket(
        SetBucketRequest.newBuilder()
            .setFileSystem("a")
            .setAccessKey("key")
            .setSecretKey("rotated"));
    assertThat(sources().get(0).getStore().getSecretKey()).isEqualTo("rotated");

    setBucket(
        SetBucketRequest.newBuilder()
            .setFileSystem("a")
            .setEndpoint("http://127.0.0.1:10")
            .setAccessKey("key")
            .setSecretKey("moved"));
    assertThat(sources().get(0).getStore().getSecretKey()).isEqualTo("rotated");
    assertThat(sources().get(0).getInheritsKeys()).isFalse();
  }

  private static CoordinateRequest.Builder moving(ImportSource source, String bucket) {
    ImportSource.Builder target = source.toBuilder().clearNonce();
    target.getStoreBuilder().setBucket(bucket);
    return CoordinateRequest.newBuilder()
        .setMoveSources(MoveSourcesRequest.newBuilder().setFileSystem("a").addSources(target));
  }

  @Test
  void a_moved_source_keeps_its_identity_and_its_old_location_can_be_used_again() throws Exception {
    ImportSource first = ask(putting("a", source("set/", "one"))).getSource();
    ask(moving(first, "copy"));
    ask(moving(first, "copy"));

    ImportSource.Builder moved =
        first.toBuilder().addFormerLocations(ImportSources.location(first));
    assertThat(sources()).containsExactly(moved.setStore(store("copy", "one")).build());
    assertThat(ask(putting("a", source("set/", "").setStore(store("copy", "two")))).getSource())
        .isEqualTo(moved.setStore(store("copy", "two")).build());

    ImportSource second = ask(putting("a", source("set/", "one"))).getSource();
    assertThat(second.getId()).isNotEqualTo(first.getId());
    ask(moving(second, "copy"));
    ask(putting("a", source("set/", "").setStore(store("copy", "three"))));
    assertThat(sources())
        .map(ImportSource::getStore)
        .hasSize(2)
        .containsOnly(store("copy", "three").build());

    for (int i = 0; i < 20; i++) {
      ask(moving(first, "copy" + i));
    }
    assertThat(
            ImportSources.find(routing("a").getFileSystem(), first.getId())
                .orElseThrow()
                .getFormerLocationsList())
        .hasSize(16)
        .startsWith(ImportSources.location(first));
  }

  @Test
  void a_move_needs_a_write_token_and_a_valid_target() throws Exception {
    ImportSource source = ask(putting("a", source(UUID + "/", "one"))).getSource();

    CallerIdentity.Builder reader =
        CallerIdentity.newBuilder().setGrant(Grant.newBuilder().setReadOnly(true));
    assertThatThrownBy(() -> ask(moving(source, "copy").setCaller(reader)))
        .hasMessageContaining("permission denied");
    assertThatThrownBy(() -> ask(moving(source, "own"))).hasMessageContaining("holds the blocks");
    assertThatThrownBy(() -> ask(moving(source, "x"))).hasMessageContaining("not a valid bucket");

    ask(moving(source, "copy"));
  }

  @Test
  void changes_need_a_write_token_for_the_file_system() throws Exception {
    create("b");
    Grant writer =
        Grant.newBuilder()
            .setFileSystem(routing("a").getFileSystem().getId())
            .setFileSystemName("a")
            .build();
    CallerIdentity.Builder reader =
        CallerIdentity.newBuilder().setGrant(writer.toBuilder().setReadOnly(true));
    CallerIdentity.Builder user = CallerIdentity.newBuilder().setGrant(writer);

    ImportSource source = ask(putting("a", source("set/", "one")).setCaller(user)).getSource();

    assertThatThrownBy(() -> ask(putting("b", source("set/", "one")).setCaller(user)))
        .hasMessageContaining("permission denied");
    assertThatThrownBy(() -> ask(putting("a", source("set/", "two")).setCaller(reader)))
        .hasMessageContaining("permission denied");
    assertThatThrownBy(() -> ask(removing(source).setCaller(reader)))
        .hasMessageContaining("permission denied");
    assertThat(sources()).containsExactly(source);
  }

  private CallerIdentity.Builder writer(long token) throws Exception {
    return CallerIdentity.newBuilder()
        .setGrant(
            Grant.newBuilder()
                .setId(token)
                .setFileSystem(routing("a").getFileSystem().getId())
                .setFileSystemName("a"));
  }

  @Test
  void a_source_records_the_lesser_token_that_last_chose_its_location_or_credentials()
      throws Exception {
    ImportSource.Builder source = source("set/", "").setAnonymous(true).setProfile("lab");
    source.getStoreBuilder().clearAccessKey();
    ImportSource trusted = ask(putting("a", source)).getSource();
    assertThat(trusted.getToken()).isZero();
    assertThat(ask(putting("a", source).setCaller(writer(7))).getSource()).isEqualTo(trusted);

    CoordinateRequest.Builder other = putting("a", source.clone().setProfile("admin"));

    assertThat(ask(other.setCaller(writer(7))).getSource().getToken()).isEqualTo(7);
    assertThat(
            ask(putting("a", source.clone().setToken(9)).setCaller(writer(8)))
                .getSource()
                .getToken())
        .isEqualTo(8);
    assertThat(ask(putting("a", source).setCaller(writer(9))).getSource().getToken()).isEqualTo(9);
    assertThat(ask(putting("a", source)).getSource()).isEqualTo(trusted);

    ask(moving(trusted, "copy").setCaller(writer(7)));
    assertThat(sources()).extracting(ImportSource::getToken).containsExactly(7L);
  }

  @Test
  void only_an_admin_changes_the_users_of_a_source() throws Exception {
    SourceUsers users = SourceUsers.newBuilder().addUids(10).addGids(20).build();
    SourceUsers others = SourceUsers.newBuilder().addUids(11).build();
    CoordinateRequest.Builder opening = putting("a", source("set/", "one"));
    opening.getPutSourceBuilder().setUsers(users);
    assertThatThrownBy(() -> ask(opening.clone().setCaller(writer(7))))
        .hasMessageContaining("permission denied");
    ImportSource open = ask(opening).getSource();

    ask(putting("a", source("set/", "two").setUsers(others)).setCaller(writer(7)));
    ask(moving(open.toBuilder().setUsers(others).build(), "copy").setCaller(writer(7)));

    assertThat(sources()).extracting(ImportSource::getUsers).containsExactly(users);
    assertThat(ask(putting("a", source("new/", "one").setUsers(others))).getSource().hasUsers())
        .isFalse();
  }

  @Test
  void unusable_sources_are_rejected_with_the_reason() throws Exception {
    create(onVolumes("fast", volume(1, 1 << 20)));
    assertThatThrownBy(() -> ask(putting("fast", source("set/", "one"))))
        .hasMessageContaining("its data is on volumes");
    assertThatThrownBy(
            () -> ask(putting("a", source(UUID + "/data/", "").setStore(store("own", "one")))))
        .hasMessageContaining("holds the blocks");
    assertThatThrownBy(() -> ask(putting("a", source("", "one").setStore(store("x", "one")))))
        .hasMessageContaining("not a valid bucket name");
    assertThatThrownBy(() -> ask(putting("a", source("", "one").setAnonymous(true))))
        .hasMessageContaining("has no keys");
    assertThatThrownBy(() -> ask(putting("a", source("p".repeat(5000), "one"))))
        .hasMessageContaining("4096 bytes");
    assertThat(sources()).isEmpty();
  }
}
