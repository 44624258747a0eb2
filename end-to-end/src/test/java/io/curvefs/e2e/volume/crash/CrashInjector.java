package io.curvefs.e2e.volume.crash;

import io.curvefs.runtime.fault.CrashPoint.ProcessRole;
import java.io.IOException;
import java.util.List;
import java.util.Random;
import java.util.function.BooleanSupplier;

/** Kills metaservers and mounts concurrently, with one thread for each role. */
final class CrashInjector {
  static final int THREADS = 2;

  /** Index of the thread that kills metaservers. */
  static final int SERVERS = 0;

  private static final int PERCENT_SERVERS = 55;

  private final ProcessKiller serverKiller;
  private final ProcessKiller mountKiller;

  CrashInjector(
      List<CrashTestServer> servers,
      List<CrashTestMount> mounts,
      BlockAccountingChecker checks,
      ProcessKiller.ContentVerifier contents,
      CrashTestCounters findings,
      long seed) {
    Random serversRandom = new Random(seed);
    serverKiller =
        new ProcessKiller(
            ProcessRole.METASERVER,
            servers,
            () -> leader(servers, serversRandom),
            checks,
            contents,
            findings,
            serversRandom);
    Random mountsRandom = new Random(seed + 1);
    mountKiller =
        new ProcessKiller(
            ProcessRole.CLIENT,
            mounts,
            () -> mounts.get(mountsRandom.nextInt(mounts.size())),
            checks,
            contents,
            findings,
            mountsRandom);
  }

  /** Returns a server that leads a data group, or any server if none does. */
  private static CrashTestServer leader(List<CrashTestServer> servers, Random random) {
    int first = random.nextInt(servers.size());
    for (int i = 0; i < servers.size(); i++) {
      CrashTestServer server = servers.get((first + i) % servers.size());
      if (server.leads()) {
        return server;
      }
    }
    return servers.get(first);
  }

  /**
   * Runs one thread's share of the kills.
   *
   * @param thread thread index, less than {@link #THREADS}
   * @param kills total number of kills over all threads
   * @param pauseMillis maximum pause between one thread's kills
   */
  void run(int thread, int kills, int pauseMillis) throws IOException {
    int servers = (kills * PERCENT_SERVERS + 50) / 100;
    killer(thread).run(thread == SERVERS ? servers : kills - servers, pauseMillis);
  }

  /**
   * Crashes processes at the least hit crash points while the workload that reaches them is
   * running.
   *
   * @param thread thread index, less than {@link #THREADS}
   */
  void crashWhile(int thread, BooleanSupplier keepRunning) throws IOException {
    killer(thread).crashWhile(keepRunning);
  }

  private ProcessKiller killer(int thread) {
    return thread == SERVERS ? serverKiller : mountKiller;
  }
}
