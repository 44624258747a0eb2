package io.curvefs.space;

import java.util.Collection;
import java.util.Set;

/**
 * The volumes on which blocks may be allocated.
 *
 * @param numbers the volume numbers; empty means any volume
 */
public record VolumeSet(Set<Integer> numbers) {
  public static final VolumeSet ANY = new VolumeSet(Set.of());

  public VolumeSet {
    numbers = Set.copyOf(numbers);
  }

  public static VolumeSet of(Collection<Integer> numbers) {
    return numbers.isEmpty() ? ANY : new VolumeSet(Set.copyOf(numbers));
  }

  public boolean includes(VolumeNumber volume) {
    return numbers.isEmpty() || numbers.contains(volume.value());
  }
}
