package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.meta.usage.QuotaClient;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.error.ErrorCode;
import io.curvefs.id.InodeId;
import io.curvefs.id.ServerId;
import io.curvefs.posix.QuotaOwners;
import io.curvefs.proto.ConfirmSettingsRequest;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.CreateBatch;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.Quota;
import io.curvefs.proto.QuotaOwner;
import io.curvefs.proto.SetAttributes;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The quotas of users and groups, on the system calls and batches of a mount. */
@Timeout(120)
@Tag("extended")
class OwnerQuotaEnforcementTest extends OnLocalMount {
  private static final CallerIdentity OTHER = new CallerIdentity(1001, 1001);
  private static final CallerIdentity ROOT = new CallerIdentity(0, 0);
  private static final QuotaOwner USER = QuotaOwners.user(CALLER.uid());
  private static final Duration TIMEOUT = Duration.ofSeconds(30);

  private InodeId make(CallerIdentity caller, InodeId parent, String name) throws IOException {
    return vfs.entries().make(caller, parent, name(name), FileType.REGULAR, 0644, 0).id();
  }

  private void resize(InodeId file, long length) throws IOException {
    vfs.attributes().set(SetAttributes.newBuilder().setInode(file.value()).setLength(length));
  }

  private void chown(InodeId file, int uid) throws IOException {
    vfs.attributes().set(SetAttributes.newBuilder().setInode(file.value()).setUid(uid));
  }

  /** Sets a quota as the command does, from another session. */
  private void limit(QuotaOwner owner, long bytes, long inodes) throws Exception {
    try (LocalMount admin = new LocalMount(cluster, fileSystem)) {
      QuotaClient quotas = new QuotaClient(admin.meta);
      quotas.setForOwner(owner, Quota.newBuilder().setBytesMax(bytes).setInodesMax(inodes).build());
      while (quotas.countOwners(List.of(), TIMEOUT).isCounting()) {
        admin.meta.scheduler().pause(Duration.ofMillis(20));
      }
    }
    confirmSettings();
  }

  private void confirmSettings() throws IOException {
    ConfirmSettingsRequest.Builder request =
        ConfirmSettingsRequest.newBuilder().setFileSystem(fileSystem).setMounts(true);
    while (true) {
      CoordinateReply reply =
          mount.meta.coordinate(CoordinateRequest.newBuilder().setConfirmSettings(request));
      if (reply.getUnconfirmed().getCount() == 0) {
        return;
      }
      request.setRound(reply.getSettingsRound());
      mount.meta.scheduler().pause(Duration.ofMillis(5));
    }
  }

  @Test
  void the_default_limits_each_user_alone_but_not_root_or_a_user_with_a_quota() throws Exception {
    make(CALLER, root, "earlier");
    assertThat(mount.requests("GET_QUOTAS")).isZero();
    limit(QuotaOwners.DEFAULT_USER, 0, 1);

    assertThat(refusal(() -> make(CALLER, root, "second"))).isEqualTo(ErrorCode.EDQUOT);
    make(OTHER, root, "other");
    make(ROOT, root, "root1");
    make(ROOT, root, "root2");

    limit(USER, 0, 0);
    InodeId second = make(CALLER, root, "second");
    assertThat(refusal(() -> make(OTHER, root, "other2"))).isEqualTo(ErrorCode.EDQUOT);

    limit(USER, 0, 2);
    assertThat(refusal(() -> make(CALLER, root, "third"))).isEqualTo(ErrorCode.EDQUOT);
    vfs.entries().link(second, root, name("link"));
  }

  @Test
  void a_change_of_owner_moves_the_charge_even_beyond_the_quota() throws Exception {
    InodeId own = make(CALLER, root, "own");
    InodeId gift = make(OTHER, root, "gift");
    resize(own, 60);
    resize(gift, 60);
    limit(USER, 100, 0);

    resize(own, 61);
    chown(gift, CALLER.uid());
    assertThat(refusal(() -> resize(own, 62))).isEqualTo(ErrorCode.EDQUOT);
    chown(own, OTHER.uid());
    resize(own, 1000);
    resize(gift, 100);
    assertThat(refusal(() -> resize(gift, 101))).isEqualTo(ErrorCode.EDQUOT);
  }

  @Test
  void roots_changes_of_owner_keep_the_usage_refreshed_so_that_their_records_are_dropped()
      throws Exception {
    InodeId file = make(ROOT, root, "file");
    limit(USER, 100, 0);
    double before = mount.requests("GET_QUOTAS");

    chown(file, OTHER.uid());

    assertThat(mount.requests("GET_QUOTAS")).isGreaterThan(before);
  }

  @Test
  void a_change_of_group_must_fit_unless_the_file_is_roots() throws Exception {
    InodeId own = make(CALLER, root, "own");
    InodeId moved = make(ROOT, root, "moved");
    resize(own, 60);
    resize(moved, 60);
    limit(QuotaOwners.group(50), 50, 0);
    SetAttributes.Builder chgrp = SetAttributes.newBuilder().setGid(50).setInode(own.value());

    assertThat(refusal(() -> vfs.attributes().set(chgrp.clone()))).isEqualTo(ErrorCode.EDQUOT);
    assertThat(refusal(() -> vfs.attributes().set(chgrp.clone().setUid(CALLER.uid()))))
        .isEqualTo(ErrorCode.EDQUOT);
    assertThat(vfs.attributes().set(chgrp.setInode(moved.value())).gid()).isEqualTo(50);
  }

  @Test
  void uncommitted_data_counts_for_the_owner_that_its_commit_will_set() throws Exception {
    limit(USER, 100, 0);
    OpenResult extracted = vfs.handles().createOpen(ROOT, root, name("extracted"), 0644);
    vfs.writes().write(extracted.handle(), 0, random(1, 60));
    chown(mount.namespace.child(root, name("extracted")), CALLER.uid());
    long own = vfs.handles().createOpen(CALLER, root, name("own"), 0644).handle();

    ErrorCode tooMuch = refusal(() -> vfs.writes().write(own, 0, random(2, 41)));
    ErrorCode rest = refusal(() -> vfs.writes().write(own, 0, random(2, 40)));
    vfs.handles().release(extracted.handle());
    vfs.handles().release(own);
    assertThat(tooMuch).isEqualTo(ErrorCode.EDQUOT);
    assertThat(rest).isNull();
  }

  @Test
  void a_setgid_directory_charges_its_own_group() throws Exception {
    InodeId team =
        vfs.entries()
            .make(new CallerIdentity(0, 50), root, name("team"), FileType.DIRECTORY, 02777, 0)
            .id();
    limit(QuotaOwners.group(50), 0, 2);
    make(CALLER, team, "first");

    assertThat(refusal(() -> make(OTHER, team, "second"))).isEqualTo(ErrorCode.EDQUOT);
    make(OTHER, root, "second");
  }

  @Test
  void a_batch_is_charged_to_the_owner_of_each_entry() throws Exception {
    limit(USER, 100, 0);
    CreateBatch.Builder batch = CreateBatch.newBuilder().setParent(root.value());
    Inode.Builder file = Inode.newBuilder().setType(FileType.REGULAR).setLength(60);
    batch.addEntriesBuilder().setName(name("a")).setInode(file.setUid(CALLER.uid()));
    batch.addEntriesBuilder().setName(name("b")).setInode(file);
    assertThat(refusal(() -> vfs.trees().quotas().create(batch.build())))
        .isEqualTo(ErrorCode.EDQUOT);

    batch.getEntriesBuilder(1).setInode(file.setUid(OTHER.uid()));
    vfs.trees().quotas().create(batch.build());
  }

  @Test
  void a_create_is_one_request_and_owners_without_a_limit_are_looked_up_once() throws Exception {
    limit(QuotaOwners.group(50), 0, 1);
    make(CALLER, root, "first");
    double queries = mount.requests("GET_QUOTAS");
    double reads = mount.requests("GET_INODES");
    double creates = mount.requests("CREATE");

    for (int i = 0; i < 50; i++) {
      make(CALLER, root, "f" + i);
    }

    assertThat(mount.requests("CREATE")).isEqualTo(creates + 50);
    assertThat(mount.requests("GET_QUOTAS")).isEqualTo(queries);
    assertThat(mount.requests("GET_INODES")).isEqualTo(reads);
  }

  @Test
  void after_a_change_of_settings_an_outage_delays_only_one_write_to_a_file() throws Exception {
    long file = vfs.handles().createOpen(CALLER, root, name("file"), 0644).handle();
    confirmSettings();
    ServerId server = cluster.running().get(0);
    cluster.stop(server);
    double reads;
    try {
      vfs.writes().write(file, 0, random(1, 10));
      reads = -mount.requests("GET_INODES");
      vfs.writes().write(file, 10, random(2, 10));
      reads += mount.requests("GET_INODES");
    } finally {
      cluster.start(server);
      cluster.awaitGroups();
      vfs.handles().release(file);
    }
    assertThat(reads).isZero();
  }

  @Test
  void a_confirmed_quota_of_a_directory_holds_for_a_file_that_was_already_open() throws Exception {
    long file = vfs.handles().createOpen(CALLER, root, name("file"), 0644).handle();
    try (LocalMount admin = new LocalMount(cluster, fileSystem)) {
      QuotaClient quotas = new QuotaClient(admin.meta);
      quotas.set(root, Quota.newBuilder().setBytesMax(1000).build());
      while (quotas.count(List.of(), TIMEOUT).isRecounting()) {
        admin.meta.scheduler().pause(Duration.ofMillis(20));
      }
      confirmSettings();
      ErrorCode first = refusal(() -> vfs.writes().write(file, 0, random(1, 1001)));
      vfs.writes().write(file, 0, random(1, 10));

      quotas.set(root, Quota.newBuilder().setBytesMax(20).build());
      confirmSettings();
      ErrorCode lowered = refusal(() -> vfs.writes().write(file, 10, random(1, 11)));
      vfs.handles().release(file);
      assertThat(first).isEqualTo(ErrorCode.ENOSPC);
      assertThat(lowered).isEqualTo(ErrorCode.ENOSPC);
    }
  }
}
