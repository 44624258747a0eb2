package io.curvefs.client.warmup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.control.TreeProtocol;
import io.curvefs.client.control.warmup.WarmupJobKind;
import io.curvefs.client.control.warmup.WarmupJobRequest;
import io.curvefs.client.control.warmup.WarmupJobStatus;
import io.curvefs.client.control.warmup.WarmupJson;
import io.curvefs.client.control.warmup.WarmupShare;
import io.curvefs.client.control.warmup.WarmupSubtree;
import io.curvefs.client.control.warmup.WarmupTierSelection;
import io.curvefs.client.job.JobReservation;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.error.ErrorCode;
import io.curvefs.id.InodeId;
import io.curvefs.proto.WarmupQuery;
import io.curvefs.proto.WarmupReply;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Jobs that are asked for through attributes. */
class WarmupRequestsTest extends JobsInMemory {
  private static final WarmupCaller USER =
      new WarmupCaller(0, false, () -> false, () -> false, () -> JobCaller.ROOT);

  @Test
  void curvefs_asks_through_the_inodes_attribute() throws IOException {
    InodeId d = tree.directory(root, "d");
    tree.file(d, "f", 10);
    InodeId list = tree.file(root, "list", 1);
    WarmupJobs jobs = open();
    WarmupXattrs attributes =
        new WarmupXattrs(
            jobs,
            "/mnt",
            (file, part) ->
                part.take(ByteString.copyFromUtf8("/mnt/d/f\n/elsewhere\n\n/mnt/none").newInput()));

    attributes.set(ADMIN, d, ByteString.copyFromUtf8("add\nsingle\n/d\ndisk\n/mnt\n/"));
    end(jobs, 1);
    assertThat(attributes.get(ADMIN, d).toStringUtf8()).isEqualTo("finished");

    attributes.set(ADMIN, list, ByteString.copyFromUtf8("add\nlist\n/list\ndisk\n/mnt\n/\n"));
    end(jobs, 2);
    assertThat(attributes.get(ADMIN, list).toStringUtf8()).isEqualTo("finished, 2 of 3 failed");
    assertThat(failed(2)).containsOnlyKeys("!/elsewhere", "/none");
    assertThat(attributes.list(ADMIN).toStringUtf8())
        .isEqualTo("1 /d finished\n2 /list finished, 2 of 3 failed\n");

    attributes.set(ADMIN, d, ByteString.copyFromUtf8("cancel\nsingle\n/d"));
    assertThatThrownBy(() -> attributes.get(ADMIN, root)).hasMessageContaining("no data");
    assertThatThrownBy(() -> attributes.set(ADMIN, d, ByteString.copyFromUtf8("destroy")))
        .hasMessageContaining("add or cancel");
  }

  @Test
  void a_request_comes_in_parts() throws IOException {
    tree.file(root, "new\nline", 10);
    WarmupView view = new WarmupView(open(), null, ADMIN);

    WarmupJobStatus job = end(view.jobs(), submit(view, add(), "/new\nline\0/none"));

    assertThat(job.filesCached()).isEqualTo(1);
    assertThat(statuses(view, about(job.id()).setStatus(true))).containsExactly(job);
    assertThat(listed(view)).containsExactly(job);
    assertThat(named(view.answer(about(job.id()).setFailed(0).build()))).containsOnlyKeys("/none");
  }

  @Test
  void a_cancelled_submission_leaves_neither_a_job_nor_its_list() throws IOException {
    WarmupJobs jobs = open();
    TreeJobContext job =
        new TreeJobContext(JobCaller.ROOT, root, 1, JobReservation.unlimited(), this::hasUpload);
    assertThat(job.offerInput(WarmupJson.encode(add()).concat(ByteString.copyFromUtf8("\0/f\0"))))
        .isTrue();

    assertThatThrownBy(() -> new WarmupSubmitJob(WarmupOwner.ROOT, null, 0).run(job, jobs))
        .hasMessage(ErrorCode.EINTR.text());

    assertThat(jobs.all()).isEmpty();
    assertThat(hasUpload()).isFalse();
  }

  private boolean hasUpload() {
    return Stream.of(directory.resolve("jobs").toFile().list())
        .anyMatch(name -> name.startsWith("upload-"));
  }

  private static List<WarmupJobStatus> statuses(WarmupView view, WarmupQuery.Builder query)
      throws IOException {
    WarmupReply reply = view.answer(query.build());
    assertThat(reply.getSerializedSize()).isLessThanOrEqualTo(64 << 10);
    List<WarmupJobStatus> statuses = new ArrayList<>();
    for (ByteString json : reply.getStatusesList()) {
      statuses.add(WarmupJson.parseStatus(json));
    }
    return statuses;
  }

  private static List<WarmupJobStatus> listed(WarmupView view) throws IOException {
    List<WarmupJobStatus> all = new ArrayList<>();
    List<WarmupJobStatus> page = statuses(view, about(0).setList(true));
    for (; !page.isEmpty(); page = statuses(view, about(page.get(0).id()).setList(true))) {
      all.addAll(0, page);
    }
    return all;
  }

  @Test
  @Tag("extended")
  void all_jobs_are_listed_however_much_there_is_to_say_of_them() throws IOException {
    tree.file(root, "f", 10);
    WarmupJobRequest wordy =
        WarmupJobRequest.of(WarmupJobKind.ADD, "\u6f22".repeat(200), WarmupTierSelection.DISK);
    List<Integer> ids = new ArrayList<>();
    tiers.defect = new StackOverflowError("x".repeat(100_000));
    ids.add(run(wordy, "/f").id());
    tiers.defect = null;
    for (int i = 1; i < 64; i++) {
      ids.add(run(wordy, "/f").id());
    }
    tiers.allowed.drainPermits();
    WarmupJobs jobs = opened.get(0);
    for (int i = 0; i < 64; i++) {
      ids.add(begin(jobs, wordy, "/f"));
    }

    assertThat(listed(new WarmupView(jobs, null, ADMIN)).stream().map(WarmupJobStatus::id))
        .containsExactlyElementsOf(ids);
    ByteString lines = new WarmupXattrs(jobs, "/mnt", (file, part) -> {}).list(ADMIN);
    assertThat(lines.size()).isLessThanOrEqualTo(64 << 10);
    List<String> text = lines.toStringUtf8().lines().toList();
    assertThat(text.get(0)).matches("\\.\\.\\. and [0-9]+ that have ended: .*");
    assertThat(text.stream().skip(1).map(line -> Integer.parseInt(line.split(" ")[0])))
        .containsAll(ids.subList(64, 128))
        .isSorted();
  }

  /**
   * Submits a job through a bind mount at /data. The request names the root's inode, which must be
   * ignored.
   */
  private int submit(WarmupView view, WarmupJobRequest request, String paths) throws IOException {
    ByteString input =
        WarmupJson.encode(request.withSubtree(new WarmupSubtree(root.value(), "/data")))
            .concat(ByteString.copyFromUtf8("\0" + paths + "\0"));
    TreeJobContext job = new TreeJobContext(JobCaller.ROOT, root, 1);
    for (int at = 0; at < input.size(); at += 7) {
      assertThat(job.offerInput(input.substring(at, Math.min(input.size(), at + 7)))).isTrue();
    }
    assertThat(job.offerInput(ByteString.EMPTY)).isTrue();
    new WarmupSubmitJob(view.caller().asOwner(), view.directory(), 0).run(job, view.jobs());
    return (int) job.status().getCountsOrThrow(TreeProtocol.WARMUP_NUMBER);
  }

  @Test
  void a_job_of_a_subdirectory_stays_within_it_and_is_saved_with_it() throws IOException {
    InodeId project = tree.directory(root, "project");
    tree.file(root, "outside", 10);
    tree.file(project, "file", 10);
    tree.link(project, "absolute", "/data/file");
    tree.link(project, "up", "../outside");
    tree.link(project, "host", "/mnt/outside");
    WarmupJobs first = open();
    int id = submit(new WarmupView(first, project, USER), add(), "/\0/../outside");
    end(first, id);
    first.close();

    WarmupJobs second = open();
    WarmupJobStatus job = end(second, id);

    assertThat(job.request().subtree()).isEqualTo(new WarmupSubtree(project.value(), "/data"));
    assertThat(job.filesCached()).isEqualTo(2);
    assertThat(named(second.skipped(id, 0))).containsOnlyKeys("/up", "/host", "/../outside");
  }

  @Test
  void a_subdirectory_exposes_only_its_own_jobs() throws IOException {
    WarmupJobs jobs = open();
    WarmupView project = new WarmupView(jobs, tree.directory(root, "project"), USER);
    WarmupView other = new WarmupView(jobs, tree.directory(root, "other"), USER);
    WarmupView whole = new WarmupView(jobs, null, ADMIN);
    int own = submit(project, add(), "/");

    for (WarmupView view : List.of(whole, other)) {
      int id = end(jobs, submit(view, add(), "/none")).id();
      for (WarmupQuery.Builder query :
          List.of(about(id).setStatus(true), about(id).setFailed(0), about(id).setCancel(true))) {
        assertThat(project.answer(query.build()).getSerializedSize()).isZero();
        assertThat(view.answer(query.build()).getSerializedSize()).isPositive();
      }
    }
    assertThat(listed(project)).extracting(WarmupJobStatus::id).containsExactly(own);
    assertThat(listed(whole)).hasSize(3);
  }

  @Test
  void pinning_and_evicting_through_a_subdirectory_need_permission_on_the_root()
      throws IOException {
    InodeId project = tree.directory(root, "project");
    WarmupJobs jobs = open();

    for (WarmupJobRequest request :
        List.of(
            with(true, false, WarmupShare.ALL, 0),
            WarmupJobRequest.of(WarmupJobKind.EVICT, "", WarmupTierSelection.DISK),
            WarmupJobRequest.of(WarmupJobKind.UNPIN, "", WarmupTierSelection.DISK))) {
      assertThatThrownBy(() -> submit(new WarmupView(jobs, project, USER), request, "/"))
          .hasMessageContaining("permission denied");
      assertThat(submit(new WarmupView(jobs, project, ADMIN), request, "/")).isPositive();
    }
  }
}
