package io.curvefs.cli.copy;

import io.curvefs.cli.importing.FilterArguments;
import io.curvefs.cli.snapshot.OmittedSnapshots;
import io.curvefs.cli.support.JobOptions;
import io.curvefs.cli.tree.JobReport;
import io.curvefs.cli.tree.ProcessStatus;
import io.curvefs.cli.tree.TreeDestination;
import io.curvefs.client.control.TreeJobHandle;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.tree.importing.ImportFilter;
import io.curvefs.error.ErrorCode;
import io.curvefs.proto.CopyTree;
import io.curvefs.proto.Inode;
import io.curvefs.proto.TreeRequest;
import io.curvefs.proto.TreeStatus;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.DirectoryStream;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/** Copies a directory or a tar archive into a mount, or compares it with an earlier copy. */
@Command(
    name = "copy",
    description = {
      "Copy a directory or a tar archive into a mount. Files are uploaded in parallel and created"
          + " in batches, which is much faster than cp or tar for small files.",
      "Modes, ACLs, user attributes, modification times and links are preserved, and owners if you"
          + " have permission to set them."
          + " A file appears only when it is complete. Files that DST already has"
          + " are not copied again, so the same command resumes an interrupted copy."
          + " If SRC is a directory, files that are newer in DST are skipped.",
      "Entries that would leave DST are skipped. The exit status is 1 if any entry was skipped."
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  curvefs copy /data/imagenet /mnt/train/imagenet",
      "  curvefs copy imagenet.tar.gz /mnt/train/imagenet",
      "  cat shard-*.tar | curvefs copy - /mnt/train/imagenet",
      "  curvefs copy --delete --exclude '*.tmp' /nfs/team /mnt/train/team",
      "  curvefs copy --check /data/imagenet /mnt/train/imagenet"
    })
public final class CopyCommand implements Callable<Integer> {
  @Parameters(
      index = "0",
      paramLabel = "SRC",
      description =
          "A directory, or a tar archive, which may be compressed with gzip, bzip2, xz, zstd or lz4."
              + " '-' reads an archive from standard input.")
  private Path source;

  @Parameters(
      index = "1",
      paramLabel = "DST",
      description =
          "The directory in a mount that receives the contents of SRC. It is created if necessary.")
  private Path destination;

  @Option(
      names = "--check",
      description =
          "Copy nothing; compare DST with SRC byte by byte, and exit with 1 if anything differs"
              + " or, if SRC is a directory, exists only in DST.")
  private boolean check;

  @Option(
      names = "--overwrite",
      description = "Also replace files whose size and modification time match, or that are newer.")
  private boolean overwrite;

  @Option(
      names = "--replace-newer",
      description = "Also replace files that were modified later in DST than in SRC.")
  private boolean replaceNewer;

  @Option(
      names = "--delete",
      description =
          "First remove the entries of DST that are not in the directory SRC, except filtered"
              + " entries, snapshots and mount points. Refused if SRC is empty or cannot be listed"
              + " completely.")
  private boolean delete;

  @Option(
      names = "--dry-run",
      description =
          "Change nothing; list what the copy of a directory would add, update or remove.")
  private boolean dryRun;

  @Option(
      names = "--include",
      paramLabel = "PATTERN",
      description =
          "Copy only those paths of a directory that match a pattern as in .gitignore, such as"
              + " '*.{jpg,png}' or 'train/'. May be repeated.")
  private List<String> include = new ArrayList<>();

  @Option(
      names = "--exclude",
      paramLabel = "PATTERN",
      description = "Leave out paths that match, as in 'curvefs import'. May be repeated.")
  private List<String> exclude = new ArrayList<>();

  @Option(
      names = "--trust-times",
      description =
          "Keep files whose size and modification time match without comparing their bytes."
              + " This resumes the copy of the same archive faster. With --check, compare no contents.")
  private boolean trustTimes;

  @Option(
      names = "--exact-acls",
      description =
          "Copy and compare the ACLs of SRC even if DST has a default ACL. Otherwise new entries"
              + " inherit that, which may give more access than SRC does."
              + " So may the group that an archive gets in a setgid directory.")
  private boolean exactAcls;

  @Option(
      names = "--threads",
      paramLabel = "N",
      defaultValue = "32",
      description =
          "Number of files read, and of batches or files committed, in parallel. The mount"
              + " chooses the number of uploads. Default: ${DEFAULT-VALUE}")
  private int threads;

  @Option(names = "--json", description = "Print the result as JSON.")
  private boolean json;

  @Spec private CommandSpec spec;

  @Override
  public Integer call() throws IOException {
    JobOptions.requireThreads(threads);
    List<String> options =
        spec.commandLine().getParseResult().matchedOptions().stream()
            .map(OptionSpec::longestName)
            .toList();
    if (check) {
      refuse(
          options,
          List.of("--overwrite", "--replace-newer", "--delete", "--dry-run"),
          "--check copies nothing: omit %s or --check");
    }
    FilterArguments.requireSelection(include, exclude, options);
    ImportFilter filter = new ImportFilter(FilterArguments.translate(include, exclude, options));
    Path target = TreeDestination.resolve(destination).path();
    Path root = sourceDirectory(target);
    if (root == null && (isStandardInput() || Files.exists(source))) {
      refuse(
          options,
          List.of("--delete", "--dry-run", "--include", "--exclude"),
          "%s needs a directory as the source: unpack the archive first");
    }
    int status;
    try (CopyReport report = new CopyReport(json, dryRun)) {
      if (check) {
        status = check(root, filter, target, report);
      } else if (root == null) {
        status = copy(openArchive(), target, report);
      } else {
        status = copyDirectory(root, filter, target, report);
      }
    }
    if (root != null) {
      OmittedSnapshots.print(root);
    }
    return status;
  }

  private static void refuse(List<String> given, List<String> refused, String message) {
    for (String option : refused) {
      if (given.contains(option)) {
        throw new IllegalArgumentException(message.formatted(option));
      }
    }
  }

  private boolean isStandardInput() {
    return source.toString().equals("-");
  }

  /** Returns the real path of the source, or null if it is no directory. */
  private @Nullable Path sourceDirectory(Path target) throws IOException {
    if (isStandardInput() || !Files.isDirectory(source)) {
      return null;
    }
    Path root = source.toRealPath();
    if (target.startsWith(root)) {
      throw new IOException(
          "%s is inside %s: choose a destination outside the source"
              .formatted(FileNameCodec.of(destination), FileNameCodec.of(source)));
    }
    return root;
  }

  private int copyDirectory(Path root, ImportFilter filter, Path target, CopyReport report)
      throws IOException {
    Path earlier = Files.exists(target) ? target : null;
    TreeComparison comparison = new TreeComparison(report);
    if (!overwrite && hasEntries(target)) {
      comparison.run(root, target, filter, aclPolicy(target), delete, threads);
    }
    if (delete && earlier != null) {
      new ExtraEntryRemover(root, filter, comparison, report, dryRun).run(target);
    }
    ReplacementRule rule =
        overwrite
            ? ReplacementRule.ALL
            : replaceNewer ? ReplacementRule.DIFFERENT : ReplacementRule.OUTDATED;
    CopyEntryScanner scanner = new CopyEntryScanner(root, earlier, filter, comparison.changed());
    if (!dryRun) {
      return copy(new DirectorySource(scanner, rule, true, threads), target, report);
    }
    try (scanner) {
      new CopyPreview(rule, delete, report).run(scanner);
    }
    report.copied(true);
    return report.hasSkipped() ? 1 : 0;
  }

  private static boolean hasEntries(Path directory) {
    try (DirectoryStream<Path> entries = Files.newDirectoryStream(directory)) {
      return entries.iterator().hasNext();
    } catch (IOException | DirectoryIteratorException e) {
      return false; // the copy reports it, if it matters
    }
  }

  private CopyAclPolicy aclPolicy(Path target) throws IOException {
    return new CopyAclPolicy(new LocalXattrs(target).withAcls(LocalInodes.read(target)), exactAcls);
  }

  private CopySource openArchive() throws IOException {
    InputStream archive = isStandardInput() ? System.in : Files.newInputStream(source);
    try {
      return new TarSource(archive);
    } catch (IOException e) {
      archive.close();
      throw ofSource(e);
    }
  }

  private IOException ofSource(IOException failure) {
    return failure instanceof FileSystemException
        ? failure
        : new IOException(
            (isStandardInput() ? "standard input" : FileNameCodec.of(source))
                + ": "
                + failure.getMessage(),
            failure);
  }

  private int copy(CopySource entries, Path target, CopyReport report) throws IOException {
    boolean isNew = !Files.exists(target);
    CopyTree.Builder request =
        CopyTree.newBuilder()
            .setOverwrite(overwrite)
            .setCompare(!trustTimes)
            .setArchive(entries instanceof TarSource && !exactAcls)
            .setNewDestination(isNew)
            .setDirectoryMode(0777 & ~ProcessStatus.umask());
    try (TreeJobHandle job =
        TreeJobHandle.start(
            Files.createDirectories(target),
            TreeRequest.newBuilder().setThreads(threads).setCopy(request).build())) {
      Inode before = new LocalXattrs(target).withAcls(LocalInodes.read(target));
      CopyAclPolicy acls = new CopyAclPolicy(before, exactAcls);
      CopySender sender = new CopySender(entries, job, acls);
      sender.start();
      TreeStatus last = report.await(job);
      Throwable failure = sender.failure();
      entries.notes().forEach(report::warn);
      if (!last.hasFailure()) {
        warnOfAccess(report, sender, before, isNew);
        report.warnIfInherited(acls);
      }
      report.copied(!last.hasFailure() && failure == null);
      if (failure != null && !(failure instanceof IOException)) {
        throw new IllegalStateException("reading the source failed unexpectedly", failure);
      }
      // The job is cancelled if the sender cannot reach it, and the sender then knows why.
      if (last.hasFailure()
          && (failure == null || last.getFailure().getErrno() != ErrorCode.EINTR.code())) {
        throw new IOException(
            JobReport.describe(destination, last.getFailure())
                + "; the copy is incomplete: the same command resumes it");
      }
      if (failure instanceof IOException unreadable) {
        throw ofSource(unreadable);
      }
      return report.hasSkipped() ? 1 : 0;
    }
  }

  private void warnOfAccess(CopyReport report, CopySender sender, Inode before, boolean isNew) {
    Inode root = sender.root();
    report.warnOfLostAcls();
    if (root != null && !isNew) {
      report.warnIfWider(root, before);
    }
  }

  /** The root is null for an archive. */
  private int check(@Nullable Path root, ImportFilter filter, Path target, CopyReport report)
      throws IOException {
    if (!Files.exists(target)) {
      throw new IOException(
          FileNameCodec.of(destination)
              + " does not exist: --check only compares, so copy without it first");
    }
    CopyAclPolicy acls = aclPolicy(target);
    boolean comparesOwners = ProcessStatus.mayChangeOwners();
    try (CopySource entries =
        root == null
            ? openArchive()
            : new DirectorySource(
                new CopyEntryScanner(root, null, filter, EntrySelection.ALL),
                ReplacementRule.ALL,
                !trustTimes,
                threads)) {
      CopyChecker checker =
          new CopyChecker(entries, target, comparesOwners, !trustTimes, acls, threads);
      try {
        checker.run(report::checking);
      } catch (IOException e) {
        throw ofSource(e);
      }
      if (root != null) {
        checker.addExtras(root, filter);
      }
      CopyChecker.CheckResult result = checker.result();
      report.warnIfInherited(acls);
      if (!new LocalXattrs(target).supportsAcls()) {
        report.warn("warning: ACLs were not compared: they need a mount without the option noacl");
      }
      report.checked(result);
      return result.differences() == 0 ? 0 : 1;
    }
  }
}
