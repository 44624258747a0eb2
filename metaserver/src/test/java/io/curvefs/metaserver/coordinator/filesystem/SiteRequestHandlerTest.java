package io.curvefs.metaserver.coordinator.filesystem;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.metaserver.coordinator.CoordinatorFixture;
import io.curvefs.proto.BucketKeys;
import io.curvefs.proto.CacheCluster;
import io.curvefs.proto.CacheServer;
import io.curvefs.proto.CallerIdentity;
import io.curvefs.proto.CloseSessionRequest;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.CreateFsRequest;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.GetRouting;
import io.curvefs.proto.Grant;
import io.curvefs.proto.HeartbeatRequest;
import io.curvefs.proto.ListFsRequest;
import io.curvefs.proto.MountWorker;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.PutCacheClusterRequest;
import io.curvefs.proto.PutSiteRequest;
import io.curvefs.proto.RemoveSiteRequest;
import io.curvefs.proto.SetBucketRequest;
import io.curvefs.proto.Site;
import io.curvefs.proto.SiteReads;
import io.curvefs.proto.SiteStatus;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(120)
class SiteRequestHandlerTest extends CoordinatorFixture {
  private static final String HOME = "http://127.0.0.1:9";
  private static final String NEARBY = "http://127.0.0.2:9";

  private static ObjectStoreConfig.Builder store(String bucket, String key) {
    return ObjectStoreConfig.newBuilder()
        .setEndpoint(HOME)
        .setRegion("us-east-1")
        .setBucket(bucket)
        .setAccessKey(key + "-SECRET")
        .setSecretKey(key + "-SECRET");
  }

  private static Site.Builder oslo() {
    return Site.newBuilder().setName("oslo");
  }

  private static CoordinateRequest.Builder putting(
      String fileSystem, Site.Builder site, boolean replace) {
    return CoordinateRequest.newBuilder()
        .setPutSite(
            PutSiteRequest.newBuilder()
                .setFileSystem(fileSystem)
                .setSite(site)
                .setReplace(replace));
  }

  private void put(Site.Builder site) throws Exception {
    ask(putting("a", site, true));
  }

  private void removeOslo() throws Exception {
    ask(
        CoordinateRequest.newBuilder()
            .setRemoveSite(RemoveSiteRequest.newBuilder().setFileSystem("a").setName("oslo")));
  }

  private List<SiteStatus> sites() throws Exception {
    return ask(CoordinateRequest.newBuilder().setListSites(ListFsRequest.getDefaultInstance()))
        .getSitesList();
  }

  private CacheCluster cacheAt(String site) throws Exception {
    return ask(CoordinateRequest.newBuilder()
            .setGetRouting(GetRouting.newBuilder().setFileSystem("a").setSite(site)))
        .getRouting()
        .getCacheCluster();
  }

  private static SiteReads reads(long bytes) {
    return SiteReads.newBuilder()
        .setPrimaryBytes(bytes)
        .setReplicaBytes(10 * bytes)
        .setCacheBytes(100 * bytes)
        .build();
  }

  private void report(int session, String site, long bytes) throws Exception {
    ask(
        CoordinateRequest.newBuilder()
            .setHeartbeat(
                HeartbeatRequest.newBuilder()
                    .setSession(session)
                    .setWorker(MountWorker.newBuilder().setSite(site))
                    .setSiteReads(reads(bytes))));
  }

  @BeforeEach
  void createFileSystem() throws Exception {
    for (String name : List.of("home", "near")) {
      ask(
          CoordinateRequest.newBuilder()
              .setPutCacheCluster(
                  PutCacheClusterRequest.newBuilder()
                      .setName(name)
                      .addServers(CacheServer.newBuilder().setHost("127.0.0.1").setPort(9))));
    }
    create(
        CreateFsRequest.newBuilder()
            .setName("a")
            .setUuid("00000000-0000-4000-8000-000000000001")
            .setCacheCluster("home")
            .setObjectStore(store("own", "writer")));
  }

  @Test
  void a_site_gets_its_own_cache_cluster_and_never_the_file_systems() throws Exception {
    long before = routing("a").getEpoch();
    put(oslo().setCacheCluster("near"));
    assertThat(routing("a").getEpoch()).isGreaterThan(before);
    assertThat(cacheAt("").getName()).isEqualTo("home");
    CacheCluster near = cacheAt("oslo");
    assertThat(near.getName()).isEqualTo("near");
    assertThatThrownBy(() -> remove(near)).hasMessageContainingAll("site 'oslo'", "--replace");

    ask(putting("a", oslo().setCacheCluster("near"), false)); // a retry
    assertThatThrownBy(() -> ask(putting("a", oslo(), false))).hasMessageContaining("--replace");
    put(oslo());
    assertThat(cacheAt("oslo").getName()).isEmpty();
    remove(near);
    removeOslo();
    removeOslo();
    assertThat(cacheAt("oslo").getName()).isEmpty();
    assertThat(sites()).isEmpty();
  }

  @Test
  void invalid_sites_are_rejected() throws Exception {
    create(onVolumes("v", volume(1, 1 << 20)));
    assertThatThrownBy(() -> ask(putting("v", oslo(), false))).hasMessageContaining("on volumes");
    assertThatThrownBy(() -> put(oslo().setName("Oslo"))).hasMessageContaining("valid site name");
    assertThatThrownBy(() -> put(oslo().setCacheCluster("x"))).hasMessageContaining("home, near");
    assertThatThrownBy(() -> put(oslo().setEndpoint("host"))).hasMessageContaining("--endpoint");
    assertThatThrownBy(() -> put(oslo().setReplica(store("x", "k"))))
        .hasMessageContaining("bucket name");
    assertThatThrownBy(() -> put(oslo().setReplica(store("own", "k").setEndpoint(HOME + "/"))))
        .hasMessageContaining("own bucket");
    assertThatThrownBy(
            () -> put(oslo().setEndpoint(NEARBY).setReplica(store("own", "k").setEndpoint(NEARBY))))
        .hasMessageContaining("own bucket");
    CallerIdentity.Builder user =
        CallerIdentity.newBuilder().setGrant(Grant.newBuilder().setReadOnly(true));
    assertThatThrownBy(() -> ask(putting("a", oslo(), false).setCaller(user)))
        .hasMessageContaining("permission denied");

    put(oslo().setReplica(store("own", "k").setEndpoint(NEARBY)));
  }

  @Test
  void the_bucket_cannot_move_while_a_site_has_an_endpoint() throws Exception {
    put(oslo().setEndpoint(NEARBY));
    SetBucketRequest.Builder move = SetBucketRequest.newBuilder().setFileSystem("a");
    setBucket(move.clone().setRegion("eu-north-1"));
    assertThatThrownBy(() -> setBucket(move.clone().setBucket("new")))
        .hasMessageContaining("site 'oslo'");
    assertThatThrownBy(() -> setBucket(move.clone().setEndpoint("http://127.0.0.3:9")))
        .hasMessageContaining("site 'oslo'");
    put(oslo());
    setBucket(move.clone().setBucket("new"));
    assertThat(routing("a").getFileSystem().getObjectStore().getBucket()).isEqualTo("new");
  }

  @Test
  void listings_have_no_replica_keys_and_read_only_tokens_no_write_keys() throws Exception {
    put(oslo().setReplica(store("copy", "writer")));
    put(oslo().setName("bergen").setReplica(store("copy", "replica")));
    assertThat(sites().toString()).contains("copy").doesNotContain("SECRET");
    assertThat(
            ask(CoordinateRequest.newBuilder().setListFs(ListFsRequest.getDefaultInstance()))
                .toString())
        .doesNotContain("SECRET");

    FileSystem stored =
        routing("a").getFileSystem().toBuilder()
            .setReadOnlyKeys(BucketKeys.newBuilder().setAccessKey("reader").setSecretKey("reader"))
            .build();
    Grant reader = Grant.newBuilder().setReadOnly(true).setFileSystem(stored.getId()).build();
    assertThat(FileSystemSecrets.visibleTo(reader, stored).getSitesList())
        .extracting(site -> site.getReplica().getSecretKey())
        .containsExactly("replica-SECRET", "reader");
  }

  @Test
  void a_replica_with_the_file_systems_keys_follows_their_rotation() throws Exception {
    put(oslo().setReplica(store("copy", "writer")));
    put(oslo().setName("bergen").setReplica(store("copy", "replica")));

    setBucket(
        SetBucketRequest.newBuilder().setFileSystem("a").setAccessKey("next").setSecretKey("new"));

    assertThat(routing("a").getFileSystem().getSitesList())
        .extracting(
            site -> site.getReplica().getAccessKey() + " " + site.getReplica().getSecretKey())
        .containsExactly("replica-SECRET replica-SECRET", "next new");
  }

  @Test
  void the_reads_of_a_sites_mounts_are_summed_and_outlast_them() throws Exception {
    put(oslo());
    int first = open("a");
    int second = open("a");
    report(first, "oslo", 1);
    report(second, "oslo", 2);
    report(open("a"), "", 1000);
    assertThat(sites().get(0).getMounts()).isEqualTo(2);
    ask(
        CoordinateRequest.newBuilder()
            .setCloseSession(
                CloseSessionRequest.newBuilder().setSession(first).setSiteReads(reads(4))));
    assertThat(sites().get(0).getMounts()).isEqualTo(1);
    assertThat(sites().get(0).getReads()).isEqualTo(reads(7));

    removeOslo();
    report(second, "oslo", 8);
    put(oslo());
    assertThat(sites().get(0).getReads()).isEqualTo(reads(0));
  }
}
