package io.curvefs.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.MessageLite;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.simulation.SimulatedRaft.Uncommitted;
import io.curvefs.posix.LockList;
import io.curvefs.proto.FileLock;
import io.curvefs.proto.FileType;
import io.curvefs.proto.KeepOpenReply;
import io.curvefs.proto.KeepOpenRequest;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.ConnectionAcceptor;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.Network;
import io.curvefs.runtime.rpc.ReplyBacklog;
import io.curvefs.runtime.rpc.RpcListener;
import io.curvefs.runtime.rpc.RpcMethod;
import io.curvefs.runtime.rpc.RpcTransport;
import io.curvefs.runtime.time.Scheduler;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** A mount has an open and locked file in every group, and does nothing. */
@Tag("extended")
class IdleRequestsTest {
  private static final Duration SETTLING = Duration.ofSeconds(10);
  private static final Duration PROMPTLY = Duration.ofMillis(100);

  /** The mount, and its network, which counts the requests and may change the responses. */
  private static final class IdleHost implements Network, RpcTransport {
    final ScriptedCluster test;
    final SimulatedMount mount;
    final List<InodeId> files;
    RpcTransport rpc;
    UnaryOperator<KeepOpenReply> responses = reply -> reply;
    int requests;
    int sharedPolls;

    IdleHost(ScriptedCluster test, boolean hasLeases) throws Exception {
      this.test = test;
      Map<RaftGroupId, InodeId> byGroup = new LinkedHashMap<>();
      for (int i = 0; byGroup.size() < test.cluster.dataGroups().size(); i++) {
        InodeId directory = test.create(InodeId.ROOT, "directory" + i, FileType.DIRECTORY);
        byGroup.putIfAbsent(
            test.observer.meta().groupOf(directory),
            test.create(directory, "file", FileType.REGULAR));
      }
      files = List.copyOf(byGroup.values());
      mount =
          SimulatedMount.connect(
              test.cluster,
              Scenario.FILE_SYSTEM,
              test.simulation.driver(),
              SimulatedMount.options(hasLeases, Scenario.LIVENESS_BOUND),
              this);
      FileLock lock =
          FileLock.newBuilder()
              .setOwner(1)
              .setType(FileLock.Type.EXCLUSIVE)
              .setLast(LockList.END)
              .build();
      for (InodeId file : files) {
        mount.meta().opens().open(file, hasLeases, false);
        mount.namespace().locks().first(file, lock);
      }
      test.pause(SETTLING);
      for (InodeId file : files) {
        mount.namespace().freshAttributes(file);
      }
    }

    int requestsInAMinute() {
      int before = requests;
      test.pause(Duration.ofMinutes(1));
      return requests - before;
    }

    boolean isLeased(InodeId file) {
      return mount.namespace().leasedAttributes(file) != null;
    }

    /** Changes a file from another mount, which has to wait for this one. */
    void assertPromptRecall(InodeId file) throws Exception {
      assertThat(isLeased(file)).isTrue();
      long start = test.simulation.nanos();
      ScriptedCluster.chmod(test.observer, file, 0600);
      assertThat(Duration.ofNanos(test.simulation.nanos() - start)).isLessThan(PROMPTLY);
      assertThat(isLeased(file)).isFalse();
    }

    @Override
    public RpcTransport connect(int ioThreads, ClientCredentials credentials) {
      rpc = test.cluster.network().of(test.simulation.driver()).connect(ioThreads, credentials);
      return this;
    }

    @Override
    public RpcListener listen(
        HostPort address,
        int ioThreads,
        ConnectionAcceptor acceptor,
        ReplyBacklog backlog,
        Runnable onOverload) {
      throw new UnsupportedOperationException();
    }

    @Override
    public Scheduler scheduler() {
      return rpc.scheduler();
    }

    @Override
    public <T extends MessageLite> CompletableFuture<T> call(
        HostPort address, RpcMethod method, MessageLite request, Class<T> type, Duration timeout) {
      requests++;
      if (request instanceof KeepOpenRequest poll && poll.getPartsCount() > 0) {
        sharedPolls++;
      }
      return rpc.call(address, method, request, type, timeout)
          .thenApply(
              reply ->
                  reply instanceof KeepOpenReply keep ? type.cast(responses.apply(keep)) : reply);
    }

    @Override
    public void close() {
      rpc.close();
    }
  }

  /** The limits allow a poll or report for each server, and the requests to the coordinator. */
  @ParameterizedTest
  @CsvSource({
    "3, 3, true, 130",
    "3, 24, true, 130",
    "1, 24, true, 70",
    "3, 3, false, 85",
    "3, 24, false, 85"
  })
  void the_requests_depend_on_the_servers_and_not_on_the_groups(
      int servers, int groups, boolean hasLeases, int requestsMax) {
    ScriptedCluster.run(
        servers,
        groups,
        test -> {
          IdleHost host = new IdleHost(test, hasLeases);

          assertThat(host.requestsInAMinute()).isLessThanOrEqualTo(requestsMax);
          assertThat(host.files).allMatch(file -> host.isLeased(file) == hasLeases);
        });
  }

  @Test
  void recalls_are_prompt_and_keep_no_other_lease_from_being_renewed() {
    ScriptedCluster.run(
        1,
        24,
        test -> {
          IdleHost host = new IdleHost(test, true);
          List<InodeId> unchanged = new ArrayList<>(host.files);
          while (!unchanged.isEmpty()) {
            host.assertPromptRecall(unchanged.remove(0));
            test.pause(Duration.ofMillis(700));
            assertThat(unchanged).allMatch(host::isLeased);
          }
          test.pause(SETTLING);
          assertThat(host.requestsInAMinute()).isLessThanOrEqualTo(70);
        });
  }

  @Test
  void an_election_in_one_group_concerns_no_other() {
    ScriptedCluster.run(
        3,
        12,
        test -> {
          IdleHost host = new IdleHost(test, true);
          test.raft.depose(test.observer.meta().groupOf(host.files.get(0)), Uncommitted.LOST);
          for (InodeId file : host.files.subList(1, host.files.size())) {
            host.assertPromptRecall(file);
            test.pause(Duration.ofSeconds(1));
          }
          assertThat(host.requestsInAMinute()).isLessThanOrEqualTo(140);
        });
  }

  @Test
  void a_group_that_misses_every_shared_response_keeps_its_lease() {
    ScriptedCluster.run(
        1,
        3,
        test -> {
          IdleHost host = new IdleHost(test, true);
          host.responses =
              reply ->
                  reply.toBuilder()
                      .clearResults()
                      .addAllResults(
                          reply.getResultsList().stream()
                              .filter(result -> result.getGroup() != 1)
                              .toList())
                      .build();
          for (int i = 0; i < 60; i++) {
            test.pause(Duration.ofMillis(500));
            assertThat(host.files).allMatch(host::isLeased);
          }
        });
  }

  @Test
  void an_older_server_gets_no_shared_poll() {
    ScriptedCluster.run(
        1,
        3,
        test -> {
          IdleHost host = new IdleHost(test, true);
          host.responses =
              reply -> {
                KeepOpenReply.Builder older = reply.toBuilder().clearSharedWaitMillis();
                older
                    .getResultsBuilderList()
                    .forEach(one -> one.getReplyBuilder().clearSharedWaitMillis());
                return older.build();
              };
          test.pause(SETTLING);
          int before = host.sharedPolls;
          test.pause(SETTLING);

          assertThat(host.sharedPolls).isEqualTo(before).isPositive();
          host.assertPromptRecall(host.files.get(0));
        });
  }
}
