package io.curvefs.client.warmup;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.control.warmup.WarmupJobRequest;
import io.curvefs.client.control.warmup.WarmupSubtree;
import io.curvefs.id.InodeId;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

/** Links that leave the mount, which the submitter has at /pod/volume. */
class HostLookupsTest extends JobsInMemory {
  private static final WarmupJobRequest REQUEST = add().withMountPoint("/pod/volume");

  private static String awaitLookup(WarmupJobs jobs, int id) throws IOException {
    WarmupView submitter = new WarmupView(jobs, null, ADMIN);
    while (true) {
      ByteString path = submitter.answer(about(id).setLookup(true).build()).getLookup();
      if (!path.isEmpty()) {
        return path.toStringUtf8();
      }
      pause();
    }
  }

  private static void serve(WarmupJobs jobs, int id, String path, String kind, String target)
      throws IOException {
    assertThat(awaitLookup(jobs, id)).isEqualTo(path);
    for (String part : List.of(path, kind, target)) {
      new WarmupView(jobs, null, ADMIN)
          .answer(about(id).setHostEntry(ByteString.copyFromUtf8(part + "\0")).build());
    }
  }

  @Test
  void an_alias_is_looked_up_once_for_all_links_and_survives_a_remount() throws IOException {
    InodeId raw = tree.directory(root, "raw");
    InodeId set = tree.directory(root, "set");
    for (int i = 0; i < 20; i++) {
      tree.file(raw, "f" + i, 10);
      tree.link(set, "f" + i, "/data/raw/f" + i);
    }
    tree.link(set, "last", "/bound/../bound/f0");
    WarmupJobs first = open();
    int id = begin(first, REQUEST, "/set");
    serve(first, id, "/data", "LINK", "pod/volume");
    assertThat(awaitLookup(first, id)).isEqualTo("/bound");
    first.close();

    WarmupJobs second = open();
    serve(second, id, "/bound", "MOUNT", "/raw");

    assertThat(end(second, id).filesCached()).isEqualTo(21);
    assertThat(end(second, id).message()).isEmpty();
  }

  @Test
  void a_job_whose_command_is_gone_waits_once_and_warns_and_ignores_other_users()
      throws IOException {
    tree.link(root, "a", "/one");
    tree.link(root, "b", "/two");
    WarmupJobs jobs = open();
    int id = begin(jobs, REQUEST, "/");
    assertThat(awaitLookup(jobs, id)).isEqualTo("/one");
    WarmupView other =
        new WarmupView(
            jobs, null, new WarmupCaller(7, false, () -> true, () -> true, ADMIN.credentials()));
    assertThat(other.answer(about(id).setLookup(true).build()).getLookup().toStringUtf8())
        .isEmpty();
    other.answer(about(id).setHostEntry(ByteString.copyFromUtf8("/one\0MOUNT\0/\0")).build());
    passed.addAndGet(HostLookups.TIMEOUT.toNanos());

    assertThat(end(jobs, id).message()).contains("warning: 2 skipped paths");
    assertThat(skipped(id).values()).containsOnly(WarmupFailureReasons.NO_COMMAND);
  }

  @Test
  void no_entry_leads_out_of_a_subtree() throws IOException {
    InodeId project = tree.directory(root, "project");
    tree.file(root, "secret", 10);
    tree.link(project, "link", "/bound/secret");
    WarmupJobs jobs = open();
    int id =
        begin(jobs, REQUEST.withSubtree(new WarmupSubtree(project.value(), "/pod/volume")), "/");
    serve(jobs, id, "/bound", "MOUNT", "/..");

    assertThat(end(jobs, id).filesTotal()).isZero();
    assertThat(skipped(id)).isEqualTo(Map.of("/link", WarmupFailureReasons.OUTSIDE));
  }
}
