package io.curvefs.e2e.consistency;

import static java.util.stream.Collectors.counting;
import static java.util.stream.Collectors.groupingBy;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;

/** The operations of all workers, and the crashes of mounts, in the order of their start. */
final class History {
  private final List<Operation> operations;
  private final Map<String, List<Operation>> byKey;
  private final Map<String, List<Operation>> byDescriptor;

  /** Parses lines in the format that worker.py describes. */
  History(Stream<String> lines) {
    Map<Long, Map<String, String>> byId = new TreeMap<>();
    lines.forEach(
        line -> {
          String[] words = line.split("\t", -1);
          Map<String, String> fields =
              byId.computeIfAbsent(Long.parseLong(words[0]), id -> new HashMap<>());
          for (int i = 1; i < words.length; i++) {
            String[] field = words[i].split("=", 2);
            fields.put(field[0], field[1]);
          }
        });
    operations =
        byId.entrySet().stream().map(one -> new Operation(one.getKey(), one.getValue())).toList();
    byKey = operations.stream().collect(groupingBy(Operation::key));
    byDescriptor = operations.stream().collect(groupingBy(Operation::descriptor));
  }

  Stream<Operation> all() {
    return operations.stream();
  }

  /** The operations of a type that succeeded. */
  Stream<Operation> successful(String type) {
    return all().filter(one -> one.type().equals(type) && one.succeeded());
  }

  /** The operations of a type on a path, whatever their outcome. */
  Stream<Operation> on(String key, String type) {
    return byKey.getOrDefault(key, List.of()).stream().filter(one -> one.type().equals(type));
  }

  /** The operations of a type that used the same open file as another, whatever their outcome. */
  Stream<Operation> onSameDescriptor(Operation other, String type) {
    return byDescriptor.getOrDefault(other.descriptor(), List.of()).stream()
        .filter(one -> one.type().equals(type));
  }

  /**
   * The number of successful operations by type; publishing is counted by style. A move or unlink
   * that found nothing is counted separately.
   */
  Map<String, Long> counts() {
    return all()
        .filter(Operation::succeeded)
        .flatMap(History::countedAs)
        .collect(groupingBy(name -> name, TreeMap::new, counting()));
  }

  private static Stream<String> countedAs(Operation one) {
    if (List.of("move", "unlink").contains(one.type()) && one.text("saw").equals("absent")) {
      return Stream.of(one.type() + "-absent");
    }
    String type = one.type().equals("publish") ? "publish-" + one.directory() : one.type();
    if (one.text("sendfile").equals("True")) {
      return Stream.of(type, "sendfile-" + type);
    }
    return one.isMapped() ? Stream.of(type, "mapped-" + one.type()) : Stream.of(type);
  }

  /** The number of failed operations by host, type and errno. */
  Map<String, Long> errors() {
    return all()
        .filter(one -> one.has("error"))
        .map(one -> one.host() + " " + one.type() + " " + one.text("error"))
        .collect(groupingBy(name -> name, TreeMap::new, counting()));
  }
}
