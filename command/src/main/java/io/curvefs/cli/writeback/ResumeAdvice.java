package io.curvefs.cli.writeback;

import static io.curvefs.client.text.ShellQuoter.quote;

import com.google.protobuf.ByteString;
import io.curvefs.admin.support.TimeFormat;
import io.curvefs.client.text.ByteSize;
import io.curvefs.proto.KeptEntries;
import io.curvefs.proto.KeptEntry;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * The messages of a resume that has found no earlier version of a lost save.
 *
 * @param pathOf turns the path of a result into one that follows from the command's argument
 */
record ResumeAdvice(String directory, Function<ByteString, String> pathOf) {
  /**
   * Returns the lines that say what was kept, and how to continue.
   *
   * @param kept null if the mount has not searched, for example because there are too many entries
   */
  List<String> lines(@Nullable KeptEntries kept) {
    List<String> lines = new ArrayList<>();
    if (kept == null) {
      lines.add(
          "an earlier version may exist under another name: see 'ls' and 'curvefs trash list' of "
              + directory);
    } else if (kept.getCount() == 0) {
      lines.add("no earlier version of yours was kept in " + directory);
    } else {
      lines.add("these entries were kept, but resume cannot tell whether one is a checkpoint:");
      kept.getEntriesList().forEach(entry -> lines.add("  " + describe(entry)));
      if (kept.getCount() > kept.getEntriesCount()) {
        lines.add("  and %d more".formatted(kept.getCount() - kept.getEntriesCount()));
      }
      if (addCommands(kept.getEntriesList(), lines)) {
        lines.add(
            "nothing was changed. The lost save heals if its host mounts again with its journal");
        return lines;
      }
    }
    lines.add(
        ("cannot resume. If %s is a single checkpoint, name its parent. Otherwise mount the lost host"
                + " again with its journal, or add --allow-empty to start without the lost files")
            .formatted(directory));
    return lines;
  }

  private String describe(KeptEntry entry) {
    String place = "";
    if (entry.getRestoredByResume()) {
      place = "; in the trash, from which --allow-empty restores it";
    } else if (entry.getRemoved()) {
      place = "; in the trash, from which this restores it: " + restoreFromTrash(entry);
    }
    return "%s (%s, written %s)%s"
        .formatted(
            pathOf.apply(entry.getPath()) + (entry.getDirectory() ? "/" : ""),
            ByteSize.text(entry.getBytes()),
            TimeFormat.LOCAL.format(Instant.ofEpochMilli(entry.getModifiedMillis())),
            place);
  }

  /** Returns false if no entry is suggested in place of the lost ones. */
  private boolean addCommands(List<KeptEntry> entries, List<String> lines) {
    List<KeptEntry> chosen =
        entries.stream().filter(entry -> !entry.getReplaces().isEmpty()).toList();
    if (chosen.isEmpty()) {
      return false;
    }
    List<String> commands = new ArrayList<>();
    commands.add("curvefs writeback resume --allow-empty " + operand(directory));
    List<String> copies = new ArrayList<>();
    for (KeptEntry entry : chosen) {
      boolean hasLostName = entry.getPath().equals(entry.getReplaces());
      if (entry.getRemoved() && !entry.getRestoredByResume()) {
        // The resume frees the lost name, but it also moves other removed entries to .curvefs-lost.
        commands.add(hasLostName ? commands.size() : 0, restoreFromTrash(entry));
      }
      if (!hasLostName) {
        // The resume leaves the rest of a lost directory in place, which mv keeps as NAME.~1~.
        copies.add(
            "%s %s %s"
                .formatted(
                    entry.getDirectory() ? "mv -T --backup=numbered" : "cp -p",
                    operand(pathOf.apply(entry.getPath())),
                    operand(pathOf.apply(entry.getReplaces()))));
      }
    }
    lines.add(
        "to give up the lost save and continue from %s, run:"
            .formatted(paths(chosen, KeptEntry::getPath)));
    lines.add("  " + String.join(" && ", commands));
    if (!copies.isEmpty()) {
      lines.add(
          "if the job loads only %s, then also run:"
              .formatted(paths(chosen, KeptEntry::getReplaces)));
      lines.add("  " + String.join(" && ", copies));
    }
    return true;
  }

  private String paths(List<KeptEntry> entries, Function<KeptEntry, ByteString> path) {
    return String.join(" and ", entries.stream().map(path).map(pathOf).toList());
  }

  private String restoreFromTrash(KeptEntry entry) {
    return "curvefs trash restore --inode %s %s"
        .formatted(Long.toUnsignedString(entry.getInode()), operand(pathOf.apply(entry.getPath())));
  }

  private static String operand(String path) {
    return quote(path.startsWith("-") ? "./" + path : path);
  }
}
