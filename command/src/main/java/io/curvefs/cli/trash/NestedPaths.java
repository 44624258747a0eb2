package io.curvefs.cli.trash;

import com.google.protobuf.ByteString;
import io.curvefs.client.text.FileNameCodec;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.IntStream;

/**
 * Finds the paths of a restore that are above or below another. A listing has lines for both a
 * directory and its entries, and restoring either can leave nothing to restore for the other.
 */
final class NestedPaths {
  private final Set<List<ByteString>> selected = new HashSet<>();
  private final Set<List<ByteString>> ancestors = new HashSet<>();

  NestedPaths(List<ByteString> paths) {
    for (ByteString path : paths) {
      List<ByteString> names = FileNameCodec.names(path);
      selected.add(names);
      ancestors.addAll(ancestorsOf(names));
    }
  }

  boolean contains(ByteString path) {
    List<ByteString> names = FileNameCodec.names(path);
    return ancestors.contains(names) || ancestorsOf(names).stream().anyMatch(selected::contains);
  }

  private static List<List<ByteString>> ancestorsOf(List<ByteString> names) {
    return IntStream.range(0, names.size()).mapToObj(depth -> names.subList(0, depth)).toList();
  }
}
