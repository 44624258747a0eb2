package io.curvefs.simulation;

import static io.curvefs.simulation.ScriptedCluster.entry;
import static io.curvefs.simulation.ScriptedCluster.name;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.namespace.NamespaceMutator;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.simulation.EntryHook.Step;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.proto.FileType;
import io.curvefs.proto.SetXattr;
import io.curvefs.runtime.simulation.Simulation;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** A mount's session expires while one of its mutations is in flight. */
@Tag("extended")
class ExpiredMutationTest {
  private static final InodeId ROOT = InodeId.ROOT;

  enum Loss {
    REQUEST,
    REPLY
  }

  /** A mount that is partitioned from the cluster during each of its mutations. */
  private record Victim(ScriptedCluster test, SimulatedMount mount) {
    static Victim in(ScriptedCluster test) throws Exception {
      return new Victim(test, test.mount(test.simulation.newProcess("victim"), true));
    }

    NamespaceClient namespace() {
      return mount.namespace();
    }

    void expireDuring(Loss loss, Simulation.Action mutation) throws Exception {
      CompletableFuture<Boolean> done = startAndExpire(loss, mutation);
      test.cluster.network().heal();
      test.await(done);
    }

    CompletableFuture<Boolean> startAndExpire(Loss loss, Simulation.Action mutation)
        throws Exception {
      SessionId session = test.await(test.start(mount.process(), mount.meta()::session));
      if (loss == Loss.REQUEST) {
        test.isolate(mount.process());
      } else {
        loseNextReply();
      }
      CompletableFuture<Boolean> done =
          test.start(
              mount.process(),
              () -> {
                mutation.run();
                return true;
              });
      awaitExpiry(session.value());
      assertThat(done).isNotDone();
      return done;
    }

    /** Returns the session of the mutation whose reply is lost. */
    @CanIgnoreReturnValue
    CompletableFuture<Integer> loseNextReply() {
      CompletableFuture<Integer> session = new CompletableFuture<>();
      test.raft.addHook(
          (step, group, entry, leader) -> {
            if (step == Step.COMMITTED
                && entry.hasMutation()
                && session.complete(entry.getMutation().getRequest().getSession())) {
              test.isolate(mount.process());
            }
          });
      return session;
    }

    void awaitExpiry(int session) throws Exception {
      test.until(
          "the session expires",
          () ->
              test.cluster.dataGroups().stream()
                  .allMatch(
                      group ->
                          test.cluster.rows(group).get(RowKeys.expiredSession(session)) != null));
    }
  }

  /** Each of these fails with EEXIST, ENOENT or ENODATA when it is applied twice. */
  @ParameterizedTest
  @EnumSource
  void every_kind_of_mutation_is_applied_exactly_once(Loss loss) {
    ScriptedCluster.run(
        1,
        test -> {
          Victim victim = Victim.in(test);
          NamespaceClient ours = victim.namespace();
          NamespaceMutator mutator = ours.mutator();
          NamespaceClient theirs = test.observer.namespace();
          victim.expireDuring(
              loss, () -> mutator.createOpen(entry(ROOT, "file", FileType.REGULAR)));
          victim.expireDuring(loss, () -> mutator.create(entry(ROOT, "dir", FileType.DIRECTORY)));
          victim.expireDuring(loss, () -> mutator.create(entry(ROOT, "other", FileType.REGULAR)));
          InodeId file = theirs.fetchChild(ROOT, name("file"));
          InodeId dir = theirs.fetchChild(ROOT, name("dir"));
          SetXattr.Builder xattr =
              SetXattr.newBuilder()
                  .setInode(file.value())
                  .setName(name("user.a"))
                  .setMustBeNew(true);
          for (Simulation.Action mutation :
              List.<Simulation.Action>of(
                  () -> mutator.link(file, dir, name("link")),
                  () -> mutator.rename(dir, name("link"), ROOT, name("moved")),
                  () -> mutator.exchange(ROOT, name("other"), ROOT, name("moved")),
                  () -> ours.setXattr(xattr),
                  () -> ours.removeXattr(file, name("user.a")),
                  () -> mutator.unlink(ROOT, name("file")),
                  () -> mutator.removeDirectory(ROOT, name("dir")))) {
            victim.expireDuring(loss, mutation);
          }

          assertThat(theirs.fetchChild(ROOT, name("other"))).isEqualTo(file);
          assertThat(theirs.freshAttributes(file).nlink()).isEqualTo(1);
          assertThat(theirs.listWithAttributes(ROOT, ByteString.EMPTY).entries())
              .extracting(found -> found.name().toStringUtf8())
              .containsExactly("moved", "other");
          test.checkRows();

          // The file that was created open is still open, ten sessions later.
          theirs.mutator().unlink(ROOT, name("other"));
          test.pause(Duration.ofSeconds(30));
          assertThat(theirs.freshAttributes(file).nlink()).isZero();
        });
  }

  @Test
  void a_mutation_is_applied_once_when_the_next_session_expires_too() {
    ScriptedCluster.run(
        1,
        test -> {
          Victim victim = Victim.in(test);
          CompletableFuture<Boolean> done =
              victim.startAndExpire(
                  Loss.REQUEST,
                  () -> victim.namespace().mutator().create(entry(ROOT, "file", FileType.REGULAR)));
          CompletableFuture<Integer> nextSession = victim.loseNextReply();
          test.cluster.network().heal();
          victim.awaitExpiry(test.await(nextSession));
          test.cluster.network().heal();

          test.await(done);
          assertThat(test.observer.namespace().listWithAttributes(ROOT, ByteString.EMPTY).entries())
              .hasSize(1);
        });
  }
}
