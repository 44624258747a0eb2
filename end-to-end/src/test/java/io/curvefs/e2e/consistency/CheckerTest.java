package io.curvefs.e2e.consistency;

import static io.curvefs.e2e.consistency.Violation.Kind.BROKEN_LOCK;
import static io.curvefs.e2e.consistency.Violation.Kind.CORRUPT_DATA;
import static io.curvefs.e2e.consistency.Violation.Kind.LOST_WRITE;
import static io.curvefs.e2e.consistency.Violation.Kind.NOT_EXACTLY_ONCE;
import static io.curvefs.e2e.consistency.Violation.Kind.STALE_NAME;
import static io.curvefs.e2e.consistency.Violation.Kind.STALE_OPEN_FILE;
import static io.curvefs.e2e.consistency.Violation.Kind.STALE_READ;
import static io.curvefs.e2e.consistency.Violation.Kind.UNEXPECTED_ERROR;
import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Small histories. A line is: start time, host, type, key, and further fields. */
class CheckerTest {
  private static final String LATE = "end=30000000000";

  private static History history(String... lines) {
    Stream<String> recorded =
        Stream.of(lines)
            .flatMap(String::lines)
            .map(line -> line.replaceFirst(" (\\S+) (\\S+) ", " host=$1 process=$1 type=$2 key="))
            .map(line -> line.replace(' ', '\t'));
    return new History(recorded);
  }

  private static List<Violation.Kind> check(String... lines) {
    return Checker.violations(history(lines), Set.of("impatient")).stream()
        .map(Violation::kind)
        .distinct()
        .toList();
  }

  /** Version 10 is acknowledged at 15, and version 20 at 30. */
  private static List<Violation.Kind> read(String style, int begin, String result) {
    return check(
        "10 a publish %s/a end=15".formatted(style),
        "20 a publish %s/a end=30".formatted(style),
        "%d b read %s/a end=%d %s".formatted(begin, style, begin + 1, result));
  }

  @Test
  void a_read_returns_the_last_acknowledged_version_or_one_in_flight() {
    assertThat(read("rename", 1, "saw=absent")).isEmpty();
    assertThat(read("rename", 25, "saw=whole version=10")).isEmpty();
    assertThat(read("rename", 25, "saw=whole version=20")).isEmpty();
    assertThat(read("rename", 31, "saw=whole version=20")).isEmpty();
    assertThat(read("rename", 31, "saw=whole version=10")).containsExactly(STALE_READ);
    assertThat(read("rename", 16, "saw=whole version=20")).containsExactly(CORRUPT_DATA);
  }

  /** Version 10 is acknowledged at 15, and version 20 at 30. */
  private static List<Violation.Kind> reread(int begin, String result) {
    return check(
        "10 a rewrite open/a@0 end=15",
        "20 a rewrite open/a@0 end=30",
        "%d b reread open/a@0 end=%d %s".formatted(begin, begin + 1, result));
  }

  @Test
  void an_open_reader_gets_the_last_acknowledged_record_or_one_in_flight() {
    assertThat(reread(12, "version=0")).isEmpty();
    assertThat(reread(25, "version=10")).isEmpty();
    assertThat(reread(25, "version=20")).isEmpty();
    assertThat(reread(16, "version=0")).containsExactly(STALE_OPEN_FILE);
    assertThat(reread(31, "version=10")).containsExactly(STALE_OPEN_FILE);
    assertThat(reread(16, "version=20")).containsExactly(CORRUPT_DATA);
    assertThat(reread(25, "saw=corrupt")).containsExactly(CORRUPT_DATA);
  }

  /** A stall begins at 0, and host b misses a write. The times are seconds. */
  private static List<Violation.Kind> missAfter(String stall, int end, int written, int read) {
    return check(
        "0 %s end=%d000000000".formatted(stall, end),
        "10 a rewrite open/a@0 end=%d000000000".formatted(written),
        "%1$d000000001 b reread open/a@0 end=%1$d000000002 file=a version=0".formatted(read));
  }

  @Test
  void only_a_long_stall_of_its_own_mount_excuses_an_open_reader_and_only_for_a_while() {
    assertThat(missAfter("b cut-off -", 12, 10, 11)).isEmpty();
    assertThat(missAfter("b cut-off -", 12, 10, 20)).isEmpty();
    assertThat(missAfter("b reread open/a@1 file=a version=0", 12, 10, 13)).isEmpty();
    assertThat(missAfter("b cut-off -", 12, 10, 30)).containsExactly(STALE_OPEN_FILE);
    assertThat(missAfter("b cut-off -", 12, 3, 11)).containsExactly(STALE_OPEN_FILE);
    assertThat(missAfter("b cut-off -", 4, 10, 11)).containsExactly(STALE_OPEN_FILE);
    assertThat(missAfter("a cut-off -", 12, 10, 11)).containsExactly(STALE_OPEN_FILE);
    assertThat(missAfter("b crash -", 12, 10, 13)).containsExactly(STALE_OPEN_FILE);
    assertThat(missAfter("b reread open/c@0 file=c version=0", 12, 10, 13))
        .containsExactly(STALE_OPEN_FILE);
  }

  @Test
  void an_atomic_replacement_never_shows_a_missing_or_incomplete_file() {
    assertThat(read("symlink", 25, "saw=absent")).containsExactly(STALE_READ);
    assertThat(read("rename", 25, "saw=empty")).containsExactly(CORRUPT_DATA);
    assertThat(read("rename", 25, "saw=prefix version=20")).containsExactly(CORRUPT_DATA);
    assertThat(read("exchange", 25, "saw=corrupt")).containsExactly(CORRUPT_DATA);
  }

  @Test
  void other_replacements_may_be_incomplete_only_while_in_flight() {
    assertThat(read("directory", 25, "saw=absent")).isEmpty();
    assertThat(read("directory", 25, "saw=empty")).containsExactly(CORRUPT_DATA);
    assertThat(read("directory", 31, "saw=absent")).containsExactly(STALE_READ);
    assertThat(read("recreate", 25, "saw=prefix version=20")).isEmpty();
    assertThat(read("recreate", 25, "saw=prefix version=10")).containsExactly(CORRUPT_DATA);
    assertThat(read("recreate", 25, "saw=corrupt")).containsExactly(CORRUPT_DATA);
    assertThat(read("recreate", 31, "saw=empty")).containsExactly(CORRUPT_DATA);
    assertThat(read("overwrite", 25, "saw=corrupt")).isEmpty();
    assertThat(read("overwrite", 31, "saw=corrupt")).containsExactly(CORRUPT_DATA);
  }

  /** The name is replaced between 20 and 30. */
  private static List<Violation.Kind> resolve(String style, String type, int begin, String saw) {
    return check(
        "10 a prepare quiet/1 end=15 style=" + style,
        "20 a replace quiet/1 end=30",
        "%d b %s quiet/1 end=%d saw=%s".formatted(begin, type, begin + 1, saw));
  }

  @Test
  void a_call_after_a_replacement_reaches_only_the_new_target() {
    for (String type : List.of("resolve", "use")) {
      assertThat(resolve("directory", type, 31, "new")).isEmpty();
      for (String saw : List.of("old", "old,new", "neither", "absent")) {
        assertThat(resolve("directory", type, 31, saw)).containsExactly(STALE_NAME);
      }
    }
  }

  @Test
  void a_replaced_name_is_absent_only_between_the_two_renames_of_a_directory() {
    assertThat(resolve("directory", "resolve", 16, "old")).isEmpty();
    assertThat(resolve("directory", "resolve", 16, "absent")).containsExactly(STALE_NAME);
    assertThat(resolve("directory", "resolve", 25, "absent")).isEmpty();
    assertThat(resolve("symlink", "resolve", 25, "old")).isEmpty();
    assertThat(resolve("symlink", "resolve", 25, "new")).isEmpty();
    assertThat(resolve("symlink", "resolve", 25, "absent")).containsExactly(STALE_NAME);
  }

  private static List<String> missingAfterReplacementAt(int seconds) {
    return ReplacedPathCheck.missingCases(
        history(
            "10 a prepare quiet/1 end=15 style=file",
            "%d000000020 a replace quiet/1 end=20000000000".formatted(seconds),
            "21000000000 b use quiet/1 using=chmod saw=new " + LATE));
  }

  @Test
  void a_directory_counts_as_quiet_or_active_by_its_recorded_age() {
    assertThat(missingAfterReplacementAt(1)).hasSize(33).doesNotContain("active file chmod");
    assertThat(missingAfterReplacementAt(11)).hasSize(34);
    assertThat(missingAfterReplacementAt(13)).hasSize(33).doesNotContain("quiet file chmod");
  }

  @Test
  void a_page_fault_may_fail_only_while_the_file_is_overwritten() {
    assertThat(read("overwrite", 25, "mapped=True error=EIO")).isEmpty();
    assertThat(read("overwrite", 31, "mapped=True error=EIO")).containsExactly(UNEXPECTED_ERROR);
    assertThat(read("overwrite", 25, "mapped=False error=EIO")).containsExactly(UNEXPECTED_ERROR);
    assertThat(read("rename", 25, "mapped=True error=EIO")).containsExactly(UNEXPECTED_ERROR);
  }

  @Test
  void a_failed_publish_may_or_may_not_take_effect() {
    String history =
        """
        10 impatient publish rename/a end=15
        20 impatient publish rename/a end=25 error=EIO
        """;
    assertThat(check(history, "30 b read rename/a end=31 saw=whole version=10")).isEmpty();
    assertThat(check(history, "30 b read rename/a end=31 saw=whole version=20")).isEmpty();
  }

  @Test
  void fsync_acknowledges_all_earlier_writes_even_after_an_error() {
    String history =
        """
        10 impatient append log end=11
        12 impatient sync log end=13 error=EIO
        14 impatient append log end=15
        20 impatient sync log end=21
        22 impatient append log end=23
        """;
    String read = "30 b read-log log end=31 saw=whole items=";
    assertThat(check(history, "16 b read-log log end=17 saw=whole items=")).isEmpty();
    assertThat(check(history, read + "10,14")).isEmpty();
    assertThat(check(history, read + "10,14,22")).isEmpty();
    assertThat(check(history, read + "14,22")).containsExactly(LOST_WRITE);
    assertThat(check(history, read + "14,10")).containsExactly(CORRUPT_DATA);
    assertThat(check(history, read + "10,14,16")).containsExactly(CORRUPT_DATA);
    assertThat(check(history, read + "10,14,14")).containsExactly(NOT_EXACTLY_ONCE);
    assertThat(check(history, "30 b read-log log end=31 saw=corrupt"))
        .containsExactly(CORRUPT_DATA);
  }

  @Test
  void updates_under_a_lock_exclude_and_see_each_other() {
    String first = "10 a update lock acquired=11 position=0 writing=20 end=25";
    String second = "12 b update lock acquired=%d position=%d writing=30 end=35";
    String read = "40 b read-log lock end=41 saw=whole items=10,12";
    assertThat(check(first, second.formatted(24, 1), read)).isEmpty();
    assertThat(check(first, second.formatted(15, 1), read)).containsExactly(BROKEN_LOCK);
    assertThat(check(first, second.formatted(24, 0), read)).containsExactly(BROKEN_LOCK);
  }

  @Test
  void a_holder_may_fail_only_if_it_was_cut_off_and_another_host_took_the_lock() {
    String holder = "10 a update lock acquired=11 position=0 writing=50 ";
    String successor = "12 b update lock acquired=30 position=0 writing=31 end=32";
    assertThat(check(holder + "error=EIO " + LATE, successor)).isEmpty();
    assertThat(check(holder + LATE, successor)).containsExactly(BROKEN_LOCK);
    assertThat(check(holder + "error=EIO " + LATE)).containsExactly(UNEXPECTED_ERROR);
    assertThat(check(holder + "error=EIO end=60", successor)).containsExactly(UNEXPECTED_ERROR);
    assertThat(check("10 a update lock error=EIO " + LATE, successor))
        .containsExactly(UNEXPECTED_ERROR);
  }

  @Test
  void an_exclusive_create_has_exactly_one_winner() {
    String winner = "10 a claim claims/1 end=15 won=True";
    String loser = "11 b claim claims/1 end=16 won=False";
    assertThat(check(winner, loser, "20 b list claims end=21 items=1")).isEmpty();
    assertThat(check("10 a claim claims/1", "12 a crash - end=13", loser)).isEmpty();
    assertThat(check(loser)).containsExactly(NOT_EXACTLY_ONCE);
    assertThat(check(winner, "11 b claim claims/1 end=16 won=True"))
        .containsExactly(NOT_EXACTLY_ONCE);
    assertThat(check(winner, "20 b list claims end=21 items=")).containsExactly(LOST_WRITE);
    assertThat(check(winner, "20 b list claims end=21 items=1,2"))
        .containsExactly(NOT_EXACTLY_ONCE);
  }

  @Test
  void a_directory_can_be_moved_from_where_the_last_move_put_it_and_from_nowhere_else() {
    String history =
        """
        10 a create a/job end=15
        20 a move a/job end=25 to=b/job
        """;
    assertThat(check(history, "30 b move b/job end=31 to=a/job", "40 a move a/job end=41 to=b/job"))
        .isEmpty();
    assertThat(check(history, "21 b move b/job end=22 to=a/job")).isEmpty();
    assertThat(check(history, "21 b move b/job end=22 to=a/job saw=absent")).isEmpty();
    assertThat(check(history, "30 b move b/job end=31 to=a/job saw=absent"))
        .containsExactly(STALE_NAME);
    assertThat(check(history, "30 a move a/job end=31 to=b/job")).containsExactly(NOT_EXACTLY_ONCE);
    assertThat(check(history, "30 b move b/job end=31 to=a/job error=ESTALE"))
        .containsExactly(UNEXPECTED_ERROR);
  }

  @Test
  void a_create_succeeds_during_removals_and_an_unlink_finds_the_name_if_it_exists() {
    String history =
        """
        10 a create name end=15
        20 b unlink name end=25
        """;
    assertThat(check(history, "21 a unlink name end=22 saw=absent")).isEmpty();
    assertThat(check(history, "21 a create name end=22", "30 a unlink name end=31")).isEmpty();
    assertThat(check(history, "21 a create name end=22", "30 a unlink name end=31 saw=absent"))
        .isEmpty();
    assertThat(check(history, "16 a unlink name end=17 saw=absent")).containsExactly(STALE_NAME);
    assertThat(check(history, "30 a unlink name end=31")).containsExactly(NOT_EXACTLY_ONCE);
    assertThat(check(history, "16 c create name", "17 c crash - end=18", "30 a unlink name end=31"))
        .isEmpty();
    for (String error : List.of("ESTALE", "ENOENT", "EEXIST")) {
      assertThat(check(history, "21 a create name end=22 error=" + error))
          .containsExactly(UNEXPECTED_ERROR);
    }
  }

  @Test
  void an_immutable_mount_reads_a_whole_old_or_new_version_or_fails_with_estale_once() {
    String written = "10 a revise file end=15";
    String changed = written + "\n20 a revise file end=25";
    String read = "30 i read-immutable file end=31 ";
    String again = "40 i read-immutable file end=41 ";
    assertThat(check(changed, read + "saw=whole version=10")).isEmpty();
    assertThat(check(changed, read + "error=ESTALE", again + "saw=whole version=20")).isEmpty();
    assertThat(check(changed, "21 i read-immutable file end=22 saw=corrupt")).isEmpty();
    for (String saw :
        List.of("corrupt", "empty", "absent", "prefix version=20", "whole version=5")) {
      assertThat(check(changed, read + "saw=" + saw)).containsExactly(CORRUPT_DATA);
    }
    assertThat(check(changed, read + "error=ESTALE", again + "error=ESTALE"))
        .containsExactly(UNEXPECTED_ERROR);
    assertThat(check(changed, read + "error=ENOENT")).containsExactly(UNEXPECTED_ERROR);
    assertThat(check(written, read + "error=ESTALE")).containsExactly(UNEXPECTED_ERROR);
    assertThat(check(changed, "30 b read file end=31 error=ESTALE"))
        .containsExactly(UNEXPECTED_ERROR);
  }

  @Test
  void a_completed_cycle_leaves_no_name() {
    String cycle = "10 a cycle scratch end=15";
    assertThat(check(cycle, "20 b list scratch end=21 items=")).isEmpty();
    assertThat(check(cycle, "20 b list scratch end=21 items=10.moved"))
        .containsExactly(NOT_EXACTLY_ONCE);
  }

  @Test
  void a_walk_sees_the_whole_result_of_a_tree_command_that_has_returned() {
    String history =
        """
        10 a copy tree end=15 version=1
        20 a remove tree end=25
        30 a clone tree end=35 version=2
        """;
    assertThat(check(history, "16 b walk tree end=17 saw=whole items=1")).isEmpty();
    assertThat(check(history, "26 b walk tree end=27 saw=absent")).isEmpty();
    assertThat(check(history, "21 b walk tree end=33 saw=partial items=1,2")).isEmpty();
    assertThat(check(history, "16 b walk tree end=17 saw=partial items=1"))
        .containsExactly(STALE_READ);
    assertThat(check(history, "26 b walk tree end=27 saw=partial")).containsExactly(STALE_READ);
    assertThat(check(history, "31 b walk tree end=33 saw=partial items=1"))
        .containsExactly(STALE_READ);
    assertThat(check(history, "36 b walk tree end=37 saw=absent")).containsExactly(STALE_READ);
    assertThat(check(history, "31 b walk tree end=33 saw=corrupt")).containsExactly(CORRUPT_DATA);
  }

  @Test
  void errors_need_a_crash_of_the_same_host_or_an_explicit_timeout() {
    String failed = "10 a cycle scratch end=15 error=ENOTCONN";
    assertThat(check(failed, "12 a crash - end=20")).isEmpty();
    assertThat(check(failed, "12 b crash - end=20")).containsExactly(UNEXPECTED_ERROR);
    assertThat(check(failed, "16 a crash - end=20")).containsExactly(UNEXPECTED_ERROR);
    assertThat(check("10 a cycle scratch")).containsExactly(UNEXPECTED_ERROR);
    assertThat(check("10 impatient cycle scratch end=15 error=EIO")).isEmpty();
    assertThat(check("10 impatient cycle scratch end=15 error=EEXIST"))
        .containsExactly(UNEXPECTED_ERROR);
  }

  @Test
  void a_restart_may_fail_only_the_writers_that_had_unflushed_data() {
    String restart = "20 a restart - end=21";
    String append = "10 a append log end=11 opened=1";
    String failed = "30 a sync log end=31 opened=1 error=EIO";
    assertThat(check(append, restart, failed)).isEmpty();
    assertThat(check(append, "20 b restart - end=21", failed)).containsExactly(UNEXPECTED_ERROR);
    assertThat(check(append, "12 a sync log end=13 opened=1", restart, failed))
        .containsExactly(UNEXPECTED_ERROR);
    assertThat(check(append, restart, failed.replace("opened=1", "opened=25")))
        .containsExactly(UNEXPECTED_ERROR);
    String read = "15 a read-log log end=25 acquired=16 error=EIO";
    assertThat(check(append, read, restart, failed)).isEmpty();
    assertThat(check(append, read, restart)).containsExactly(UNEXPECTED_ERROR);
    String publish = "15 a publish rename/a end=25 error=EIO call=";
    assertThat(check(restart, publish + "os.close(descriptor)")).isEmpty();
    assertThat(check(restart, publish + "os.rename(a,b)")).containsExactly(UNEXPECTED_ERROR);
    assertThat(check(restart, "15 a read rename/a end=25 error=EIO call=os.close(descriptor)"))
        .containsExactly(UNEXPECTED_ERROR);
    assertThat(check(restart, "15 a cycle scratch end=25 error=EEXIST"))
        .containsExactly(UNEXPECTED_ERROR);
  }

  @Test
  void after_a_loss_every_call_on_the_descriptor_fails() {
    String history =
        """
        10 a append log end=11 opened=1
        20 a restart - end=21
        30 a append log end=31 opened=1 error=EIO
        """;
    assertThat(check(history, "40 a close log end=41 opened=1 error=EIO")).isEmpty();
    assertThat(check(history, "40 a close log end=41 opened=1")).containsExactly(LOST_WRITE);
    assertThat(
            check(history, "40 a sync log end=41 opened=35", "50 b read-log log end=51 saw=whole"))
        .isEmpty();
  }

  @Test
  void a_reader_that_was_cut_off_may_lose_an_open_file_that_another_host_replaced() {
    String publish = "20 a publish rename/a end=25";
    String read = "10 b read rename/a error=ESTALE " + LATE;
    assertThat(check(publish, read + " acquired=11")).isEmpty();
    assertThat(check(publish, read)).containsExactly(UNEXPECTED_ERROR);
    assertThat(check(read + " acquired=11")).containsExactly(UNEXPECTED_ERROR);
  }

  @Test
  void a_walk_that_was_cut_off_may_lose_an_open_file_of_a_tree_that_another_host_removed() {
    String remove = "20 a remove tree end=25";
    String walk = "10 b walk tree error=ESTALE ";
    assertThat(check(remove, walk + LATE + " acquired=11")).isEmpty();
    assertThat(check(remove, walk + LATE)).containsExactly(UNEXPECTED_ERROR);
    assertThat(check(remove, walk + "end=30 acquired=11")).containsExactly(UNEXPECTED_ERROR);
    assertThat(check(walk + LATE + " acquired=11")).containsExactly(UNEXPECTED_ERROR);
  }
}
