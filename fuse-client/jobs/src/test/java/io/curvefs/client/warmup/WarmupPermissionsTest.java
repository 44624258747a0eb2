package io.curvefs.client.warmup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.caller.MountPoints;
import io.curvefs.client.control.warmup.WarmupJobKind;
import io.curvefs.client.control.warmup.WarmupJobRequest;
import io.curvefs.client.control.warmup.WarmupJobState;
import io.curvefs.client.control.warmup.WarmupJobStatus;
import io.curvefs.client.control.warmup.WarmupTierSelection;
import io.curvefs.error.ErrorCode;
import io.curvefs.id.InodeId;
import io.curvefs.proto.WarmupQuery;
import io.curvefs.proto.WarmupReply;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Warmups of several users on one mount. */
class WarmupPermissionsTest extends JobsInMemory {
  private static final int TEAM = 500;
  private static final WarmupCaller OWNER = user(1001, false);
  private static final WarmupCaller MEMBER = user(1002, false, TEAM);
  private static final WarmupCaller MANAGER = user(1003, true);

  private static WarmupCaller user(int uid, boolean managesCache, Integer... groups) {
    return new WarmupCaller(
        uid,
        false,
        () -> managesCache,
        () -> false,
        () -> new JobCaller(uid, uid, Set.of(groups), 0, true));
  }

  @BeforeEach
  void createTree() {
    tree.file(tree.chmod(tree.directory(root, "private"), 1001, 0, 0700), "secret", 10);
    tree.file(tree.chmod(tree.directory(root, "searchable"), 1001, 0, 0711), "known", 100);
    tree.file(tree.chmod(tree.directory(root, "listable"), 1001, 0, 0744), "name", 1000);
    tree.file(tree.chmod(tree.directory(root, "team"), 1001, TEAM, 0750), "shared", 10_000);
    tree.chmod(tree.file(root, "unreadable", 100_000), 1001, 0, 0600);
    tree.link(root, "to-file", "private/secret");
    tree.link(root, "to-nothing", "/mnt/private/none");
    tree.link(root, "to-directory", "private");
  }

  private WarmupJobStatus runAs(WarmupCaller user, WarmupJobRequest request, String... paths)
      throws IOException {
    WarmupJobs jobs = opened.isEmpty() ? open() : opened.get(0);
    return end(jobs, begin(jobs, user.asOwner(), request, paths));
  }

  @Test
  void a_walk_reports_only_what_the_user_can_reach() throws IOException {
    for (WarmupJobKind kind : List.of(WarmupJobKind.ADD, WarmupJobKind.CHECK)) {
      WarmupJobStatus job =
          runAs(MEMBER, WarmupJobRequest.of(kind, "", WarmupTierSelection.DISK), "/");

      assertThat(job.bytesTotal()).isEqualTo(10_000);
      assertThat(failed(job.id()))
          .containsOnlyKeys(
              "/private",
              "/searchable",
              "/listable",
              "/unreadable",
              "/to-file",
              "/to-nothing",
              "/to-directory");
      assertThat(failed(job.id()).values()).containsOnly(WarmupFailureReasons.DENIED);
      assertThat(skipped(job.id())).isEmpty();
    }
    assertThat(runAs(MANAGER, add(), "/").bytesTotal()).isEqualTo(100_000);
  }

  @Test
  void a_resumed_job_stays_out_of_the_directories_that_mounts_covered() throws IOException {
    MountPoints covered =
        MountPoints.covering(List.of(new MountPoints.Entry(tree.root().id().value(), "private")));
    WarmupJobStatus waiting =
        new WarmupJobStatus(
            1, add(), WarmupJobState.WAITING, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, "", List.of());
    Path saved = directory.resolve("covered");
    try (WarmupJobStore store = WarmupJobStore.open(saved)) {
      Files.writeString(store.part(1, WarmupJobStore.JobFileKind.LIST), "/\0/private/secret\0");
      store.save(
          new SavedWarmupJob(
              waiting, 0, WarmupOwner.of(JobCaller.ROOT.withMountPoints(covered), true, true)));
    }

    assertThat(end(open(saved), 1).bytesTotal()).isEqualTo(111_100);
  }

  @Test
  void a_list_does_not_reveal_whether_a_private_path_exists() throws IOException {
    List<String> paths = new ArrayList<>();
    for (int i = 0; i < 20; i++) { // enough for the directory to be listed
      paths.addAll(List.of("/private/guess" + i, "/private/secret", "/private/../team/shared"));
    }
    paths.addAll(List.of("/searchable/known", "/listable/name", "/unreadable", "/private"));

    WarmupJobStatus job = runAs(MEMBER, add(), paths.toArray(String[]::new));

    assertThat(job.bytesTotal()).isEqualTo(100);
    assertThat(job.filesFailed()).isEqualTo(paths.size() - 1);
    assertThat(failed(job.id()).values()).containsOnly(WarmupFailureReasons.DENIED);
  }

  @Test
  void a_resumed_job_keeps_its_user_and_a_job_without_one_belongs_to_root() throws IOException {
    WarmupJobStatus waiting =
        new WarmupJobStatus(
            1, add(), WarmupJobState.WAITING, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, "", List.of());
    for (WarmupOwner owner : new WarmupOwner[] {MEMBER.asOwner(), null}) {
      Path saved = directory.resolve(owner == null ? "old" : "new");
      try (WarmupJobStore store = WarmupJobStore.open(saved)) {
        Files.writeString(store.part(1, WarmupJobStore.JobFileKind.LIST), "/team\0/private\0");
        store.save(new SavedWarmupJob(waiting, 0, owner));
      }
      WarmupJobs jobs = open(saved);

      assertThat(end(jobs, 1).bytesTotal()).isEqualTo(owner == null ? 10_010 : 10_000);
      assertThat(MEMBER.view(jobs.find(1).orElseThrow()).isPresent()).isEqualTo(owner != null);
    }
  }

  private String read(WarmupCaller caller, WarmupQuery.Builder query) throws IOException {
    WarmupReply reply = new WarmupView(opened.get(0), null, caller).answer(query.build());
    return reply.toString();
  }

  @Test
  void only_its_user_and_admins_see_the_paths_of_a_job() throws IOException {
    runAs(
        OWNER,
        WarmupJobRequest.of(WarmupJobKind.ADD, "/private", WarmupTierSelection.DISK),
        "/private/none");
    WarmupXattrs xattrs = new WarmupXattrs(opened.get(0), "/mnt", (file, part) -> {});

    for (WarmupQuery.Builder query :
        List.of(about(0).setList(true), about(1).setStatus(true), about(1).setFailed(0))) {
      assertThat(read(OWNER, query)).contains("/private");
      assertThat(read(ADMIN, query)).contains("/private");
      assertThat(read(MANAGER, query)).doesNotContain("/private");
      assertThat(read(MEMBER, query)).isEmpty();
    }
    assertThat(read(MEMBER, about(1).setCancel(true))).isEmpty();
    assertThat(read(MANAGER, about(1).setCancel(true))).contains(WarmupCaller.HIDDEN_TITLE);
    assertThat(xattrs.list(MEMBER).toStringUtf8()).isEmpty();
    assertThat(xattrs.list(MANAGER).toStringUtf8()).startsWith("1 " + WarmupCaller.HIDDEN_TITLE);
  }

  @Test
  @Tag("extended")
  void a_list_file_must_be_readable_and_may_have_any_line_ends() throws IOException {
    tree.file(root, "a", 1);
    tree.file(root, "a ", 2);
    tree.file(root, "b", 4);
    tree.file(root, "c", 8);
    InodeId list = tree.chmod(tree.file(root, "list", 1), 1001, 0, 0622);
    String lines = "/mnt/a \r\n  \n/mnt/c\r\n/mnt/a\n" + "/mnt/b\r".repeat(10_000);
    WarmupJobs jobs = open();
    WarmupXattrs xattrs =
        new WarmupXattrs(
            jobs, "/mnt", (file, part) -> part.take(ByteString.copyFromUtf8(lines).newInput()));
    ByteString request = ByteString.copyFromUtf8("add\nlist\n/list");

    assertThatThrownBy(() -> xattrs.set(MEMBER, list, request)).hasMessage(ErrorCode.EACCES.text());
    xattrs.set(OWNER, list, request);

    assertThat(end(jobs, 1).bytesTotal()).isEqualTo(2 + 8 + 1 + 40_000);
    assertThat(xattrs.get(OWNER, list).toStringUtf8()).isEqualTo("finished");
    assertThatThrownBy(() -> xattrs.get(MEMBER, list)).hasMessage(ErrorCode.ENODATA.text());
  }

  @Test
  void the_lists_of_one_user_have_a_size_limit() throws IOException {
    WarmupJobs jobs = open();
    ByteString path = ByteString.copyFromUtf8("/team\0");
    tiers.allowed.drainPermits();
    int running = begin(jobs, OWNER.asOwner(), add(), "/private");
    jobs.newUpload(OWNER.asOwner(), 0).append(path);
    String first =
        Objects.requireNonNull(
            directory.resolve("jobs").toFile().list((parent, name) -> name.startsWith("upload-")))[
            0];
    for (String name : List.of(running + ".list", first)) {
      Path sparse = directory.resolve("sparse");
      try (RandomAccessFile file = new RandomAccessFile(sparse.toFile(), "rw")) {
        file.write(path.toByteArray());
        file.setLength(1L << 30);
      }
      while (jobs.find(running).orElseThrow().status().bytesTotal() == 0) {
        pause(); // until the job has read its list
      }
      Files.move(sparse, directory.resolve("jobs").resolve(name), StandardCopyOption.ATOMIC_MOVE);
    }
    WarmupJobs.Upload second = jobs.newUpload(OWNER.asOwner(), 0);

    assertThatThrownBy(() -> second.append(path)).hasMessageContaining("exceed 2 GiB");
    jobs.newUpload(MEMBER.asOwner(), 0).append(path);
    jobs.cancel(running, 0);
    tiers.allowed.release(1000);
    end(jobs, running);
    second.append(path);
  }

  @Test
  void a_writer_with_unknown_groups_warms_the_files_that_it_can_reach() throws IOException {
    tree.chmod(tree.file(root, "of-group", 7), 1001, TEAM, 0640);
    JobCaller pod = new JobCaller(1004, 1004, null, 0, true);
    JobCaller known = new JobCaller(1004, 1004, Set.of(), 0, true);
    WarmupCaller writer = new WarmupCaller(1004, false, () -> false, () -> true, () -> pod);

    WarmupJobStatus job = runAs(writer, add(), "/of-group", "/private");

    assertThat(job.bytesTotal()).isEqualTo(7);
    assertThat(failed(job.id())).containsOnlyKeys("/private");
    for (WarmupCaller denied :
        List.of(
            new WarmupCaller(1004, false, () -> false, () -> false, () -> pod),
            new WarmupCaller(1004, false, () -> false, () -> true, () -> known))) {
      assertThat(runAs(denied, add(), "/of-group").bytesTotal()).isZero();
    }
  }

  @Test
  @Tag("extended")
  void one_user_takes_neither_all_slots_nor_the_history() throws IOException {
    tree.file(root, "empty", 0);
    int early = runAs(MEMBER, add(), "/empty").id();
    WarmupJobs jobs = opened.get(0);
    for (int i = 0; i < 70; i++) {
      runAs(
          OWNER, WarmupJobRequest.of(WarmupJobKind.CHECK, "", WarmupTierSelection.DISK), "/empty");
    }
    tiers.allowed.drainPermits();
    for (int i = 0; i < 64; i++) {
      begin(jobs, OWNER.asOwner(), add(), "/private");
    }

    assertThatThrownBy(() -> runAs(OWNER, add(), "/empty"))
        .hasMessageContaining("64 of them yours");
    assertThat(runAs(MEMBER, add(), "/empty").filesCached()).isOne();
    assertThat(jobs.find(early)).isPresent();
  }
}
