package io.curvefs.metaserver.coordinator.table;

import io.curvefs.proto.FileSystem;
import io.curvefs.proto.Volume;
import io.curvefs.proto.VolumeStorage;
import io.curvefs.space.VolumeLayout;
import io.curvefs.space.VolumeUri;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * Validates a file system's volumes. Has no side effects. Each error message is a sentence that
 * includes the fix.
 */
public final class VolumeRules {
  static final int NUMBER_MAX = Short.MAX_VALUE;

  /**
   * Maximum number of volumes per file system, because its row is sent to every mount and server.
   */
  static final int VOLUMES_MAX = 1024;

  /** Minimum quarantine. The timeout of a device operation is a quarter of the quarantine. */
  static final int QUARANTINE_SECONDS_MIN = 4;

  static final int QUARANTINE_SECONDS_MAX = 7 * 24 * 3600;

  private static final int NUMBER_SHIFT = 48;
  private static final Pattern URI = Pattern.compile("[!-+\\--~]{1,1024}");

  private VolumeRules() {}

  /** The address of a block group's first block. */
  static long address(int volume, long group) {
    return (long) volume << NUMBER_SHIFT | group * VolumeLayout.GROUP_BLOCKS;
  }

  public static int numberOf(long address) {
    return (int) (address >>> NUMBER_SHIFT);
  }

  /** Returns the index, within its volume, of the block group that contains the address. */
  public static long groupOf(long address) {
    return (address & (1L << NUMBER_SHIFT) - 1) / VolumeLayout.GROUP_BLOCKS;
  }

  /** Returns the number of block groups of a volume, including a partial last one. */
  static long groups(Volume volume) {
    return (volume.getBlocks() + VolumeLayout.GROUP_BLOCKS - 1) / VolumeLayout.GROUP_BLOCKS;
  }

  public static int groupBlocks(Volume volume, long group) {
    return (int)
        Math.min(VolumeLayout.GROUP_BLOCKS, volume.getBlocks() - group * VolumeLayout.GROUP_BLOCKS);
  }

  /**
   * Validates the volumes of a new file system, and returns an error message or null if they are
   * valid.
   *
   * @param others all existing file systems
   */
  public static @Nullable String problem(VolumeStorage wanted, List<FileSystem> others) {
    if (wanted.getVolumesCount() == 0) {
      return "a file system on volumes needs at least one: specify it with --volume";
    }
    String quarantine = quarantineProblem(wanted.getQuarantineSeconds());
    if (quarantine != null) {
      return quarantine;
    }
    if (wanted.getVolumesList().stream()
        .noneMatch(volume -> volume.getPoolSet().equals(wanted.getPoolSet()))) {
      return "no volume is in the default pool set '"
          + wanted.getPoolSet()
          + "': use the pool set of one of the volumes";
    }
    return new VolumeValidator(Map.of(), others).problem(wanted.getVolumesList());
  }

  private static @Nullable String quarantineProblem(int seconds) {
    return seconds >= QUARANTINE_SECONDS_MIN && seconds <= QUARANTINE_SECONDS_MAX
        ? null
        : "the quarantine must be %s to %s seconds, not %s: change --quarantine"
            .formatted(
                QUARANTINE_SECONDS_MIN, QUARANTINE_SECONDS_MAX, Integer.toUnsignedString(seconds));
  }

  /**
   * Validates a change of the quarantine, and returns an error message or null if it is valid.
   *
   * @param wanted the new quarantine in seconds, or 0 for no change
   */
  static @Nullable String quarantineProblem(VolumeStorage storage, int wanted) {
    int before = storage.getQuarantineSeconds();
    if (wanted > 0 && wanted < before) {
      return "the quarantine is "
          + before
          + " seconds, and mounts rely on it: --quarantine can be increased but not reduced";
    }
    return wanted == 0 ? null : quarantineProblem(wanted);
  }

  /**
   * Validates new or changed volumes, and returns an error message or null if they are valid.
   *
   * @param others all existing file systems, including this one
   */
  static @Nullable String problem(
      FileSystem fileSystem, List<Volume> wanted, List<FileSystem> others) {
    Map<Integer, Volume> own = new HashMap<>();
    fileSystem
        .getVolumeStorage()
        .getVolumesList()
        .forEach(volume -> own.put(volume.getNumber(), volume));
    return new VolumeValidator(
            own, others.stream().filter(other -> other.getId() != fileSystem.getId()).toList())
        .problem(wanted);
  }

  /** Merges new or changed volumes into the existing ones, sorted by volume number. */
  public static List<Volume> merged(List<Volume> before, List<Volume> changed) {
    Map<Integer, Volume> byNumber = new TreeMap<>();
    before.forEach(volume -> byNumber.put(volume.getNumber(), volume));
    changed.forEach(volume -> byNumber.put(volume.getNumber(), volume));
    return List.copyOf(byNumber.values());
  }

  private record VolumeValidator(Map<Integer, Volume> own, List<FileSystem> others) {
    @Nullable String problem(List<Volume> wanted) {
      Set<Integer> numbers = new HashSet<>();
      for (Volume volume : wanted) {
        String problem = problem(volume);
        if (problem != null) {
          return problem;
        }
        if (!numbers.add(volume.getNumber())) {
          return "two volumes have the number " + volume.getNumber() + ": give each its own";
        }
      }
      List<Volume> all = merged(List.copyOf(own.values()), wanted);
      if (all.size() > VOLUMES_MAX) {
        return "a file system can have at most "
            + VOLUMES_MAX
            + " volumes: enlarge the existing ones with 'curvefs volume expand'";
      }
      return findDuplicate(all);
    }

    private @Nullable String problem(Volume volume) {
      String uri = VolumeUri.redacted(volume.getUri());
      if (!URI.matcher(volume.getUri()).matches()) {
        return "'"
            + uri
            + "' is not a valid volume URI: use 1 to 1024 printable ASCII characters and no comma";
      }
      if (volume.getUuid().isEmpty()) {
        return "volume " + uri + " has no UUID: format it first";
      }
      String nameProblem = ResourceNames.problem(volume.getPoolSet(), "pool set");
      if (nameProblem != null) {
        return nameProblem;
      }
      if (volume.getBlocks() < 1 || volume.getBlocks() > VolumeLayout.BLOCKS_MAX) {
        return ("volume %s has %s blocks of 4 KiB, but must have 1 to %s: use a device of"
                + " another size")
            .formatted(uri, Long.toUnsignedString(volume.getBlocks()), VolumeLayout.BLOCKS_MAX);
      }
      Volume before = own.get(volume.getNumber());
      return before == null ? validateAdded(volume) : validateChanged(before, volume);
    }

    private @Nullable String validateAdded(Volume added) {
      int number = added.getNumber();
      int highest = own.keySet().stream().mapToInt(used -> used).max().orElse(0);
      if (number > highest && number <= NUMBER_MAX) {
        return usedElsewhere(added);
      }
      return "volume "
          + VolumeUri.redacted(added.getUri())
          + " cannot have the number "
          + Integer.toUnsignedString(number)
          + (highest >= NUMBER_MAX
              ? ": no volume number is left; expand a volume instead"
              : ": numbers are never reused, and the next is "
                  + (highest + 1)
                  + " (a volume may have been added concurrently: try again)");
    }

    private @Nullable String usedElsewhere(Volume added) {
      for (FileSystem other : others) {
        for (Volume used : other.getVolumeStorage().getVolumesList()) {
          if (used.getUuid().equals(added.getUuid())) {
            return "volume %s is already volume %s of file system '%s' (%s): use another device"
                .formatted(
                    VolumeUri.redacted(added.getUri()),
                    used.getNumber(),
                    other.getName(),
                    VolumeUri.redacted(used.getUri()));
          }
        }
      }
      return null;
    }

    private static @Nullable String validateChanged(Volume before, Volume after) {
      String which =
          "volume " + before.getNumber() + " (" + VolumeUri.redacted(before.getUri()) + ")";
      if (!before.getUuid().equals(after.getUuid())) {
        return ("%s has the UUID %s, but the device there now has %s: point its URI at the right"
                + " device; if that device was reformatted, its data is lost")
            .formatted(which, before.getUuid(), after.getUuid());
      }
      if (after.getBlocks() < before.getBlocks()) {
        return ("%s has %s blocks of 4 KiB and cannot shrink to %s: restore the device's"
                + " previous size")
            .formatted(which, before.getBlocks(), after.getBlocks());
      }
      if (!before.getPoolSet().equals(after.getPoolSet())) {
        return "%s is in pool set '%s' and cannot be moved to '%s'"
            .formatted(which, before.getPoolSet(), after.getPoolSet());
      }
      return null;
    }

    private static @Nullable String findDuplicate(List<Volume> all) {
      Map<String, Volume> byUri = new HashMap<>();
      Map<String, Volume> byUuid = new HashMap<>();
      for (Volume volume : all) {
        Volume sameUri = byUri.put(volume.getUri(), volume);
        if (sameUri != null) {
          return ("%s would be both volume %s and volume %s: list each device once; for an"
                  + " enlarged device, use 'curvefs volume expand'")
              .formatted(
                  VolumeUri.redacted(volume.getUri()), sameUri.getNumber(), volume.getNumber());
        }
        Volume sameUuid = byUuid.put(volume.getUuid(), volume);
        if (sameUuid != null) {
          return "%s is the same volume as %s (number %s) under another URI: list each device once"
              .formatted(
                  VolumeUri.redacted(volume.getUri()),
                  VolumeUri.redacted(sameUuid.getUri()),
                  sameUuid.getNumber());
        }
      }
      return null;
    }
  }
}
