package io.curvefs.e2e.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.proto.Create;
import io.curvefs.proto.FileType;
import io.curvefs.proto.ListDirectory;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Session;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.Network;
import io.curvefs.runtime.time.Scheduler;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/**
 * The load generator competes with the metaserver for the cores, so throughput is compared per CPU
 * second of the metaserver.
 */
@Tag("long")
@Timeout(600)
class OverloadThroughputTest {
  private static final int MOUNTS = 20;
  private static final int FILES = 2000;
  private static final int PEAK_CONCURRENCY = 8;
  private static final Duration PEAK_PERIOD = Duration.ofSeconds(5);
  private static final Duration CALL_TIMEOUT = Duration.ofSeconds(4);

  /** Longer than a session lease. */
  private static final Duration OVERLOAD_PERIOD = Duration.ofSeconds(25);

  private final List<MetaClient> mounts = new ArrayList<>();
  private final List<AdminClient> listers = new ArrayList<>();

  private record Throughput(double perSecond, double perCpuSecond) {}

  @Test
  void ten_times_the_peak_load_keeps_the_throughput_and_all_sessions() throws Exception {
    try (Cluster cluster = new Cluster(1)) {
      cluster.createFileSystem("fs");
      List<HostPort> servers = List.of(HostPort.parse(cluster.address(1)));
      try {
        Session description = Session.newBuilder().setHost("test").setMountPoint("/test").build();
        for (int i = 0; i < MOUNTS; i++) {
          mounts.add(
              MetaClient.connect(
                  servers,
                  "fs",
                  description,
                  MetaOptions.DEFAULTS,
                  AdminClient.DEFAULT_TIMEOUT,
                  Scheduler.SYSTEM,
                  Network.TCP,
                  new SimpleMeterRegistry()));
          listers.add(new AdminClient(servers));
          listers.get(i).route("fs", AdminClient.DEFAULT_TIMEOUT);
        }
        createFiles();
        List<SessionId> sessions = sessions();
        saturate(); // for JIT compilation

        Throughput peak = measure(cluster, PEAK_PERIOD, this::saturate);
        Throughput overloaded = measure(cluster, OVERLOAD_PERIOD, () -> offer(10 * peak.perSecond));

        System.out.printf("listings: peak %s, overloaded %s%n", peak, overloaded);
        assertThat(sessions()).isEqualTo(sessions);
        assertThat(overloaded.perCpuSecond).isGreaterThan(0.8 * peak.perCpuSecond);
        assertThat(cluster.metaserver(1).log()).doesNotContain("ERROR");
      } finally {
        listers.forEach(AdminClient::close);
        mounts.forEach(MetaClient::close);
      }
    }
  }

  private static Throughput measure(Cluster cluster, Duration period, Callable<Integer> load)
      throws Exception {
    ProcessHandle server = ProcessHandle.of(cluster.metaserver(1).pid()).orElseThrow();
    Duration before = server.info().totalCpuDuration().orElseThrow();
    double served = load.call();
    Duration cpu = server.info().totalCpuDuration().orElseThrow().minus(before);
    return new Throughput(served / period.toSeconds(), 1000 * served / cpu.toMillis());
  }

  private void createFiles() throws IOException {
    NamespaceClient namespace = new NamespaceClient(mounts.get(0), MetaOptions.DEFAULTS);
    for (int i = 0; i < FILES; i++) {
      namespace
          .mutator()
          .create(
              Create.newBuilder()
                  .setParent(InodeId.ROOT.value())
                  .setName(ByteString.copyFromUtf8("shard-" + i))
                  .setType(FileType.REGULAR));
    }
  }

  private List<SessionId> sessions() throws IOException {
    List<SessionId> sessions = new ArrayList<>();
    for (MetaClient mount : mounts) {
      sessions.add(mount.session());
    }
    return sessions;
  }

  /** Returns the listings served with just enough in flight to keep the server busy. */
  private int saturate() throws IOException, InterruptedException {
    AtomicInteger served = new AtomicInteger();
    Semaphore slots = new Semaphore(PEAK_CONCURRENCY);
    Deadline end = Deadline.in(PEAK_PERIOD);
    for (int sent = 0; !end.hasPassed(); sent++) {
      slots.acquire();
      list(sent).thenRun(served::incrementAndGet).whenComplete((done, failure) -> slots.release());
    }
    return served.get();
  }

  /** Starts listings at a fixed rate, not counting retries, and returns the successes. */
  private int offer(double perSecond) throws IOException, InterruptedException {
    AtomicInteger served = new AtomicInteger();
    Deadline end = Deadline.in(OVERLOAD_PERIOD);
    int sent = 0;
    while (!end.hasPassed()) {
      double due = perSecond * (double) OVERLOAD_PERIOD.minus(end.left()).toMillis() / 1000;
      for (; sent < due; sent++) {
        list(sent).thenRun(served::incrementAndGet);
      }
      assertThat(mounts).allMatch(MetaClient::hasSession);
      Thread.sleep(20);
    }
    return served.get();
  }

  private CompletableFuture<ReadReply> list(int number) throws IOException {
    ListDirectory.Builder root =
        ListDirectory.newBuilder().setInode(InodeId.ROOT.value()).setLimit(FILES);
    MetaClient mount = mounts.get(0);
    return listers
        .get(number % MOUNTS)
        .read(
            mount.groupOf(InodeId.ROOT).value(),
            mount.fileSystem(),
            ReadRequest.newBuilder().setListDirectory(root),
            CALL_TIMEOUT);
  }
}
