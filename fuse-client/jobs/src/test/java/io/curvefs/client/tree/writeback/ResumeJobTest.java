package io.curvefs.client.tree.writeback;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.meta.trash.TrashClient;
import io.curvefs.client.meta.usage.OwnerUsage;
import io.curvefs.client.meta.usage.QuotaClient;
import io.curvefs.client.text.CheckpointNames;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.TreeJobException;
import io.curvefs.client.tree.clone.CloneJob;
import io.curvefs.client.tree.snapshot.SnapshotCreateJob;
import io.curvefs.client.vfs.CallerIdentity;
import io.curvefs.client.vfs.OpenMode;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.posix.Acl;
import io.curvefs.posix.QuotaOwners;
import io.curvefs.proto.CloneTree;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.KeptEntries;
import io.curvefs.proto.KeptEntry;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.PendingWrite;
import io.curvefs.proto.Quota;
import io.curvefs.proto.QuotaOwner;
import io.curvefs.proto.ResumeAfterLoss;
import io.curvefs.proto.ResumeEvent;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.SetSecurityAttributes;
import io.curvefs.proto.SnapshotTree;
import io.curvefs.proto.Timestamp;
import io.curvefs.proto.TreeProblem;
import io.curvefs.proto.WritebackResult;
import io.curvefs.runtime.time.WallClock;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** {@code curvefs writeback resume}, and the {@code discard} with which it ends. */
@Tag("extended")
@Timeout(120)
class ResumeJobTest extends LostFileFixture {
  private static final String ASIDE = CheckpointNames.LOST_DIRECTORY;
  private static final String KEPT = "uid-" + OWNER;
  private static final int LARGE = 70_000;

  private TreeJobContext context(int uid) {
    return new TreeJobContext(new JobCaller(uid, uid, Set.of(), 0, true), top, 1);
  }

  private static List<ResumeEvent> resume(TreeJobContext job, boolean allowsEmpty)
      throws IOException {
    ResumeAfterLoss request = ResumeAfterLoss.newBuilder().setAllowEmpty(allowsEmpty).build();
    job.run(each -> new ResumeJob(mount.vfs.trees(), each, request).run());
    return events(job);
  }

  private static List<ResumeEvent> events(TreeJobContext job) throws IOException {
    List<ResumeEvent> events = new ArrayList<>();
    for (TreeProblem piece : job.status().getSkippedList()) {
      WritebackResult result = WritebackResult.parseFrom(piece.getResult());
      assertThat(result.getFile().getErrno()).isZero();
      if (result.hasResume()) {
        events.add(result.getResume());
      }
    }
    return events;
  }

  private List<ResumeEvent> resume() throws IOException {
    return resume(context(OWNER), false);
  }

  /** Returns whether the job was cancelled. */
  private boolean resumeUntil(BooleanSupplier isCancelled) throws IOException {
    TreeJobContext plain = context(OWNER);
    TreeJobContext job =
        new TreeJobContext(plain.caller(), top, 1, plain.reservation(), isCancelled);
    try {
      resume(job, false);
      return false;
    } catch (TreeJobException e) {
      assertThat(e.problem().getErrno()).isEqualTo(ErrorCode.EINTR.code());
      return true;
    }
  }

  private boolean hasPlan() {
    try {
      return !mount.namespace.batches().xattrNames(top).isEmpty();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private static InodeId replace(InodeId parent, String name, long writer) throws IOException {
    InodeId file = file(parent, "tmp", writer);
    asOwner(() -> mount.vfs.entries().rename(parent, name("tmp"), parent, name(name)));
    return file;
  }

  private static void unlink(InodeId parent, String name) throws IOException {
    asOwner(() -> mount.vfs.entries().unlink(parent, name(name)));
  }

  /** Saves a step, keeps only that, and returns the file that names it. */
  private InodeId rotate(int step, long writer) throws IOException {
    saveDirectory("step-" + step, writer);
    InodeId latest = replace(top, "latest", 0);
    if (step > 1) {
      removeDirectory("step-" + (step - 1));
    }
    return latest;
  }

  private void assertIsAt(int step, InodeId latest) throws IOException {
    assertThat(names(top)).containsExactly(ASIDE, "latest", "step-" + step);
    assertThat(names(child("step-" + step))).containsExactly("shard-0", "shard-1");
    assertThat(child("latest")).isEqualTo(latest);
    assertThat(resume()).isEmpty();
  }

  private InodeId kept() throws IOException {
    return mount.namespace.fetchChild(child(ASIDE), name(KEPT));
  }

  private static void assertIsUnreadable(InodeId file) {
    assertThatThrownBy(() -> mount.vfs.handles().open(file, OpenMode.READ))
        .isInstanceOfSatisfying(
            ErrorCodeException.class,
            e -> assertThat(e.errorCode()).isEqualTo(ErrorCode.EHOSTDOWN));
  }

  /**
   * Runs steps such as "a/b" (saved), "!a/b" (saved and lost), "-a/b" (removed), "-a/" (removed
   * with its files), "a>b" (renamed) and "a+b" (linked).
   */
  private void play(String steps) throws IOException {
    for (String step : steps.split(" ", -1)) {
      String[] pair = step.split("[>+]", -1);
      if (step.contains(">")) {
        asOwner(() -> mount.vfs.entries().rename(top, name(pair[0]), top, name(pair[1])));
        continue;
      } else if (step.contains("+")) {
        mount.namespace.mutator().link(child(pair[0]), top, name(pair[1]));
        continue;
      } else if (step.endsWith("/")) {
        removeDirectory(step.substring(1, step.length() - 1));
        continue;
      }
      List<String> path = List.of(step.replaceFirst("^[-!]", "").split("/", -1));
      InodeId parent = top;
      for (String each : path.subList(0, path.size() - 1)) {
        InodeId existing = mount.namespace.fetchChildOrNull(parent, name(each));
        parent = existing != null ? existing : directory(parent, each);
      }
      String last = path.get(path.size() - 1);
      long writer = step.startsWith("!") ? LOST_WRITER : 0;
      if (step.startsWith("-")) {
        unlink(parent, last);
      } else if (names(parent).contains(last)) {
        replace(parent, last, writer);
      } else {
        file(parent, last, writer, last.matches(".*(index|done|latest)") ? 9 : LARGE);
      }
    }
  }

  private static List<String> files(InodeId directory) throws IOException {
    List<String> paths = new ArrayList<>();
    for (String each : names(directory)) {
      InodeId entry = mount.namespace.fetchChild(directory, name(each));
      if (!mount.namespace.freshAttributes(entry).isDirectory()) {
        paths.add(each);
      } else if (!each.equals(ASIDE)) {
        files(entry).forEach(below -> paths.add(each + "/" + below));
      }
    }
    return paths;
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          c_100_0.pt c_100_1.pt c_200_0.pt !c_200_1.pt -c_100_0.pt -c_100_1.pt | c_100_0.pt c_100_1.pt
          0_1.pt 1_1.pt 0_2.pt !1_2.pt 0_3.pt -0_1.pt -1_1.pt | 0_1.pt 1_1.pt
          s1-rank0.pt s1-rank1.pt !s2-rank0.pt s2-rank1.pt | s1-rank0.pt s1-rank1.pt
          seed1-s1.pt seed2-s1.pt !seed1-s2.pt -seed1-s1.pt seed2-s2.pt | seed1-s1.pt seed2-s1.pt seed2-s2.pt
          m1-s1.pt m2-s1.pt !m1-s2.pt -m1-s1.pt m2-s2.pt | m1-s1.pt m2-s1.pt m2-s2.pt
          a-step1.pt b-step1.pt !a-step2.pt -a-step1.pt b-step2.pt | a-step1.pt b-step1.pt b-step2.pt
          alpha.pt !beta.pt -alpha.pt | alpha.pt
          c-1.data c-1.index !c-2.data c-2.index -c-1.data -c-1.index | c-1.data c-1.index
          step1/m step2/m !step2/export step3/m | step1/m step2/m step3/m
          step2.pt latest !eval-step2.npy step3.pt latest | latest step2.pt step3.pt
          a1/m_1.pt a2/m_1.pt !a1/m_2.pt a2/m_2.pt | a1/m_1.pt a2/m_1.pt a2/m_2.pt
          v1/m_0.pt v1/m_1.pt v2/m_0.pt !v2/m_1.pt | v1/m_0.pt v1/m_1.pt
          c_1_0.pt c_1_1.pt c_1_2.pt c_2_0.pt c_2_1.pt !c_2_2.pt | c_1_0.pt c_1_1.pt c_1_2.pt
          c_0_0.pt c_0_1.pt c_9_0.pt !c_9_1.pt | c_0_0.pt c_0_1.pt
          c_1_50.pt !c_2_99.pt -c_1_50.pt | c_1_50.pt
          e1-step1/a e1-step1/b e2-step1/a !e1-step2/a !e1-step2/b | e1-step1/a e1-step1/b e2-step1/a
          m/step1.pt o/step1.pt !m/step2.pt o/step2.pt -m/step1.pt -o/step1.pt | m/step1.pt o/step1.pt o/step2.pt
          """)
  void each_layout_is_left_with_its_complete_saves(String steps, String left) throws IOException {
    play(steps);

    assertThat(resume())
        .noneMatch(ResumeEvent::getIrreplaceable)
        .noneMatch(event -> event.getPath().equals(name("latest")) && !event.getRemoved());
    assertThat(String.join(" ", files(top))).isEqualTo(left);
  }

  /** Resumes, which must give up and change nothing, and returns what it reports as kept. */
  private KeptEntries resumeAndGiveUp() throws IOException {
    List<String> before = files(top);
    List<ResumeEvent> events = resume();
    assertThat(events).isNotEmpty().allMatch(ResumeEvent::getIrreplaceable);
    assertThat(events.get(0).hasKept()).isTrue();
    assertThat(files(top)).isEqualTo(before);
    return events.get(0).getKept();
  }

  /** Returns "a" for a kept entry, "-a" for a removed one, and "a>b" if it is suggested for b. */
  private static String describe(KeptEntry entry) {
    return (entry.getRemoved() ? "-" : "")
        + entry.getPath().toStringUtf8()
        + (entry.getReplaces().isEmpty() ? "" : ">" + entry.getReplaces().toStringUtf8());
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          last.pth last.pth+checkpoint-1.pth !tmp.pth -last.pth tmp.pth>last.pth last.pth+checkpoint-2.pth | checkpoint-1.pth>last.pth
          model.pt model.pt>model.pt.bak !model.pt | model.pt.bak>model.pt
          last.ckpt last.ckpt>prev.ckpt !last.ckpt | prev.ckpt>last.ckpt
          state.cpt state.cpt>state_prev.cpt traj.xtc !state.cpt | state_prev.cpt>state.cpt traj.xtc
          ckpt/a ckpt/b ckpt>ckpt.old ckpt/a !ckpt/b | ckpt.old>ckpt ckpt/a
          ckpt/m ckpt>ckpt.old !ckpt/m -ckpt.old/ | -ckpt.old>ckpt
          fa3c/m !b7e9d/m | fa3c
          fa3c/m !b7e9d/m -fa3c/ | -fa3c>b7e9d
          m.pt o.pt m.pt>m.pt.bak o.pt>o.pt.bak !m.pt !o.pt | o.pt.bak>o.pt m.pt.bak>m.pt
          m.pt m.pt>m.pt.bak !m.pt !o.pt | m.pt.bak
          model_ema.pt !model.pt | model_ema.pt
          """)
  void a_resume_that_gives_up_reports_what_was_kept(String steps, String expected)
      throws IOException {
    play(steps);

    List<KeptEntry> kept = resumeAndGiveUp().getEntriesList();
    assertThat(kept).map(ResumeJobTest::describe).containsExactly(expected.split(" ", -1));
    assertThat(kept).allMatch(entry -> entry.getRemoved() == entry.getRestoredByResume());

    resume(context(OWNER), true);
    for (KeptEntry entry : kept) {
      assertThat(files(top)).anyMatch(path -> path.startsWith(entry.getPath().toStringUtf8()));
    }
  }

  @ParameterizedTest
  @CsvSource({
    "!model.pt",
    "train.log train.py logs/train.log !step1/a step1/b latest",
    "!model.pt model.pt>model.pt.bak !model.pt",
    "step1-rank0.pt !step1-rank1.pt"
  })
  void logs_and_the_parts_of_lost_saves_are_not_reported_as_kept(String steps) throws IOException {
    play(steps);

    assertThat(resumeAndGiveUp()).isEqualTo(KeptEntries.getDefaultInstance());
  }

  @Test
  void a_removed_directory_is_reported_although_an_empty_one_has_its_name() throws IOException {
    play("saved/m !model.pt -saved/");
    directory(top, "saved");

    assertThat(resumeAndGiveUp().getEntriesList())
        .map(ResumeJobTest::describe)
        .containsExactly("-saved");
  }

  @Test
  void the_list_of_kept_entries_is_limited_and_skips_private_directories() throws IOException {
    for (char letter = 'a'; letter <= 'l'; letter++) {
      file(top, letter + ".bin", 0);
    }
    CallerIdentity other = new CallerIdentity(OWNER + 1, OWNER + 1);
    file(
        mount.vfs.entries().make(other, top, name("private"), FileType.DIRECTORY, 0700, 0).id(),
        "secret",
        0);
    play("!model.pt");

    KeptEntries kept = resumeAndGiveUp();
    assertThat(kept.getCount()).isEqualTo(12);
    assertThat(kept.getEntriesList()).hasSize(KeptEntrySearch.LISTED_MAX);
  }

  private static void changeAfterLoss(InodeId entry) throws IOException {
    Timestamp.Builder later =
        Timestamp.newBuilder().setSeconds(WallClock.SYSTEM.millis() / 1000 + 60);
    SetAttributes.Builder change =
        SetAttributes.newBuilder().setInode(entry.value()).setMtime(later);
    mount
        .meta
        .mutations()
        .change(entry, MutateRequest.newBuilder().setTime(later).setSetAttributes(change));
  }

  private InodeId lostAppend(String name) throws IOException {
    InodeId file = file(top, name, 0);
    mark(file, PendingWrite.newBuilder().setWriter(LOST_WRITER).setLength(20).setAppended(true));
    return file;
  }

  private List<ResumeEvent> preview() throws IOException {
    TreeJobContext dry = context(OWNER);
    dry.run(
        job ->
            new ResumeJob(mount.vfs.trees(), job, ResumeAfterLoss.getDefaultInstance()).preview());
    return events(dry);
  }

  @Test
  void a_save_that_was_interrupted_long_after_the_lost_one_is_moved() throws IOException {
    play("step1/a step1/b step1.pt !step2/a !step2/b !step2.pt step3/a");
    changeAfterLoss(child("step3"));
    changeAfterLoss(make(top, "step3.pt", FileType.REGULAR));

    assertThat(resume(context(OWNER), true))
        .singleElement()
        .matches(event -> event.getReason().contains("fewer files"));
    make(child("step3"), "b", FileType.REGULAR);
    resume();
    assertThat(names(top)).containsExactly(ASIDE, "step1", "step1.pt");
  }

  @ParameterizedTest
  @CsvSource({"c_0_0.pt c_0_1.pt c_1_0.pt !c_1_1.pt", "c_10_1.pt c_10_2.pt c_20_1.pt !c_20_2.pt"})
  void nothing_changes_if_either_number_may_be_the_rank(String steps) throws IOException {
    play(steps);

    assertThat(resume())
        .singleElement()
        .matches(event -> event.getIrreplaceable() && event.getReason().contains("rank"));
    assertThat(String.join(" ", names(top))).isEqualTo(steps.replace("!", ""));
  }

  @Test
  void a_step_is_complete_without_a_discarded_export_but_not_without_a_shard() throws IOException {
    play("step1/a step1/b !step1/export step2/a !step2/b");
    context(OWNER).run(job -> new UploadsJob(mount.vfs.trees(), job).discard(false));
    play("!step3/a step3/b");

    assertThat(resume()).noneMatch(ResumeEvent::getIrreplaceable);
    assertThat(names(top)).containsExactly(ASIDE, "step1");
  }

  @Test
  void a_step_whose_export_a_resume_has_moved_is_complete_at_the_next_loss() throws IOException {
    play("step1/m step2/m !step2/export step3/m");
    resume();
    removeDirectory("step3");
    play("!step4/m");

    resume();
    assertThat(files(top)).containsExactly("step1/m", "step2/m");
  }

  @Test
  void an_entry_that_cannot_be_kept_stays_held_and_the_job_starts() throws IOException {
    play("step1.pt eval/tmp1 !step2.pt -eval/tmp1");
    InodeId log = lostAppend("train.log");
    SetAttributes.Builder mode = SetAttributes.newBuilder().setInode(child("eval").value());
    mount.vfs.attributes().set(mode.setMode(0555));

    assertThat(resume())
        .filteredOn(ResumeEvent::hasStillHeld)
        .map(ResumeEvent::getPath)
        .containsExactly(name("eval/tmp1"));
    assertThat(files(top)).containsExactly("step1.pt", "train.log");
    assertThat(mount.namespace.freshAttributes(log).pending()).isEmpty();

    mount.vfs.attributes().set(mode.setMode(0755));
    resume();
    assertThat(names(kept())).containsExactly("eval_tmp1.removed");
  }

  @Test
  void held_entries_do_not_fill_the_quota() throws IOException {
    new QuotaClient(mount.meta).set(top, Quota.newBuilder().setBytesMax(5 * LARGE).build());
    mount.namespace.freshAttributes(top);
    play("step1.pt !step2.pt step3.pt step4.pt -step3.pt -step4.pt step5.pt");

    assertThat(resume()).filteredOn(ResumeEvent::hasStillHeld).hasSize(2);
    assertThat(names(child(ASIDE))).containsExactly("step2.pt.lost");
  }

  @Test
  void held_entries_do_not_fill_the_quota_of_their_owner() throws IOException {
    QuotaClient quotas = new QuotaClient(mount.meta);
    QuotaOwner owner = QuotaOwners.user(OWNER);
    quotas.setForOwner(owner, null);
    OwnerUsage usage;
    do {
      mount.meta.scheduler().pause(Duration.ofMillis(20));
      usage = quotas.countOwners(List.of(owner), Duration.ofSeconds(30));
    } while (usage.isCounting());
    long max = usage.of(owner).getBytes() + 5 * LARGE;
    play("step1.pt !step2.pt step3.pt step4.pt -step3.pt -step4.pt step5.pt");
    quotas.setForOwner(owner, Quota.newBuilder().setBytesMax(max).build());
    try {
      assertThat(resume()).filteredOn(ResumeEvent::hasStillHeld).hasSize(2);
    } finally {
      quotas.setForOwner(owner, null);
    }
  }

  @Test
  void the_lost_directory_admits_the_users_of_an_acl() throws IOException {
    ByteString team = Acl.withFullAccess(ByteString.EMPTY, 0770, OWNER + 1).bytes();
    team = Acl.withFullAccess(team, 0770, OWNER + 2).bytes();
    mount.namespace.setAcl(SetSecurityAttributes.newBuilder().setInode(top.value()).setAcl(team));

    CallerTree tree = new CallerTree(mount.vfs.trees(), context(OWNER + 1));
    Inode aside = tree.lostDirectory(tree.top()).inode();
    assertThat(List.of(OWNER, OWNER + 1, OWNER + 2))
        .allMatch(uid -> context(uid).caller().may(aside, JobCaller.WRITE));
    assertThat(new JobCaller(7, OWNER + 1, Set.of(), 0, true).may(aside, JobCaller.WRITE))
        .isFalse();
  }

  @Test
  void a_checkpoint_that_was_appended_to_is_no_log() throws IOException {
    play("checkpoint-1.tar");
    InodeId lost = lostAppend("checkpoint-2.tar");
    play("-checkpoint-1.tar");

    resume();
    assertThat(files(top)).containsExactly("checkpoint-1.tar");
    assertIsUnreadable(lost);
  }

  @Test
  void an_empty_marker_does_not_make_a_step_from_after_the_loss_interrupted() throws IOException {
    play("step1/a step1/b !step2/a !step2/b step3/a");
    make(child("step1"), "_SUCCESS", FileType.REGULAR);
    make(child("step3"), "_SUCCESS", FileType.REGULAR);
    changeAfterLoss(child("step3"));

    assertThat(resume()).singleElement().matches(event -> event.getReason().contains("fewer"));
    assertThat(names(top)).containsExactly("step1", "step2", "step3");
  }

  @ParameterizedTest
  @CsvSource({"best.pt", "optimizer-step2.pt"})
  void latest_is_rewound_if_a_slow_rank_has_written_it_for_the_lost_step(String other)
      throws IOException {
    play("step1.pt latest");
    InodeId latest = child("latest");
    play("!step2.pt " + other + " latest");
    changeAfterLoss(child(other));
    changeAfterLoss(child("latest"));

    resume();
    assertThat(child("latest")).isEqualTo(latest);
  }

  @Test
  void a_lost_step_that_was_removed_gets_its_predecessor_back() throws IOException {
    play("step1.pt");
    lostAppend("train.log");
    play("!step2.pt -step1.pt -step2.pt");

    assertThat(preview()).isEqualTo(resume());
    assertThat(files(top)).containsExactly("step1.pt", "train.log");
  }

  @Test
  void latest_stays_if_it_was_written_for_a_step_after_the_loss() throws IOException {
    play("step10.pt latest !step20.pt latest step15.pt latest");
    InodeId latest = child("latest");
    changeAfterLoss(child("step15.pt"));
    changeAfterLoss(latest);

    resume();
    assertThat(files(top)).containsExactly("latest", "step10.pt", "step15.pt");
    assertThat(child("latest")).isEqualTo(latest);
  }

  @ParameterizedTest
  @CsvSource({"step0.pt, step0.pt", "step2.pt, step1.pt"})
  void a_link_from_after_the_loss_stays_unless_it_names_the_lost_step(String target, String left)
      throws IOException {
    CallerIdentity owner = new CallerIdentity(OWNER, OWNER);
    play("step0.pt step1.pt");
    mount.vfs.entries().symlink(owner, top, name("current"), name("step1.pt"));
    play("!step2.pt -current best.pt");
    changeAfterLoss(child("best.pt"));
    changeAfterLoss(mount.vfs.entries().symlink(owner, top, name("current"), name(target)).id());

    resume();
    Inode link = new CallerTree(mount.vfs.trees(), context(OWNER)).inode(child("current"));
    assertThat(link.getSymlinkTarget()).isEqualTo(name(left));
  }

  @Test
  void root_keeps_an_entry_for_the_user_who_removed_it() throws IOException {
    mount
        .vfs
        .entries()
        .make(new CallerIdentity(7, 7), top, name("theirs"), FileType.REGULAR, 0644, 0);
    play("step1.pt !step2.pt -theirs");

    resume(new TreeJobContext(JobCaller.ROOT, top, 1), false);
    assertThat(names(kept())).containsExactly("theirs.removed");
  }

  @Test
  void what_is_not_restored_is_kept_in_the_lost_directory() throws IOException {
    play("step1.pt other/model.pt save.lock !step2.pt");
    InodeId model = mount.namespace.fetchChild(child("other"), name("model.pt"));
    play("other/model.pt -save.lock");

    resume();
    assertThat(names(kept())).containsExactly("other_model.pt.removed", "save.lock.removed");
    assertThat(mount.namespace.fetchChild(kept(), name("other_model.pt.removed"))).isEqualTo(model);
  }

  @Test
  void nothing_changes_if_a_slow_rank_s_file_would_stay_as_half_a_step() throws IOException {
    play("step1-rank0.pt step1-rank1.pt !step2-rank0.pt step2-rank1.pt");
    changeAfterLoss(child("step2-rank1.pt"));

    assertThat(resume()).singleElement().matches(event -> event.getReason().contains("rank"));
    assertThat(names(top))
        .containsExactly("step1-rank0.pt", "step1-rank1.pt", "step2-rank0.pt", "step2-rank1.pt");
  }

  @Test
  void a_teammate_does_not_give_up_a_checkpoint_that_only_its_owner_can_see() throws IOException {
    play("step0.pt step1.pt !step2.pt -step1.pt");
    for (InodeId each : List.of(top, child("step2.pt"))) {
      mount.vfs.attributes().set(SetAttributes.newBuilder().setInode(each.value()).setMode(0777));
    }

    assertThat(resume(context(OWNER + 1), true))
        .singleElement()
        .matches(event -> event.getReason().contains("user 1000"));
    resume();
    assertThat(files(top)).containsExactly("step0.pt", "step1.pt");
  }

  @Test
  void times_that_a_user_has_set_do_not_reorder_the_steps() throws IOException {
    play("step1/m latest !step2/m");
    for (InodeId each :
        List.of(
            child("step1"),
            child("latest"),
            mount.namespace.fetchChild(child("step1"), name("m")))) {
      mount
          .vfs
          .attributes()
          .set(SetAttributes.newBuilder().setInode(each.value()).setAtime(WallClock.SYSTEM.now()));
    }

    resume();
    assertThat(names(top)).containsExactly(ASIDE, "latest", "step1");
  }

  @Test
  void a_log_keeps_its_name_and_its_committed_lines() throws IOException {
    play("step1.pt");
    InodeId log = lostAppend("history");

    resume();
    assertThat(names(top)).containsExactly("history", "step1.pt");
    assertThat(mount.namespace.freshAttributes(log).pending()).isEmpty();
    assertThat(mount.namespace.freshAttributes(log).length()).isEqualTo(9);
  }

  @Test
  void a_dry_run_names_the_same_entries_and_changes_nothing() throws IOException {
    rotate(1, 0);
    rotate(2, LOST_WRITER);
    rotate(3, LOST_WRITER);

    List<ResumeEvent> dry = preview();
    assertThat(names(top)).containsExactly("latest", "step-3");
    assertThat(hasPlan()).isFalse();
    assertThat(dry.stream().map(ResumeEvent::getPath))
        .containsExactlyInAnyOrderElementsOf(resume().stream().map(ResumeEvent::getPath).toList());
  }

  @Test
  void a_snapshot_and_a_clone_leave_out_the_files_that_were_given_up() throws IOException {
    play("run/step1.pt !run/step2.pt");
    resume();

    SnapshotTree request =
        SnapshotTree.newBuilder().setSource(name("run")).setName(name("s")).build();
    new TreeJobContext(JobCaller.ROOT, top, 1)
        .run(new SnapshotCreateJob(mount.vfs.trees(), request));
    assertThat(files(mount.namespace.fetchChild(child("run.snapshots"), name("s"))))
        .containsExactly("step1.pt");

    TreeJobContext clone = context(OWNER);
    clone.run(
        new CloneJob(
            mount.vfs.trees(), child("run"), CloneTree.newBuilder().setName(name("c")).build()));
    assertThat(clone.status().getSkippedList()).isEmpty();
  }

  @Test
  void several_lost_saves_and_an_interrupted_one_are_undone_after_each_loss() throws IOException {
    rotate(1, 0);
    for (int step = 2; step <= 3; step++) {
      InodeId latest = rotate(step, 0);
      assertThat(resume()).isEmpty();
      rotate(step + 1, LOST_WRITER);
      rotate(step + 2, LOST_WRITER);
      file(directory(top, "step-" + (step + 3)), "shard-0", 0);

      resume();
      assertIsAt(step, latest);
    }
    InodeId aside = mount.namespace.fetchChild(child(ASIDE), name("step-4.lost"));
    assertThat(names(aside)).containsExactly("shard-0", "shard-1.lost");
    assertIsUnreadable(mount.namespace.fetchChild(aside, name("shard-1.lost")));
  }

  @Test
  void a_half_removed_step_is_completed_and_no_marker_remains() throws IOException {
    InodeId previous = saveDirectory("gpt--step=1", 0);
    make(top, "gpt--step=2-unfinished", FileType.REGULAR);
    saveDirectory("gpt--step=2", LOST_WRITER);
    unlink(top, "gpt--step=2-unfinished");
    make(top, "gpt--step=1-unfinished", FileType.REGULAR);
    unlink(previous, "shard-0");

    resume();
    assertThat(names(top)).containsExactly(ASIDE, "gpt--step=1");
    assertThat(names(previous)).containsExactly("shard-0", "shard-1");
  }

  @Test
  void an_old_loss_does_not_undo_the_complete_saves_after_it() throws IOException {
    saveDirectory("step-0", LOST_WRITER);
    file(top, "samples.bin", LOST_WRITER);
    rotate(1, LOST_WRITER);
    rotate(2, 0);
    InodeId latest = rotate(3, 0);

    resume();
    assertThat(names(top)).containsExactly(ASIDE, "latest", "step-0", "step-3");
    assertThat(child("latest")).isEqualTo(latest);
    assertThat(names(child("step-0"))).containsExactly(ASIDE, "shard-0");
    assertThat(names(kept())).contains("step-2.removed");
  }

  @Test
  void another_run_below_the_directory_is_not_rewound() throws IOException {
    InodeId lost = directory(top, "run1");
    InodeId healthy = directory(top, "run2");
    InodeId previous = replace(lost, "model.pt", 0);
    replace(healthy, "model.pt", 0);
    replace(lost, "model.pt", LOST_WRITER);
    replace(lost, "model.pt", LOST_WRITER);
    InodeId newest = replace(healthy, "model.pt", 0);

    resume();
    assertThat(names(top)).containsExactly(ASIDE, "run1", "run2");
    assertThat(mount.namespace.fetchChild(lost, name("model.pt"))).isEqualTo(previous);
    assertThat(mount.namespace.fetchChild(healthy, name("model.pt"))).isEqualTo(newest);
  }

  @Test
  void a_step_is_not_taken_for_a_run_because_its_predecessor_would_be_purged() throws IOException {
    InodeId previous = directory(top, "100");
    file(previous, "0.pt", 0);
    file(previous, "1.pt", 0);
    InodeId step = directory(top, "200");
    file(step, "0.pt", 0);
    file(step, "1.pt", LOST_WRITER);
    unlink(previous, "0.pt");
    unlink(previous, "1.pt");
    asOwner(() -> mount.vfs.entries().removeDirectory(top, name("100")));

    for (boolean allowsEmpty : List.of(false, true)) {
      TreeJobContext job = new TreeJobContext(context(OWNER).caller(), step, 1);
      assertThatThrownBy(() -> resume(job, allowsEmpty)).hasMessageContaining("its parent");
    }
    resume();

    assertThat(names(top)).containsExactly(ASIDE, "100");
    assertThat(names(child("100"))).containsExactly("0.pt", "1.pt");
  }

  @Test
  void a_lost_first_save_moves_only_at_the_request_of_a_user_who_may_move_it() throws IOException {
    rotate(1, LOST_WRITER);

    assertThat(resume()).isNotEmpty().allMatch(ResumeEvent::getIrreplaceable);
    assertThatThrownBy(() -> resume(context(OWNER + 1), true)).isInstanceOf(TreeJobException.class);
    assertThat(names(top)).containsExactly("latest", "step-1");
    resume(context(OWNER), true);
    assertThat(names(top)).containsExactly(ASIDE);
  }

  @Test
  void a_lost_script_or_log_gets_its_predecessor_back() throws IOException {
    rotate(1, 0);
    InodeId previous = replace(top, "train.py", 0);
    replace(top, "train.py", LOST_WRITER);

    resume();
    assertThat(child("train.py")).isEqualTo(previous);
  }

  @Test
  void a_lost_by_product_does_not_prevent_the_return_of_the_only_step() throws IOException {
    rotate(1, 0);
    rotate(2, LOST_WRITER);
    file(directory(top, "samples"), "grid.png", LOST_WRITER);

    resume();
    assertThat(names(top)).containsExactly(ASIDE, "latest", "samples", "step-1");
  }

  @Test
  void the_steps_of_another_user_and_the_logs_of_the_restarted_job_stay() throws IOException {
    List<String> logs = List.of("log_rank0.txt", "stdout", "train.log.1");
    rotate(1, 0);
    for (String log : logs) {
      file(top, log, 0);
    }
    rotate(2, LOST_WRITER);
    for (String log : logs) {
      replace(top, log, 0);
    }
    CallerIdentity other = new CallerIdentity(OWNER + 1, OWNER);
    mount.vfs.entries().make(other, top, name("bert-step9"), FileType.DIRECTORY, 0777, 0);

    resume();
    assertThat(names(child(ASIDE))).containsExactly("latest.lost", "step-2.lost", KEPT);
  }

  @Test
  void a_user_who_cannot_see_the_predecessors_leaves_a_plan_to_its_author() throws IOException {
    CallerIdentity owner = new CallerIdentity(OWNER, OWNER);
    top = mount.vfs.entries().make(owner, top, name("shared"), FileType.DIRECTORY, 0777, 0).id();
    InodeId previous = replace(top, "last.ckpt", 0);
    replace(top, "last.ckpt", LOST_WRITER);
    assertThat(resumeUntil(this::hasPlan)).isTrue();

    assertThatThrownBy(() -> resume(context(OWNER + 1), false))
        .isInstanceOf(TreeJobException.class);
    assertThat(hasPlan()).isTrue();
    resume();
    assertThat(child("last.ckpt")).isEqualTo(previous);
  }

  @Test
  void a_resume_continues_after_any_interruption() throws IOException {
    InodeId latest = rotate(1, 0);
    rotate(2, LOST_WRITER);
    rotate(3, LOST_WRITER);

    assertThat(resumeUntil(this::hasPlan)).isTrue();
    for (int checks = 1; hasPlan(); checks++) {
      AtomicInteger left = new AtomicInteger(checks);
      resumeUntil(() -> left.decrementAndGet() < 0);
    }
    resume();
    assertIsAt(1, latest);
  }

  @Test
  void a_step_that_heals_during_a_resume_stays_if_its_predecessor_is_purged() throws IOException {
    rotate(1, 0);
    InodeId old = child("step-1");
    InodeId latest = rotate(2, LOST_WRITER);
    assertThat(resumeUntil(this::hasPlan)).isTrue();
    InodeId shard = mount.namespace.fetchChild(child("step-2"), name("shard-1"));
    mount
        .namespace
        .content()
        .discardPending(shard, List.of(LOST_WRITER)); // ends the mark, as a commit does
    TrashClient trash = new TrashClient(mount.meta);
    for (Inode file : trash.named(old, name("shard-0"))) {
      trash.empty(List.of(file));
    }

    resume();
    assertIsAt(2, latest);
  }

  @Test
  void discard_renames_every_link_or_leaves_the_file_unreadable() throws IOException {
    InodeId inside = file(top, "a", LOST_WRITER);
    mount.namespace.mutator().link(inside, top, name("b"));
    InodeId shared = file(top, "c", LOST_WRITER);
    mount.namespace.mutator().link(shared, InodeId.ROOT, name("outside"));
    file(top, "removed", LOST_WRITER);
    unlink(top, "removed");

    context(OWNER).run(job -> new UploadsJob(mount.vfs.trees(), job).discard(false));
    assertThat(names(top)).containsExactly("a.lost", "b.lost", "c");
    assertIsUnreadable(inside);
    assertThat(mount.namespace.freshAttributes(shared).pending()).hasSize(1);
    assertThat(new TrashClient(mount.meta).named(top, name("removed"))).isEmpty();

    context(OWNER).run(job -> new UploadsJob(mount.vfs.trees(), job).discard(true));
    assertThat(mount.namespace.freshAttributes(inside).pending()).isEmpty();
  }
}
