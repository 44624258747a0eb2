package io.curvefs.cli.copy;

import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.cli.tree.JobReport;
import io.curvefs.client.control.TreeJobHandle;
import io.curvefs.client.text.ByteSize;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.copy.CopyJob;
import io.curvefs.client.tree.copy.CopyPermissions;
import io.curvefs.proto.CopyEntry;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.TreeProblem;
import io.curvefs.proto.TreeStatus;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** Prints the progress and the result of a copy or a check. Not thread-safe. */
final class CopyReport extends JobReport {
  private static final int SEARCH_BY_OTHER_USERS = 011;
  private static final String REMOVED = "removed";

  private final boolean json;
  private final boolean isDryRun;
  private final List<JsonObject> problems = new ArrayList<>();

  private final List<JsonObject> changes = new ArrayList<>();

  /** What the command itself has done or, in a dry run, found. Added to the counts of the job. */
  private final Map<String, Long> ownCounts = new HashMap<>();

  CopyReport(boolean json, boolean isDryRun) {
    this.json = json;
    this.isDryRun = isDryRun;
  }

  @Override
  protected long count(String name) {
    return super.count(name) + ownCounts.getOrDefault(name, 0L);
  }

  private void add(String name, long count) {
    ownCounts.merge(name, count, Long::sum);
  }

  void skipped(String path, String reason) {
    add(TreeJobContext.SKIPPED, 1);
    problem("skipped", path, reason);
  }

  void removed(String path) {
    add(REMOVED, 1);
    if (isDryRun) {
      preview("remove", path);
    } else {
      progress.show("removed " + count(REMOVED) + " entries");
    }
  }

  void wouldCopy(String action, String path, CopyEntry entry) {
    if (entry.getInode().getType() == FileType.REGULAR && !entry.hasHardLink()) {
      add(CopyJob.FILES, 1);
      add(CopyJob.BYTES, entry.getInode().getLength());
    } else {
      boolean isDirectory = entry.getInode().getType() == FileType.DIRECTORY;
      add(isDirectory ? CopyJob.DIRECTORIES : CopyJob.OTHERS, 1);
    }
    preview(action, path);
  }

  void unchanged(long entries) {
    add(CopyJob.UNCHANGED, entries);
  }

  void comparing(long unchanged) {
    progress.show("comparing: " + unchanged + " unchanged");
  }

  private void preview(String action, String path) {
    if (!json) {
      System.out.println("would " + action + " " + TerminalEscaper.escape(path));
    } else if (changes.size() < CopyChecker.LISTED_MAX) {
      changes.add(new JsonObject().with("path", path).with("action", action));
    }
  }

  @Override
  protected double seconds() {
    return Math.round(super.seconds() * 1e3) / 1e3;
  }

  @Override
  public void progressed() {
    double bytes = (double) count(CopyJob.BYTES_READ);
    progress.show(
        "copied %d files, %d unchanged; read %s at %s/s"
            .formatted(
                count(CopyJob.FILES),
                count(CopyJob.UNCHANGED),
                ByteSize.text(bytes),
                ByteSize.text(bytes / Math.max(seconds(), 0.001))));
  }

  @Override
  public void received(TreeProblem problem) {
    problem("skipped", FileNameCodec.of(problem.getPath()), TreeJobHandle.reason(problem));
  }

  private void problem(String kind, String path, String reason) {
    String name = path.isEmpty() ? "." : path;
    warn(kind + ": " + name + ": " + reason);
    if (json && problems.size() < CopyChecker.LISTED_MAX) {
      problems.add(new JsonObject().with("path", name).with("reason", reason));
    }
  }

  @Override
  public void interrupted(TreeStatus last) {
    copied(false);
    System.err.println("curvefs: interrupted: run the same command again to resume");
  }

  void warnOfLostAcls() {
    if (count(CopyJob.ACLS_LOST) > 0) {
      warn(
          "warning: the mount has the option noacl: %d entries lost their ACLs and the access that these gave"
              .formatted(count(CopyJob.ACLS_LOST)));
    }
  }

  void warnIfInherited(CopyAclPolicy acls) {
    if (acls.inherits()) {
      warn(
          "warning: the destination's default ACL applies instead of the source's ACLs, and may"
              + " give more access: --exact-acls prevents that");
    }
  }

  /** Warns if an existing destination may admit users whom the source's top directory keeps out. */
  void warnIfWider(Inode source, Inode destination) {
    boolean hasSameGroup = source.getGid() == destination.getGid();
    boolean hasSameAcl = source.getExtras().getAcl().equals(destination.getExtras().getAcl());
    Inode allowed =
        hasSameGroup && hasSameAcl
            ? source
            : CopyPermissions.forAnotherGroup(CopyPermissions.withoutAcls(source));
    if ((destination.getMode() & ~allowed.getMode() & SEARCH_BY_OTHER_USERS) != 0) {
      warn(
          "warning: the destination existed and keeps its permissions, which may admit more users"
              + " than the source's: restrict it with chmod or setfacl");
    }
  }

  /**
   * Prints the result of a copy.
   *
   * @param hasReachedEnd whether all entries of the source were processed
   */
  void copied(boolean hasReachedEnd) {
    progress.clear();
    if (count(CopyJob.OWNERS_LOST) > 0) {
      System.err.printf(
          "curvefs: no permission to preserve the owner or group of %d entries%n",
          count(CopyJob.OWNERS_LOST));
    }
    if (count(CopyJob.ACCESS_REDUCED) > 0) {
      warn(
          count(CopyJob.ACCESS_REDUCED)
              + " entries got another group, without the old group's access: grant it with chmod or setfacl");
    }
    if (count(CopyJob.ACCESS_SHARED) > 0) {
      warn(
          "warning: "
              + count(CopyJob.ACCESS_SHARED)
              + " entries give their group's access to that of a setgid directory: --exact-acls prevents that");
    }
    if (json) {
      JsonOutput.print(
          new JsonObject()
              .with("complete", hasReachedEnd && !hasSkipped())
              .with("files", count(CopyJob.FILES))
              .with("bytes", count(CopyJob.BYTES))
              .with("directories", count(CopyJob.DIRECTORIES))
              .with("links_and_special_files", count(CopyJob.OTHERS))
              .with("entries_unchanged", count(CopyJob.UNCHANGED))
              .with("entries_removed", count(REMOVED))
              .with("entries_skipped", count(TreeJobContext.SKIPPED))
              .with("owners_not_preserved", count(CopyJob.OWNERS_LOST))
              .with("seconds", seconds())
              .with("dry_run", isDryRun)
              .withIf(isDryRun, "changes", changes)
              .with("skipped", problems));
      return;
    }
    System.out.printf(
        "%s %d files (%s), %d directories and %d links or special files%s%s%s%s%n",
        isDryRun ? "dry run: would copy" : "copied",
        count(CopyJob.FILES),
        ByteSize.text(count(CopyJob.BYTES)),
        count(CopyJob.DIRECTORIES),
        count(CopyJob.OTHERS),
        isDryRun ? "" : " in %.1f s".formatted(seconds()),
        count(CopyJob.UNCHANGED) == 0 ? "" : "; " + count(CopyJob.UNCHANGED) + " unchanged",
        count(REMOVED) == 0 ? "" : "; " + count(REMOVED) + (isDryRun ? " to remove" : " removed"),
        hasSkipped() ? "; " + count(TreeJobContext.SKIPPED) + " skipped" : "");
  }

  void checking(long entries) {
    progress.show("checked " + entries + " entries");
  }

  void checked(CopyChecker.CheckResult result) {
    result.listed().forEach((path, reason) -> problem("differs", path, reason));
    progress.clear();
    if (json) {
      JsonOutput.print(
          new JsonObject()
              .with("entries", result.entries())
              .with("bytes", result.bytes())
              .with("entries_different", result.differences())
              .with("seconds", seconds())
              .with("different", problems));
      return;
    }
    System.out.printf(
        "checked %d entries (%s) in %.1f s: %s%n",
        result.entries(),
        ByteSize.text(result.bytes()),
        seconds(),
        result.differences() == 0
            ? "no differences"
            : result.differences()
                + " differ; copy again, with --overwrite if contents differ, and --delete for extra entries");
  }
}
