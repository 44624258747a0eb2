package io.curvefs.metaserver.group;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.session.InodeLeaseTable;
import io.curvefs.metaserver.session.LeasePeriods;
import io.curvefs.metaserver.simulation.LoneReplica;
import io.curvefs.metaserver.state.DataGroupStateMachine;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.proto.CreatePartition;
import io.curvefs.proto.Decision;
import io.curvefs.proto.Effect;
import io.curvefs.proto.FileType;
import io.curvefs.proto.FinishTransaction;
import io.curvefs.proto.InsertDentry;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Mutation;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.PrepareTransaction;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.TransactionId;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.simulation.InSimulation;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.runtime.time.ClockJumpFilter;
import io.curvefs.slice.FormatVersion;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;

/** Transactions that change what a session relies on. */
class LeasesAndTransactionsTest {
  private static final int FILE_SYSTEM = 1;
  private static final SessionId SESSION = new SessionId(3);
  private static final TransactionId ID =
      TransactionId.newBuilder().setHomeGroup(1).setNumber(9).build();
  private static final Effect CHANGE =
      Effect.newBuilder()
          .setSetAttributes(SetAttributes.newBuilder().setInode(InodeId.ROOT.value()).setMode(0700))
          .build();

  @TempDir Path directory;
  @RegisterExtension final InSimulation inSimulation = new InSimulation();

  private final SimulatedProcess process = inSimulation.simulation().driver();
  private MetadataRaftGroup group;
  private InodeLeaseTable leases;

  @BeforeEach
  void start() throws Exception {
    group =
        new MetadataRaftGroup(
            LoneReplica.start(
                inSimulation.simulation(),
                new RaftGroupId(1),
                directory,
                new DataGroupStateMachine()),
            LeasePeriods.DEFAULT,
            session -> false,
            fileSystem -> false,
            () -> FormatVersion.CURRENT,
            new ForegroundLoad(() -> 0),
            new CommittedTransactions(),
            new RecentClones(),
            process,
            new ClockJumpFilter(process, process::nanoTime));
    while (group.leadership() == null) {
      process.pause(Duration.ofMillis(10));
    }
    apply(
        LogEntry.newBuilder()
            .setCreatePartition(CreatePartition.newBuilder().setFileSystem(FILE_SYSTEM)));
    leases = group.leadership().leases();
    long lease = leases.renew(SESSION).lease();
    assertThat(leases.lease(lease, leases.readTimestamp(), FILE_SYSTEM, List.of(InodeId.ROOT)))
        .isEmpty();
  }

  private void apply(LogEntry.Builder entry) {
    process.join(group.propose(group.leadership(), entry.setTime(process.now()).build()));
  }

  private CompletableFuture<Outcome> prepare() {
    return prepare(CHANGE);
  }

  private CompletableFuture<Outcome> prepare(Effect effect) {
    return group.propose(
        group.leadership(),
        process.now(),
        PrepareTransaction.newBuilder().setId(ID).setFileSystem(FILE_SYSTEM).addEffects(effect),
        null,
        false);
  }

  private CompletableFuture<Outcome> decide() {
    return group
        .decide(
            group.leadership(),
            process.now(),
            Mutation.newBuilder()
                .setFileSystem(FILE_SYSTEM)
                .addEffects(CHANGE)
                .setDecision(Decision.newBuilder().setId(ID)),
            null,
            0,
            Deadline.in(process, Duration.ofMinutes(1)))
        .thenApply(MetadataRaftGroup.ChangeResult::outcome);
  }

  private Outcome.Kind kind(CompletableFuture<Outcome> outcome) throws Exception {
    return process.await(outcome).getKind();
  }

  @Test
  void a_transaction_comes_back_when_a_session_is_slow_to_forget() throws Exception {
    long index = group.raft().position().lastIndex();
    assertThat(kind(prepare())).isEqualTo(Outcome.Kind.CONFLICT);
    assertThat(kind(decide())).isEqualTo(Outcome.Kind.CONFLICT);
    assertThat(group.raft().position().lastIndex()).as("nothing is locked").isEqualTo(index);

    InodeLeaseTable.PendingRecalls forget = leases.pendingRecalls(SESSION);
    assertThat(forget.inodes()).containsExactly(InodeId.ROOT);
    leases.acknowledgeRecall(SESSION, forget.number());
    assertThat(
            leases.lease(
                leases.renew(SESSION).lease(),
                leases.readTimestamp(),
                FILE_SYSTEM,
                List.of(InodeId.ROOT)))
        .as("who comes back finds it free")
        .containsExactly(InodeId.ROOT);
    assertThat(kind(prepare())).isEqualTo(Outcome.Kind.APPLIED);
    apply(
        LogEntry.newBuilder().setFinish(FinishTransaction.newBuilder().setId(ID).setCommit(true)));
    assertThat(kind(decide())).isEqualTo(Outcome.Kind.APPLIED);
  }

  @Test
  void a_directory_is_leased_right_after_a_mkdir_but_not_to_an_earlier_read() throws Exception {
    InsertDentry.Builder entry =
        InsertDentry.newBuilder()
            .setParent(InodeId.ROOT.value())
            .setName(ByteString.copyFromUtf8("new"))
            .setChild(77)
            .setType(FileType.DIRECTORY);
    CompletableFuture<Outcome> prepared =
        prepare(Effect.newBuilder().setInsertDentry(entry).build());
    leases.acknowledgeRecall(SESSION, leases.pendingRecalls(SESSION).number());
    assertThat(kind(prepared)).isEqualTo(Outcome.Kind.APPLIED);
    long earlier = leases.readTimestamp();
    apply(
        LogEntry.newBuilder().setFinish(FinishTransaction.newBuilder().setId(ID).setCommit(true)));

    long lease = leases.renew(SESSION).lease();
    List<InodeId> root = List.of(InodeId.ROOT);
    assertThat(leases.lease(lease, earlier, FILE_SYSTEM, root)).isEqualTo(root);
    assertThat(leases.lease(lease, leases.readTimestamp(), FILE_SYSTEM, root)).isEmpty();
  }

  @Test
  void what_was_to_be_prepared_when_the_transaction_ended_locks_nothing() throws Exception {
    CompletableFuture<Outcome> late = prepare();
    apply(LogEntry.newBuilder().setFinish(FinishTransaction.newBuilder().setId(ID)));
    leases.acknowledgeRecall(SESSION, leases.pendingRecalls(SESSION).number());
    assertThat(kind(late)).isEqualTo(Outcome.Kind.CONFLICT);
    assertThat(group.rows().scan(RowKeys.prepared(), null, 1)).isEmpty();
  }

  @Test
  void a_decision_that_waited_when_the_term_ended_is_known_not_to_be_in_the_log() {
    CompletableFuture<Outcome> decision = decide();
    group.raft().close();
    assertThatThrownBy(() -> process.await(decision)).hasCauseInstanceOf(ErrorCodeException.class);
  }
}
