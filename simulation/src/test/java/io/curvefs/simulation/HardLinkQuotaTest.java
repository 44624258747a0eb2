package io.curvefs.simulation;

import static io.curvefs.simulation.ScriptedCluster.name;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.meta.namespace.NamespaceMutator;
import io.curvefs.client.meta.usage.QuotaClient;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.simulation.SimulatedRaft.Uncommitted;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Quota;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** A file is charged to the quotas of one of its hard links, in whichever groups they are. */
@Tag("extended")
class HardLinkQuotaTest {
  private static final Quota QUOTA = Quota.newBuilder().setInodesMax(100).build();

  private record Link(InodeId directory, String name) {}

  @Test
  void the_charge_moves_only_when_its_own_link_is_removed() {
    ScriptedCluster.run(
        3,
        test -> {
          NamespaceMutator names = test.observer.namespace().mutator();

          List<InodeId> trees = makeTrees(test);
          InodeId file = test.create(trees.get(0), "f", FileType.REGULAR);
          for (InodeId directory : List.of(trees.get(1), trees.get(2), InodeId.ROOT)) {
            names.link(file, directory, name("f"));
          }
          names.unlink(trees.get(1), name("f"));
          assertThat(settledQuotas(test, file)).containsExactly(trees.get(0).value());
          names.unlink(trees.get(0), name("f"));
          assertThat(settledQuotas(test, file)).containsExactly(trees.get(2).value());
          test.create(trees.get(2), "new", FileType.REGULAR);
          names.rename(trees.get(2), name("new"), trees.get(2), name("f"));
          assertThat(settledQuotas(test, file)).isEmpty();
        });
  }

  @Test
  void the_charge_stays_at_a_link_through_renames_new_quotas_and_elections() {
    ScriptedCluster.run(
        3,
        test -> {
          List<InodeId> trees = makeTrees(test);
          Random random = new Random(1);
          for (int round = 0; round < 20; round++) {
            Link first = new Link(trees.get(round % trees.size()), "f" + round);
            InodeId file = test.create(first.directory, first.name, FileType.REGULAR);
            List<Link> links = new ArrayList<>(List.of(first));
            for (int step = 0; step < 8; step++) {
              Link next = new Link(trees.get(random.nextInt(trees.size())), round + "-" + step);
              change(test, file, links, next, random);
              if (random.nextInt(20) == 0) {
                test.cluster.dataGroups().forEach(one -> test.raft.depose(one, Uncommitted.LOST));
              }
              List<List<Long>> allowed = new ArrayList<>();
              for (Link link : links) {
                allowed.add(settledQuotas(test, link.directory));
              }
              assertThat(allowed).as("step %s", next.name).contains(settledQuotas(test, file));
            }
          }
        });
  }

  @Test
  void a_file_moves_to_the_quota_of_its_remaining_link() {
    ScriptedCluster.run(
        3,
        test -> {
          NamespaceMutator names = test.observer.namespace().mutator();
          List<InodeId> trees = makeTrees(test);
          InodeId file = test.create(trees.get(0), "f", FileType.REGULAR);

          names.link(file, trees.get(1), name("f"));

          assertThat(settledQuotas(test, file)).containsExactly(trees.get(0).value());
          names.unlink(trees.get(0), name("f"));
          assertThat(settledQuotas(test, file)).containsExactly(trees.get(1).value());
        });
  }

  private static void change(
      ScriptedCluster test, InodeId file, List<Link> links, Link next, Random random)
      throws Exception {
    NamespaceMutator names = test.observer.namespace().mutator();
    Link old = links.get(random.nextInt(links.size()));
    switch (links.size() == 1 ? 0 : random.nextInt(5)) {
      case 0 -> {
        names.link(file, next.directory, name(next.name));
        links.add(next);
      }
      case 1 -> {
        names.rename(old.directory, name(old.name), next.directory, name(next.name));
        links.set(links.indexOf(old), next);
      }
      case 2 ->
          new QuotaClient(test.observer.meta())
              .set(old.directory, settledQuotas(test, old.directory).isEmpty() ? QUOTA : null);
      default -> {
        names.unlink(old.directory, name(old.name));
        links.remove(old);
      }
    }
  }

  /** Returns three directories with quotas, in more than one group. */
  private static List<InodeId> makeTrees(ScriptedCluster test) throws Exception {
    List<InodeId> trees = new ArrayList<>();
    for (int i = 0; trees.size() < 3; i++) {
      InodeId tree = test.create(InodeId.ROOT, "d" + i, FileType.DIRECTORY);
      if (trees.size() < 2
          || !test.observer
              .meta()
              .groupOf(tree)
              .equals(test.observer.meta().groupOf(trees.get(0)))) {
        new QuotaClient(test.observer.meta()).set(tree, QUOTA);
        trees.add(tree);
      }
    }
    return trees;
  }

  private static List<Long> settledQuotas(ScriptedCluster test, InodeId inode) throws Exception {
    QuotaClient quotas = new QuotaClient(test.observer.meta());
    test.until(
        "the recount ends", () -> !quotas.count(List.of(), Scenario.LIVENESS_BOUND).isRecounting());
    return test.observer.namespace().freshAttributes(inode).extras().getTreesList();
  }
}
