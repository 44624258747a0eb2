package io.curvefs.client.warmup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.control.warmup.WarmupJobKind;
import io.curvefs.client.control.warmup.WarmupJobRequest;
import io.curvefs.client.control.warmup.WarmupJobStatus;
import io.curvefs.client.control.warmup.WarmupProtocol;
import io.curvefs.client.control.warmup.WarmupProtocol.AddResponse;
import io.curvefs.client.control.warmup.WarmupShare;
import io.curvefs.client.control.warmup.WarmupSubtree;
import io.curvefs.client.control.warmup.WarmupTierSelection;
import io.curvefs.client.warmup.WarmupControlHandler.Scope;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Jobs that are asked for through attributes. */
class WarmupControlHandlerTest extends JobsInMemory {
  private static final Scope WHOLE_MOUNT = new Scope(null, ADMIN);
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
            (file, part) -> {
              part.take(ByteString.copyFromUtf8("/mnt/d/f\n/els"));
              part.take(ByteString.copyFromUtf8("ewhere\n\n/mnt/none"));
            });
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
  void a_request_comes_in_parts_of_any_size_also_to_a_read_only_mount() throws IOException {
    tree.file(root, "new\nline", 10);
    WarmupJobs jobs = open();
    for (boolean readOnly : List.of(false, true)) {
      WarmupControlHandler attributes = new WarmupControlHandler(jobs);
      ByteString all =
          ByteString.copyFrom(WarmupProtocol.json(add()))
              .concat(ByteString.copyFromUtf8("\0/new\nline\0/none\0"));
      String token = "token" + readOnly;
      for (int at = 0; at < all.size(); at += 7) {
        byte[] bytes = all.substring(at, Math.min(all.size(), at + 7)).toByteArray();
        tell(attributes, readOnly, "part", WarmupProtocol.part(token, bytes, 0, bytes.length));
      }
      tell(attributes, readOnly, "add", token.getBytes(java.nio.charset.StandardCharsets.UTF_8));
      WarmupProtocol.AddResponse answer =
          WarmupProtocol.parse(
              attributes.get(WHOLE_MOUNT, "answer." + token).toByteArray(),
              WarmupProtocol.AddResponse.class);
      assertThat(answer.refusal()).isEmpty();
      WarmupJobStatus job = end(jobs, answer.job());

      assertThat(job.filesCached()).isEqualTo(1);
      assertThat(
              WarmupProtocol.parse(
                  attributes.get(WHOLE_MOUNT, "job." + job.id()).toByteArray(),
                  WarmupJobStatus.class))
          .isEqualTo(job);
      assertThat(listed(attributes)).contains(job);
      WarmupProtocol.ResultPage failed =
          WarmupProtocol.parseRecords(
              attributes.get(WHOLE_MOUNT, "failed." + job.id() + ".0").toByteArray());
      assertThat(named(failed)).containsOnlyKeys("/none");
    }
  }

  private static List<WarmupJobStatus> listed(WarmupControlHandler attributes) throws IOException {
    return WarmupProtocol.jobs(
        name -> {
          ByteString value = attributes.get(WHOLE_MOUNT, name);
          assertThat(value == null ? 0 : value.size()).isLessThanOrEqualTo(64 << 10);
          return value == null ? null : value.toByteArray();
        });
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

    assertThat(listed(new WarmupControlHandler(jobs)).stream().map(WarmupJobStatus::id))
        .containsExactlyElementsOf(ids);
    ByteString lines = new WarmupXattrs(jobs, "/mnt", (file, part) -> {}).list(ADMIN);
    assertThat(lines.size()).isLessThanOrEqualTo(64 << 10);
    List<String> text = lines.toStringUtf8().lines().toList();
    assertThat(text.get(0)).matches("\\.\\.\\. and [0-9]+ that have ended: .*");
    assertThat(text.stream().skip(1).map(line -> Integer.parseInt(line.split(" ")[0])))
        .containsAll(ids.subList(64, 128))
        .isSorted();
  }

  private static void tell(
      WarmupControlHandler attributes, boolean readOnly, String verb, byte[] value)
      throws IOException {
    if (readOnly) {
      String name = WarmupProtocol.readOnlyCommandName(verb, value);
      assertThat(WarmupProtocol.SYSTEM_PREFIX.length() + name.length()).isLessThanOrEqualTo(255);
      assertThat(attributes.get(WHOLE_MOUNT, name)).isNotNull();
    } else {
      assertThat(attributes.set(WHOLE_MOUNT, verb, ByteString.copyFrom(value))).isTrue();
    }
  }

  /**
   * Submits a job through a bind mount at /data. The request names the root's inode, which must be
   * ignored.
   */
  private AddResponse submit(
      WarmupControlHandler handler, Scope scope, WarmupJobRequest request, String paths)
      throws IOException {
    byte[] json =
        WarmupProtocol.json(request.withSubtree(new WarmupSubtree(root.value(), "/data")));
    ByteString head = ByteString.copyFrom(WarmupProtocol.part("token", json, 0, json.length));
    handler.set(scope, "part", head.concat(ByteString.copyFromUtf8("\0" + paths + "\0")));
    handler.set(scope, "add", ByteString.copyFromUtf8("token"));
    return WarmupProtocol.parse(
        handler.get(scope, "answer.token").toByteArray(), AddResponse.class);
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
    int id =
        submit(new WarmupControlHandler(first), new Scope(project, USER), add(), "/\0/../outside")
            .job();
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
    Scope project = new Scope(tree.directory(root, "project"), USER);
    Scope other = new Scope(tree.directory(root, "other"), USER);
    WarmupControlHandler handler = new WarmupControlHandler(open());
    int own = submit(handler, project, add(), "/").job();

    for (Scope scope : List.of(WHOLE_MOUNT, other)) {
      int id = submit(handler, scope, add(), "/").job();
      assertThat(handler.get(project, "job." + id)).isNull();
      assertThatThrownBy(() -> handler.get(project, "failed." + id + ".0"))
          .isInstanceOf(ErrorCodeException.class);
      assertThatThrownBy(() -> handler.set(project, "cancel", ByteString.copyFromUtf8("" + id)))
          .isInstanceOf(ErrorCodeException.class);
    }
    assertThat(WarmupProtocol.jobs(name -> handler.get(project, name).toByteArray()))
        .extracting(WarmupJobStatus::id)
        .containsExactly(own);
    assertThat(listed(handler)).hasSize(3);
  }

  @Test
  void pinning_and_evicting_through_a_subdirectory_need_permission_on_the_root()
      throws IOException {
    InodeId project = tree.directory(root, "project");
    WarmupControlHandler handler = new WarmupControlHandler(open());

    for (WarmupJobRequest request :
        List.of(
            with(true, false, WarmupShare.ALL, 0),
            WarmupJobRequest.of(WarmupJobKind.EVICT, "", WarmupTierSelection.DISK),
            WarmupJobRequest.of(WarmupJobKind.UNPIN, "", WarmupTierSelection.DISK))) {
      assertThat(submit(handler, new Scope(project, USER), request, "/").refusal())
          .contains("permission denied");
      assertThat(submit(handler, new Scope(project, ADMIN), request, "/").job()).isPositive();
    }
  }
}
