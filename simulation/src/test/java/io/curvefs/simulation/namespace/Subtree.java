package io.curvefs.simulation.namespace;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.usage.QuotaClient;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.QuotaUse;
import io.curvefs.simulation.Scenario;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * The entries below a directory that no longer changes.
 *
 * @param nodes each directory precedes its entries
 */
record Subtree(List<Node> nodes) {
  record Node(Entry entry, Attributes attributes) {}

  /** Walks a directory, and checks that its directories form a tree with correct link counts. */
  static Subtree read(Kernel kernel, InodeId root) throws ErrorCodeException {
    List<Node> nodes = new ArrayList<>();
    Set<InodeId> visited = new HashSet<>();
    Deque<InodeId> pending = new ArrayDeque<>(List.of(root));
    while (!pending.isEmpty()) {
      InodeId directory = pending.remove();
      assertThat(visited.add(directory)).as("directory %s has one name", directory).isTrue();
      int links = 2;
      for (Map.Entry<String, Dentry> listed : kernel.list(directory).entrySet()) {
        InodeId child = new InodeId(listed.getValue().getChild());
        Attributes attributes = kernel.namespace().freshAttributes(child);
        nodes.add(new Node(new Entry(directory, listed.getKey()), attributes));
        if (attributes.isDirectory()) {
          assertThat(attributes.parent()).as("parent of %s", child).isEqualTo(directory.value());
          pending.add(child);
          links++;
        }
      }
      assertThat(kernel.namespace().freshAttributes(directory).nlink())
          .as("links of directory %s", directory)
          .isEqualTo(links);
    }
    return new Subtree(nodes);
  }

  Map<Entry, InodeId> inodesByEntry() {
    return nodes.stream().collect(Collectors.toMap(Node::entry, node -> node.attributes.id()));
  }

  /** Checks the link counts of files, none of which may have a name outside this subtree. */
  void checkFileLinks() {
    for (Node node : nodes) {
      Attributes file = node.attributes;
      if (!file.isDirectory()) {
        assertThat(nodes)
            .filteredOn(other -> other.attributes.id().equals(file.id()))
            .as("names of file %s", file.id())
            .hasSize(file.nlink());
      }
    }
  }

  /** Waits for all recounts, and compares a quota's usage with the contents of its directory. */
  static void checkQuota(Scenario scenario, InodeId directory) throws Exception {
    QuotaClient quotas = new QuotaClient(scenario.observer().meta());
    Duration timeout = Duration.ofMinutes(1);
    scenario.await("all recounts end", () -> !quotas.count(List.of(), timeout).isRecounting());
    Map<InodeId, Long> lengths = new HashMap<>();
    for (Node node : read(new Kernel(scenario.observer()), directory).nodes) {
      lengths.put(node.attributes.id(), node.attributes.isRegular() ? node.attributes.length() : 0);
    }
    QuotaUse use = quotas.count(List.of(directory.value()), timeout).uses().get(directory);
    assertThat(use).as("usage of %s", directory).isNotNull();
    assertThat(use.getInodes()).as("inodes in quota %s", directory).isEqualTo(lengths.size());
    assertThat(use.getBytes())
        .as("bytes in quota %s", directory)
        .isEqualTo(lengths.values().stream().mapToLong(Long::longValue).sum());
    scenario.simulation().count("quotas.checked");
  }
}
