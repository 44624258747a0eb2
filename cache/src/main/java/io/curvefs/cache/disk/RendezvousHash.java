package io.curvefs.cache.disk;

import io.curvefs.cache.SliceBlockId;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/**
 * Assigns blocks to cache directories by rendezvous hashing: a block goes to the directory with the
 * highest score for it. Adding or removing a directory moves only that directory's share of the
 * blocks, and all processes that list the same directories, in any order, make the same choice.
 * Immutable.
 */
final class RendezvousHash {
  private final long[] seeds;

  RendezvousHash(List<Path> directories) {
    this.seeds = directories.stream().mapToLong(RendezvousHash::seed).toArray();
  }

  /** Returns the FNV-1a hash of the path, which is stable across processes and versions. */
  private static long seed(Path directory) {
    long hash = 0xcbf29ce484222325L;
    for (byte b : directory.toString().getBytes(StandardCharsets.UTF_8)) {
      hash = (hash ^ (b & 0xff)) * 0x100000001b3L;
    }
    return hash;
  }

  /** Returns the directory indexes in order of preference for the block. */
  List<Integer> ranked(SliceBlockId id) {
    long block = mix(id.slice() * 31 + id.index());
    List<Integer> ranked = new ArrayList<>(seeds.length);
    for (int i = 0; i < seeds.length; i++) {
      ranked.add(i);
    }
    ranked.sort((a, b) -> Long.compareUnsigned(mix(seeds[b] ^ block), mix(seeds[a] ^ block)));
    return ranked;
  }

  /** The finalizer of SplitMix64: every bit of the input changes half of the output. */
  private static long mix(long bits) {
    bits = (bits ^ (bits >>> 30)) * 0xbf58476d1ce4e5b9L;
    bits = (bits ^ (bits >>> 27)) * 0x94d049bb133111ebL;
    return bits ^ (bits >>> 31);
  }
}
