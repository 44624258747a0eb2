package io.curvefs.e2e.posix;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Python;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.Timeout;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Locks of flock(2) and fcntl(2) between the mounts of several hosts. */
@Timeout(300)
@Tag("volumes")
@Tag("extended")
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
class LockTest {
  private static final int THREADS = 4;
  private static final Duration SOON = Duration.ofSeconds(60);

  private static final String LOCKED = "OperationalError('database is locked')";

  private static final String DEFINITIONS =
      """
      import os, signal, struct, threading
      from fcntl import *
      from os import close, fsync, pread
      R, W, U = F_RDLCK, F_WRLCK, F_UNLCK
      def opened(name, flags=os.O_RDWR | os.O_CREAT): return os.open(name, flags)
      def write(fd, data, at=0): os.pwrite(fd, data, at)
      def lock(fd, kind, start=0, length=0, how=F_SETLK):
          fcntl(fd, how, struct.pack('hhqqi4x', kind, 0, start, length, 0))
      def holder(fd, kind, start=0, length=0):
          asked = struct.pack('hhqqi4x', kind, 0, start, length, 0)
          kind, _, start, length, pid = struct.unpack('hhqqi4x', fcntl(fd, F_GETLK, asked))
          return 'nobody' if kind == U else f"{'RW'[kind]} {start}+{length} pid {pid}"
      def interrupt(*_): raise OSError(errno.EINTR, 'a signal')
      signal.signal(signal.SIGUSR1, interrupt)
      def together(count, work):
          from concurrent.futures import ThreadPoolExecutor
          with ThreadPoolExecutor(count) as pool: list(pool.map(lambda _: work(), range(count)))
      def count(name, times, take):
          fd = opened(name)
          for _ in range(times):
              take(fd, LOCK_EX)
              write(fd, b'%d' % (int(pread(fd, 20, 0) or 0) + 1))
              take(fd, LOCK_UN)
          close(fd)
      def database(name):
          import sqlite3
          return sqlite3.connect(name, timeout=100, isolation_level=None)
      def transact(name, times):
          db = database(name)
          for _ in range(times):
              db.execute('begin immediate')
              db.execute('create table if not exists t (n primary key, filling)')
              db.execute('insert into t select count(*), zeroblob(1500) from t')
              db.execute('commit')
          db.close()
      def connect(name, mode='rwc'):
          import sqlite3
          global db
          db = sqlite3.connect(f'file:{name}?mode={mode}', uri=True, timeout=0, isolation_level=None)
      def sql(statement): return db.execute(statement).fetchone()
      def add_rows(count):
          sql('pragma synchronous=off')
          for _ in range(count): sql('insert into t values (zeroblob(1500))')
      def create_wal(name):
          connect(name); sql('pragma journal_mode=wal'); sql('create table t (filling)')
      def rows(): return sql('select count(*), (select * from pragma_integrity_check) from t')
      def meta_page(transaction):
          return struct.pack('16xI20xI100xQ', 0xBEEFC0DE, 4096, transaction).ljust(4096, b'\\0')
      def open_lmdb(): # the system calls of mdb_env_open
          global users, data
          users = opened(name + '-lock')
          try: lock(users, W, 0, 1)
          except BlockingIOError: lock(users, R, 0, 1, F_SETLKW)
          data = opened(name + '.mdb')
          if not pread(data, 152, 0): write(data, meta_page(0) * 2); fsync(data)
          lock(users, R, 0, 1)
      def last_commit(): return max(struct.unpack('Q', pread(data, 8, at))[0] for at in (144, 4240))
      def commit():
          number = last_commit() + 1
          write(data, b'x' * 4096, 4096 * (number + 1))
          write(data, struct.pack('Q', number), 4096 * (number % 2) + 144); fsync(data)
          return number
      def close_lmdb(): close(data); close(users)
      def lock_directory(how=LOCK_EX):
          global directory
          os.makedirs(name + '.d', exist_ok=True)
          directory = opened(name + '.d', os.O_RDONLY); flock(directory, how | LOCK_NB)
      def save(file): close(opened(name + '.d/' + file, os.O_WRONLY | os.O_CREAT | os.O_TRUNC))
      def reopen(name, elsewhere, times):
          other = opened(elsewhere)
          for _ in range(times):
              before = opened(name)
              flock(before, LOCK_EX)
              close(before)
              fd = opened(name)
              flock(fd, LOCK_EX)
              try: flock(other, LOCK_EX | LOCK_NB); return 'both have it'
              except BlockingIOError: close(fd)
      """;

  private static Mount here;
  private static Mount there;

  /** With write-back, where there is that. */
  private static Mount journaled;

  private final List<Python> programs = new ArrayList<>();

  @BeforeAll
  static void mount() {
    here = SharedCluster.get().mount(SharedCluster.newFileSystem(), "threads=" + THREADS);
    there = SharedCluster.get().mount(here.fileSystem());
    journaled = mountWithJournal();
  }

  private static Mount mountWithJournal() {
    return switch (Storage.CHOSEN) {
      case BUCKET -> SharedCluster.get().mount(here.fileSystem(), "writeback");
      case VOLUME -> SharedCluster.get().mount(here.fileSystem());
    };
  }

  @AfterEach
  void endPrograms() {
    programs.forEach(Python::close);
    programs.clear();
  }

  @AfterAll
  static void unmount() {
    List.of(here, there, journaled).forEach(Mount::unmount);
  }

  /** A process that has the file open as {@code f}, and its path as {@code name}. */
  private Python program(Mount mount, String file) {
    Python program = new Python(DEFINITIONS);
    programs.add(program);
    program.run("name = '%s'; f = opened(name)".formatted(mount.path(file)));
    return program;
  }

  /** Begins a line, and returns when the mount has heard of so many requests for locks. */
  private static void beginToWait(Mount mount, Python program, String line, int requests) {
    Predicate<String> asked =
        name -> name.matches("(?i)curvefs\\.fuse\\.[a-z.]*(?<!seconds)\\{.*=(setlk|flock)}");
    double before = mount.counted(asked);
    program.begin(line);
    Await.until("the wait", SOON, () -> mount.counted(asked) >= before + requests);
    assertThat(program.hasAnswered()).as("%s has ended", line).isFalse();
  }

  @Test
  void flock_is_shared_by_readers_and_excludes_a_writer() {
    Python ours = program(here, "flock");
    Python theirs = program(there, "flock");

    ours.run("flock(f, LOCK_EX)");
    assertThat(theirs.ask("flock(f, LOCK_SH | LOCK_NB)")).isEqualTo("EAGAIN");
    theirs.run("lock(f, W)"); // the two kinds do not see each other
    ours.run("flock(f, LOCK_SH)");
    assertThat(theirs.ask("flock(f, LOCK_EX | LOCK_NB)")).isEqualTo("EAGAIN");
    theirs.run("flock(f, LOCK_SH | LOCK_NB)");
    ours.run("flock(f, LOCK_UN)");
    theirs.run("flock(f, LOCK_EX | LOCK_NB)");
  }

  @Test
  void ranges_exclude_where_they_overlap_and_tell_who_has_them() {
    Python ours = program(here, "ranges");
    Python neighbour = program(here, "ranges");
    Python theirs = program(there, "ranges");

    ours.run("lock(f, W, 10, 20); lock(f, R, 100)");
    theirs.run("lock(f, W, 0, 10); lock(f, W, 30, 70); lock(f, R, 200, 1)");
    assertThat(theirs.ask("lock(f, R, 29, 1)")).isEqualTo("EAGAIN");
    assertThat(theirs.ask("lock(f, W, 1 << 62, 1)")).isEqualTo("EAGAIN");
    assertThat(theirs.ask("holder(f, R)")).isEqualTo("W 10+20 pid 0");
    assertThat(theirs.ask("holder(f, W, 150, 1)")).isEqualTo("R 100+0 pid 0");
    assertThat(neighbour.ask("holder(f, R, 15, 1)")).isEqualTo("W 10+20 pid " + ours.pid());
    assertThat(ours.ask("holder(f, W, 10, 20)")).isEqualTo("nobody");

    ours.run("lock(f, U, 15, 5)");
    theirs.run("lock(f, W, 15, 5)");
    assertThat(theirs.ask("holder(f, W, 15, 10)")).isEqualTo("W 20+10 pid 0");
  }

  @Test
  void a_lock_of_a_process_goes_with_any_close_and_one_of_an_open_file_with_the_last() {
    Python ours = program(here, "closes");
    Python theirs = program(there, "closes");

    ours.run("lock(f, W, 0, 1); lock(f, W, 1, 1, F_OFD_SETLK); flock(f, LOCK_EX)");
    assertThat(ours.ask("lock(opened(name), W, 1, 1, F_OFD_SETLK)")).isEqualTo("EAGAIN");
    ours.run("close(opened(name, os.O_RDONLY))");
    theirs.run("lock(f, W, 0, 1)");

    ours.run("copy = os.dup(f); close(f)");
    assertThat(theirs.ask("lock(f, W, 1, 1, F_OFD_SETLK)")).isEqualTo("EAGAIN");
    assertThat(theirs.ask("flock(f, LOCK_EX | LOCK_NB)")).isEqualTo("EAGAIN");
    ours.run("close(copy)");
    theirs.run("lock(f, W, 1, 1, F_OFD_SETLKW); flock(f, LOCK_EX)");
  }

  @Test
  void with_strict_locks_a_descriptor_opened_before_the_first_lock_releases_it() {
    Mount strict = SharedCluster.get().mount(here.fileSystem(), "strict_locks");
    Python ours = program(strict, "strict");
    Python theirs = program(there, "strict");
    ours.run("first, second = opened(name, os.O_RDONLY), opened(name, os.O_RDONLY)");

    ours.run("lock(first, R)");
    assertThat(theirs.ask("holder(f, W)")).isEqualTo("R 0+0 pid 0");
    ours.run("close(os.dup(first))");
    assertThat(theirs.ask("holder(f, W)")).isEqualTo("nobody");

    ours.run("lock(f, W); close(second)");
    assertThat(theirs.ask("holder(f, W)")).isEqualTo("nobody");
    endPrograms();
    strict.unmount();
  }

  @Test
  void a_close_that_is_told_late_does_not_end_the_lock_of_the_next_open() {
    program(here, "again").run("reopen(name, '%s', 30)".formatted(there.path("again")));
  }

  @Test
  @Tag("long")
  void getlk_does_not_report_the_lock_of_a_file_whose_last_close_has_returned() {
    Python ours = program(here, "getlk");
    ours.run(
        "def after_close(): g = opened(name); lock(g, W, 0, 1, F_OFD_SETLK); close(g);"
            + " return holder(f, W)");

    assertThat(ours.ask("sum(after_close() != 'nobody' for _ in range(300))")).isEqualTo("0");
  }

  @Test
  void the_locks_of_a_killed_process_go_to_those_that_wait_with_what_it_wrote() {
    Python ours = program(here, "killed");
    Python theirs = program(there, "killed");
    ours.run("lock(f, W, 0, 1); lock(opened(name, os.O_RDONLY), R, 1, 1); flock(f, LOCK_EX)");
    ours.run("write(f, b'last words')");
    beginToWait(there, theirs, "lock(f, W, how=F_SETLKW); flock(f, LOCK_EX)", 1);

    ours.close();

    assertThat(theirs.answer()).isEqualTo("ok");
    assertThat(theirs.ask("pread(f, 99, 0)")).isEqualTo("b'last words'");
  }

  @Test
  void a_signal_ends_a_wait_and_leaves_no_lock() {
    Python theirs = program(there, "signal");
    Python ours = program(here, "signal");
    theirs.run("flock(f, LOCK_EX); lock(f, W)");

    for (String wait : List.of("flock(f, LOCK_EX)", "lock(f, W, how=F_SETLKW)")) {
      beginToWait(here, ours, wait, 1);
      Shell.run("kill", "-USR1", ours.pid()).ok();
      assertThat(ours.answer()).isEqualTo("EINTR");
    }
    Python killed = program(here, "signal");
    beginToWait(here, killed, "flock(f, LOCK_EX)", 1);
    killed.close();

    theirs.run("flock(f, LOCK_UN); lock(f, U); flock(f, LOCK_EX | LOCK_NB); lock(f, W)");
  }

  @Test
  void more_programs_may_wait_than_the_mount_has_threads() {
    Python theirs = program(there, "crowd");
    Python crowd = program(here, "crowd");
    int waiters = 3 * THREADS;
    theirs.run("flock(f, LOCK_EX); write(f, b'100')");
    beginToWait(
        here, crowd, "together(%d, lambda: count(name, 1, flock))".formatted(waiters), waiters);

    assertThat(Shell.bash(here.root(), "echo served > beside; cat beside")).isEqualTo("served\n");
    theirs.run("flock(f, LOCK_UN)");

    assertThat(crowd.answer()).isEqualTo("ok");
    assertThat(there.path("crowd")).hasContent(String.valueOf(100 + waiters));
  }

  @Test
  void an_upgrade_waits_for_other_readers_and_two_by_flock_both_get_their_turn() {
    Python ours = program(here, "upgrade");
    Python theirs = program(there, "upgrade");
    ours.run("lock(f, R); flock(f, LOCK_SH)");
    theirs.run("lock(f, R); flock(f, LOCK_SH)");

    assertThat(ours.ask("lock(f, W)")).isEqualTo("EAGAIN");
    beginToWait(here, ours, "lock(f, W, how=F_SETLKW)", 1);
    assertThat(theirs.ask("holder(f, W)")).as("kept meanwhile").isEqualTo("R 0+0 pid 0");
    theirs.run("lock(f, U)");
    assertThat(ours.answer()).isEqualTo("ok");

    beginToWait(here, ours, "flock(f, LOCK_EX)", 1);
    theirs.run("flock(f, LOCK_EX); flock(f, LOCK_UN)");
    assertThat(ours.answer()).isEqualTo("ok");
  }

  @Test
  void processes_of_one_host_that_would_wait_for_each_other_are_told() {
    Python one = program(here, "deadlock");
    Python other = program(here, "deadlock");
    one.run("lock(f, W, 0, 1)");
    other.run("lock(f, W, 1, 1)");
    beginToWait(here, one, "lock(f, W, 1, 1, F_SETLKW)", 1);

    assertThat(other.ask("lock(f, W, 0, 1, F_SETLKW)")).startsWith("EDEADL");
    other.run("lock(f, U)");
    assertThat(one.answer()).isEqualTo("ok");
  }

  @Test
  void a_counter_and_a_database_that_two_hosts_change_lose_no_update() {
    changeTogether(here, there, "through");
  }

  private void changeTogether(Mount one, Mount other, String name) {
    List<Python> both = List.of(program(one, name), program(other, name));
    for (String work :
        List.of(
            "count(name + '.flock', 15, flock)",
            "count(name + '.fcntl', 15, lockf)",
            "transact(name, 10)")) {
      both.forEach(program -> program.begin(work));
      both.forEach(program -> assertThat(program.answer()).as(work).isEqualTo("ok"));
    }
    assertThat(one.path(name + ".flock")).hasContent("30");
    assertThat(other.path(name + ".fcntl")).hasContent("30");
    String check = "select count(*), (select * from pragma_integrity_check) from t";
    assertThat(both.get(0).ask("database(name).execute('%s').fetchone()".formatted(check)))
        .isEqualTo("(20, 'ok')");
  }

  @Test
  void a_wal_database_is_locked_for_other_hosts_until_its_last_connection_has_closed() {
    Python first = program(here, "wal");
    Python second = program(here, "wal");
    Python theirs = program(there, "wal");
    first.run("create_wal(name); add_rows(3)");
    second.run("connect(name); add_rows(3)");

    assertThat(theirs.ask("connect(name); add_rows(3)")).isEqualTo(LOCKED);
    first.run("add_rows(3); db.close()");
    assertThat(theirs.ask("rows()")).isEqualTo(LOCKED);
    assertThat(there.log()).containsOnlyOnce("process " + theirs.pid() + " gets \"database is");
    second.run("add_rows(3); db.close()");

    theirs.run("add_rows(3)");
    assertThat(first.ask("connect(name); rows()")).isEqualTo(LOCKED);
    theirs.run("sql('pragma journal_mode=delete'); add_rows(3)");
    assertThat(first.ask("rows()")).isEqualTo("(18, 'ok')");
  }

  @Test
  void the_next_host_finds_all_rows_of_a_wal_connection_that_ended_without_a_close() {
    Python ours = program(journaled, "wal-killed");
    Python theirs = program(there, "wal-killed");
    ours.run("create_wal(name); add_rows(5)");
    assertThat(theirs.ask("connect(name); rows()")).isEqualTo(LOCKED);

    ours.run("close(f)"); // the first step of an exit: the WAL is still open and dirty
    assertThat(theirs.ask("os.path.getsize(name + '-wal')"))
        .isEqualTo(ours.ask("os.path.getsize(name + '-wal')"));
    ours.close();

    assertThat(theirs.ask("rows()")).isEqualTo("(5, 'ok')");
  }

  @Test
  void hosts_share_a_wal_database_while_all_of_them_have_it_open_read_only() {
    Python writer = program(here, "wal-read");
    List<Python> readers = List.of(program(here, "wal-read"), program(there, "wal-read"));
    writer.run("create_wal(name); add_rows(2)");
    readers.forEach(reader -> reader.run("connect(name, 'ro')"));
    assertThat(readers.get(0).ask("rows()")).isEqualTo("(2, 'ok')");
    assertThat(readers.get(1).ask("rows()")).isEqualTo(LOCKED);
    readers.get(0).run("db.close(); connect(name, 'ro')");
    writer.run("db.close()");

    readers.forEach(reader -> assertThat(reader.ask("rows()")).isEqualTo("(2, 'ok')"));
    assertThat(writer.ask("connect(name); add_rows(1)")).isEqualTo(LOCKED);
    readers.get(1).run("db.close()");
    writer.run("add_rows(1)");
    assertThat(readers.get(0).ask("rows()")).isEqualTo("(3, 'ok')");
  }

  @Test
  void a_process_whose_first_wal_connection_is_read_only_writes_only_while_its_host_is_alone() {
    Python ours = program(here, "wal-pool");
    Python theirs = program(there, "wal-pool");
    ours.run("create_wal(name); add_rows(2); db.close()");
    for (Python program : List.of(ours, theirs)) {
      program.run("connect(name, 'ro'); rows(); reader = db; connect(name); rows()");
    }
    assertThat(ours.ask("add_rows(1)")).isEqualTo(LOCKED);
    assertThat(theirs.ask("add_rows(1)")).isEqualTo(LOCKED);
    assertThat(ours.ask("sql('pragma wal_checkpoint(truncate)')[0]")).as("busy").isEqualTo("1");

    theirs.run("db.close(); reader.close()");
    ours.run("add_rows(1)");
    assertThat(theirs.ask("connect(name, 'ro'); rows()")).isEqualTo(LOCKED);
    ours.run("reader.close(); db.close()");
    assertThat(theirs.ask("rows()")).isEqualTo("(3, 'ok')");
  }

  @Test
  void wal_commits_after_a_crash_of_the_worker_survive_although_another_process_stays_connected() {
    Mount mount = SharedCluster.get().mount(here.fileSystem());
    Python writer = program(mount, "wal-lost");
    Python idle = program(mount, "wal-lost");
    writer.run("create_wal(name); sql('create table later (n)'); db.close(); connect(name)");
    idle.run("connect(name); rows()");
    writer.run("add_rows(20); sql('pragma synchronous=full'); sql('pragma wal_checkpoint')");
    writer.run("wal = opened(name + '-wal')"); // the next frames overwrite its start
    do { // on a slow host, the background flush may save the rows
      writer.run("add_rows(5)");
      mount.killWorker();
      mount.awaitServing();
    } while (!writer.ask("fsync(wal)").equals("EIO"));

    assertThat(idle.ask("rows()")).endsWith(", 'ok')");
    writer.run("db.close(); connect(name)");
    writer.run("for n in range(3): sql('insert into later values (1)')");
    String counts = "sql('select count(*) from later')[0], rows()[1]";
    assertThat(idle.ask(counts)).isEqualTo("(3, 'ok')");
    endPrograms();
    mount.unmount();

    Python theirs = program(there, "wal-lost");
    theirs.run("connect(name)");
    assertThat(theirs.ask(counts)).isEqualTo("(3, 'ok')");
  }

  @Test
  @Tag("long")
  void a_wal_database_stays_locked_for_other_hosts_through_a_crash_of_the_worker() {
    Python ours = program(journaled, "wal-restart");
    Python theirs = program(there, "wal-restart");
    ours.run("create_wal(name); add_rows(2); db.close(); connect(name); rows()");

    journaled.killWorker();
    journaled.awaitServing();
    ours.run("holder(f, R) and None"); // releases the locks of departed owners

    assertThat(theirs.ask("connect(name); rows()")).isEqualTo(LOCKED);
    ours.run("add_rows(2); db.close()");
    assertThat(theirs.ask("rows()")).isEqualTo("(4, 'ok')");
  }

  /** Waits for the release of the last handle, which the kernel sends after the close. */
  private static void awaitUnguarded(Python observer) {
    Await.until(
        "the end of the guard lock",
        SOON,
        () -> observer.ask("holder(opened(name + '.mdb', os.O_RDONLY), W)").equals("nobody"));
  }

  @Test
  void of_the_hosts_that_have_an_lmdb_open_all_read_and_only_the_first_to_write_writes() {
    Python ours = program(here, "lmdb");
    Python neighbour = program(here, "lmdb");
    Python early = program(there, "lmdb");
    Python late = program(journaled, "lmdb");
    ours.run("open_lmdb(); close_lmdb()");
    awaitUnguarded(early);
    List.of(early, ours, neighbour).forEach(each -> each.run("open_lmdb()"));

    assertThat(ours.ask("commit()")).isEqualTo("1");
    ours.run("close_lmdb()");
    assertThat(neighbour.ask("commit()")).isEqualTo("2");
    late.run("open_lmdb()");
    assertThat(late.ask("last_commit()")).isEqualTo("2");
    neighbour.run("close_lmdb()");
    awaitUnguarded(ours);

    assertThat(early.ask("commit()")).as("it has missed commits").isEqualTo("EBUSY");
    assertThat(late.ask("commit()")).as("it has opened beside a writer").isEqualTo("EBUSY");
    assertThat(there.log()).contains("another mount has written this LMDB database");
    List.of(early, late).forEach(each -> each.run("close_lmdb()"));
    ours.run("open_lmdb()");
    assertThat(ours.ask("commit()")).isEqualTo("3");
  }

  @Test
  void an_lmdb_passes_from_a_host_that_has_closed_it_to_the_next() {
    List<Python> hosts = List.of(program(journaled, "lmdb-turns"), program(there, "lmdb-turns"));
    for (int turn = 1; turn <= 4; turn++) {
      Python host = hosts.get(turn % 2);
      host.run("open_lmdb()");
      assertThat(host.ask("commit()")).isEqualTo("" + turn);
      host.run("close_lmdb()");
      awaitUnguarded(hosts.get(1 - turn % 2));
    }
  }

  @Test
  void a_host_does_not_initialize_an_lmdb_that_another_has_filled_since_it_was_empty() {
    Python slow = program(there, "lmdb-race");
    Python fast = program(here, "lmdb-race");
    slow.run("users = opened(name + '-lock'); lock(users, R, 0, 1); data = opened(name + '.mdb')");
    fast.run("open_lmdb(); commit(); close_lmdb()");
    awaitUnguarded(fast);

    assertThat(slow.ask("write(data, meta_page(0) * 2)")).isEqualTo("EBUSY");

    slow.run("close_lmdb()");
    fast.run("open_lmdb()");
    assertThat(fast.ask("commit()")).isEqualTo("2");
  }

  @Test
  void a_host_that_has_opened_an_empty_lmdb_is_guarded_although_another_has_written_its_header() {
    Python slow = program(there, "lmdb-header");
    Python fast = program(here, "lmdb-header");
    slow.run("users = opened(name + '-lock'); lock(users, R, 0, 1); data = opened(name + '.mdb')");
    fast.run("open_lmdb(); commit()");

    assertThat(slow.ask("commit()")).isEqualTo("EBUSY");
    assertThat(fast.ask("commit()")).isEqualTo("2");
  }

  @Test
  void a_host_replaces_its_lmdb_with_an_empty_one() {
    Python ours = program(journaled, "lmdb-replaced");
    ours.run("open_lmdb(); commit(); close_lmdb()");
    awaitUnguarded(ours);

    ours.run("open_lmdb(); os.ftruncate(data, 0); write(data, meta_page(0) * 2)");

    assertThat(ours.ask("commit()")).isEqualTo("1");
  }

  @Test
  void hosts_that_use_an_lmdb_still_write_other_files_together() {
    for (Mount mount : List.of(here, there)) {
      program(mount, "beside-lmdb")
          .run("write(f, b'x' * 8192); fsync(f); open_lmdb(); write(opened(name), b'y' * 8192)");
    }
  }

  @Test
  void of_two_hosts_with_a_flock_on_a_directory_only_the_first_writes_in_it() {
    Python ours = program(here, "flocked");
    Python theirs = program(there, "flocked");
    ours.run("lock_directory(); save('LOCK'); save('table')");
    theirs.run("lock_directory(LOCK_SH); save('without-an-exclusive-lock'); close(directory)");

    theirs.run("lock_directory()");
    assertThat(theirs.ask("save('LOCK')")).isEqualTo("EBUSY");
    assertThat(there.log()).contains("both have flock on this directory");
    ours.run("flock(directory, LOCK_UN)");
    Await.until("the unlock is noticed", SOON, () -> theirs.ask("save('new')").equals("ok"));

    ours.run("flock(directory, LOCK_EX)");
    assertThat(ours.ask("save('newer')")).isEqualTo("EBUSY");
    theirs.close();
    Await.until("the exit is noticed", SOON, () -> ours.ask("save('newer')").equals("ok"));
  }

  @Test
  @Tag("long")
  void the_guards_of_an_lmdb_and_of_a_directory_survive_the_worker_and_end_with_their_program() {
    Python ours = program(journaled, "guards-restart");
    Python theirs = program(there, "guards-restart");
    ours.run("open_lmdb(); lock_directory(); save('LOCK')");
    theirs.run("open_lmdb(); lock_directory()");

    journaled.killWorker();
    journaled.awaitServing();

    assertThat(theirs.ask("save('LOCK')")).isEqualTo("EBUSY");
    assertThat(theirs.ask("holder(data, W)")).startsWith("W");
    assertThat(ours.ask("commit()")).isEqualTo("1");
    ours.close();
    awaitUnguarded(theirs);
    Await.until("the exit is noticed", SOON, () -> theirs.ask("save('LOCK')").equals("ok"));
  }

  @Test
  void the_byte_ranges_of_sqlite_are_ordinary_ranges_in_other_files() {
    for (Mount mount : List.of(here, there)) {
      program(mount, "other-shm")
          .run("write(f, b'\\2' * 100); lock(f, R, 128, 1); lock(f, R, 0x40000002, 510)");
    }
  }

  @Test
  @Tag("long")
  void hosts_with_write_back_lose_no_update_and_one_that_is_shut_down_lets_go() {
    Mount leaving = mountWithJournal();
    changeTogether(journaled, leaving, "back");

    program(leaving, "left").run("flock(f, LOCK_EX)");
    ProcessHandle process = ProcessHandle.of(leaving.pid()).orElseThrow();
    process.destroy();
    Mount.awaitEnd(process);

    Python ours = program(here, "left");
    Await.until( // long before its session would run out
        "the lock",
        Duration.ofSeconds(12),
        () -> ours.ask("flock(f, LOCK_EX | LOCK_NB)").equals("ok"));
  }

  /** All in one test: each has to wait for a session to run out, with the default periods. */
  @Test
  void hosts_that_died_or_slept_lose_their_locks_and_what_they_wrote_under_them_never_lands() {
    Mount dying = SharedCluster.get().mount(here.fileSystem());
    program(dying, "dead").run("flock(f, LOCK_EX)");
    program(dying, "dead.tmp").run("write(f, b'x' * 65536); fsync(f); os.unlink(name)");
    List<Mount> sleeping = List.of(there, journaled);
    List<Python> sleepers = new ArrayList<>();
    List<Python> heirs = new ArrayList<>();
    List<Python> walSleepers = new ArrayList<>();
    List<Python> walHeirs = new ArrayList<>();
    for (int i = 0; i < sleeping.size(); i++) {
      sleepers.add(program(sleeping.get(i), "slept" + i));
      heirs.add(program(here, "slept" + i));
      sleepers.get(i).run("write(f, b'first'); fsync(f); flock(f, LOCK_EX)");
      sleepers.get(i).run("kept = opened(name + '.kept'); flock(kept, LOCK_EX)");
      sleepers.get(i).run("scratch = opened(name + '.tmp'); os.unlink(name + '.tmp')");
      sleepers.get(i).run("state, ranks = opened(name + '.state'), opened(name + '.ranks')");
      sleepers.get(i).run("write(ranks, b'--------'); fsync(ranks)");
      walSleepers.add(program(sleeping.get(i), "unflushed.db" + i));
      walSleepers.get(i).run("create_wal(name); sql('create table later (n)')");
      walSleepers.get(i).run("result = sql('pragma wal_checkpoint')");
      walHeirs.add(program(here, "unflushed.db" + i));
    }
    program(dying, "dead.db").run("create_wal(name); sql('insert into t values (1)')");
    Python sleepingConnection = program(there, "slept.db");
    sleepingConnection.run("create_wal(name); sql('insert into t values (1)')");
    String pids = there.pid() + " " + journaled.pid();
    dying.kill();
    walSleepers.forEach(sleeper -> sleeper.run("add_rows(20)"));
    sleepers.forEach(
        sleeper ->
            sleeper.run("write(f, b'stale'); write(state, b'stale'); write(ranks, b'left')"));
    String tenRows = "for n in range(10): sql('insert into later values (1)')";
    Shell.bash(here.root(), "kill -STOP " + pids);
    try {
      program(here, "dead").run("flock(f, LOCK_EX)");
      heirs.forEach(heir -> heir.run("flock(f, LOCK_EX); write(f, b'newer'); flock(f, LOCK_UN)"));
      for (Python heir : heirs) {
        heir.run("state = opened(name + '.state'); write(state, b'newer'); close(state)");
        heir.run("ranks = opened(name + '.ranks'); write(ranks, b'next', 4); close(ranks)");
      }
      for (Python heir : walHeirs) {
        heir.run("connect(name); sql('pragma busy_timeout=60000'); sql('pragma synchronous=full')");
        heir.run(tenRows);
      }
      for (String database : List.of("dead.db", "slept.db")) {
        Python heir = program(here, database);
        heir.run("connect(name); sql('pragma busy_timeout=60000'); add_rows(1)");
        heir.close();
      }
    } finally {
      Shell.bash(here.root(), "kill -CONT " + pids);
    }
    Shell.run("umount", "-l", dying.root()).ok();

    sleepingConnection.run("db.close()"); // must not checkpoint from its outdated WAL index
    for (String database : List.of("dead.db", "slept.db")) {
      Python reader = program(there, database);
      reader.run("connect(name)");
      assertThat(reader.ask("rows()")).as(database).isEqualTo("(2, 'ok')");
    }

    for (int i = 0; i < sleeping.size(); i++) {
      Python sleeper = sleepers.get(i);
      assertThat(sleeper.ask("write(f, b'later')")).isEqualTo("EIO");
      assertThat(sleeper.ask("flock(f, LOCK_UN)")).isEqualTo("EIO");
      sleeper.run("f = opened(name); flock(f, LOCK_EX)");
      assertThat(sleeper.ask("pread(f, 99, 0)")).isEqualTo("b'newer'");
      sleeper.run("write(f, b' again', 5); flock(f, LOCK_UN)");
      assertThat(here.path("slept" + i)).hasContent("newer again");

      // Other files keep the newer data, and the older data only where it replaces none.
      assertThat(sleeper.ask("fsync(state)")).isIn("EIO", "ok"); // it may have been flushed in time
      assertThat(here.path("slept" + i + ".state")).hasContent("newer");
      sleeper.run("fsync(ranks)");
      assertThat(here.path("slept" + i + ".ranks")).hasContent("leftnext");
      walSleepers.get(i).close(); // writes back its WAL and its index
      walHeirs.get(i).run(tenRows);
      walHeirs.get(i).close();
      Python reader = program(here, "unflushed.db" + i);
      reader.run("connect(name); result = sql('pragma busy_timeout=60000')");
      assertThat(reader.ask("sql('select count(*) from later')[0], rows()[1]"))
          .isEqualTo("(20, 'ok')");

      // The lock that nobody took, and the file without a name, have survived.
      sleeper.run("write(kept, b'mine'); fsync(kept); write(scratch, b'mine'); fsync(scratch)");
      assertThat(heirs.get(i).ask("flock(opened(name + '.kept'), LOCK_EX | LOCK_NB)"))
          .isEqualTo("EAGAIN");
    }
    releaseTheOnlyAbsentClient();
  }

  private static Shell.Result clients(String... options) {
    List<String> command = new ArrayList<>(List.of("clients", here.fileSystem()));
    command.addAll(List.of(options));
    return SharedCluster.get().run(command);
  }

  /** The mounts that have returned have taken their removed files over. */
  private static void releaseTheOnlyAbsentClient() {
    Supplier<JsonNode> absent =
        () -> JsonMapper.shared().readTree(clients("--absent", "--json").ok().out());
    Await.until(
        "only the dead mount is absent",
        SOON,
        () -> absent.get().size() == 1 && absent.get().path(0).path("bytes").asLong() >= 65536);
    String session = absent.get().path(0).path("session").asString();
    assertThat(clients("--absent").ok().out()).contains(session, here.fileSystem());

    clients("--release", session).ok();

    assertThat(absent.get()).isEmpty();
    assertThat(clients("--release", session).oneLineError()).contains("clients --absent");
  }

  @Test
  void local_locks_count_on_their_host_alone_and_cost_nothing() {
    Mount local = SharedCluster.get().mount(here.fileSystem(), "local_locks");
    program(here, "local").run("flock(f, LOCK_EX); lock(f, W)");

    program(local, "local").run("flock(f, LOCK_EX | LOCK_NB); lock(f, W)");

    assertThat(program(local, "local").ask("lock(f, W)")).isEqualTo("EAGAIN");
    assertThat(local.counted(LockTest::isAboutLocks)).isZero();
    endPrograms();
    local.unmount();
  }

  private static boolean isAboutLocks(String counter) {
    return counter.startsWith("curvefs.meta.requests{")
        && counter.contains("LOCK")
        && !counter.contains("BLOCK");
  }

  /** Runs first, because the mount returns the delegations of other tests in the background. */
  @Test
  @Order(1)
  void a_lock_and_its_end_are_one_request_each_and_other_files_cost_none() {
    Python program = program(there, "counted");
    program.run("first = opened(name + '.first'); flock(first, LOCK_EX); flock(first, LOCK_UN)");
    double locks = there.counted(LockTest::isAboutLocks);
    Shell.bash(there.root(), "echo a > plain; cat plain; echo b >> plain; rm plain");
    assertThat(there.counted(LockTest::isAboutLocks)).isEqualTo(locks);

    program.run("g = opened(name + '.other')");
    double before = there.counted(Mount.METADATA);
    program.run("flock(f, LOCK_EX); flock(f, LOCK_UN)");
    assertThat(there.counted(Mount.METADATA) - before).isEqualTo(2);
    program.run("lock(g, W); lock(g, U)");
    assertThat(there.counted(Mount.METADATA) - before).isEqualTo(4);
    program.run("lock(g, U); close(g)");
    assertThat(there.counted(Mount.METADATA) - before).isEqualTo(4);
  }
}
