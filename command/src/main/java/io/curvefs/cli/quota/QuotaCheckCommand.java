package io.curvefs.cli.quota;

import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.cli.quota.QuotaCounterVerifier.ComparisonOutcome;
import io.curvefs.cli.quota.QuotaCounterVerifier.OwnerComparison;
import io.curvefs.cli.quota.QuotaCounterVerifier.QuotaCheckResult;
import io.curvefs.cli.quota.QuotaCounterVerifier.QuotaComparison;
import io.curvefs.cli.quota.QuotaUsageScan.MischargedDirectory;
import io.curvefs.cli.terminal.ProgressLine;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.usage.QuotaClient;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.QuotaUse;
import java.io.IOException;
import java.util.List;
import java.util.Locale;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Compares quota counters with the actual usage of their directory trees. */
@Command(
    name = "check",
    description = {
      "Scan a tree and compare its usage with the quota counters.",
      "Exits with 1 if they differ. Totals of a tree that is being written may not be"
          + " comparable; this is reported but does not count as a difference. A check of / also"
          + " compares the usage of each user and group."
    })
final class QuotaCheckCommand extends AbstractQuotaCommand {
  @Parameters(
      index = "1",
      arity = "0..1",
      paramLabel = "PATH",
      defaultValue = "/",
      description = "Path within the file system. Default: ${DEFAULT-VALUE}")
  private String path;

  @Option(
      names = "--repair",
      description = "Recount the usage of the quotas that are wrong, then check again.")
  private boolean repair;

  @Option(names = "--json", description = "Print JSON.")
  private boolean json;

  @Override
  public Integer call() throws IOException {
    QuotaCheckResult findings;
    List<MischargedDirectory> recounted = List.of();
    boolean recountsOwners;
    try (MetaClient meta = open("check");
        ProgressLine progress = new ProgressLine()) {
      InodeId top = directory(meta, path);
      QuotaCounterVerifier check =
          new QuotaCounterVerifier(
              meta,
              () -> awaitUsage(meta, top),
              () -> {
                awaitOwners(meta);
                return fetchOwners(meta);
              },
              names -> progress.show("checked " + names + " entries"));
      findings = check.check(top, FileNameCodec.byteString(path));
      recountsOwners = repair && findings.hasWrongOwner();
      if (recountsOwners) {
        new QuotaClient(meta).recountOwners();
      }
      if (recountsOwners || (repair && !findings.directories().isEmpty())) {
        recounted = findings.directories();
        for (MischargedDirectory one : recounted) {
          recount(meta, one.directory());
        }
        findings = check.check(top, FileNameCodec.byteString(path));
      }
    }

    if (json) {
      JsonOutput.print(
          new JsonObject()
              .with("ok", !findings.hasDifference())
              .with("names", findings.names())
              .with("quotas", findings.quotas().stream().map(QuotaCheckCommand::toJson).toList())
              .with("miscounted", toJson(findings.directories()))
              .with("recounted", toJson(recounted))
              .with("owners", ownersToJson(findings))
              .with("owners_recounted", recountsOwners));
    } else {
      if (recountsOwners) {
        System.out.println("users and groups: recounted");
      }
      recounted.forEach(
          one ->
              System.out.println(TerminalEscaper.escape(displayPath(one.path())) + ": recounted"));
      print(findings);
    }
    return findings.hasDifference() ? 1 : 0;
  }

  private static void recount(MetaClient meta, InodeId directory) throws ErrorCodeException {
    try {
      new QuotaClient(meta).recount(directory);
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ENOENT) { // ENOENT: the directory was removed concurrently
        throw e;
      }
    }
  }

  private void print(QuotaCheckResult findings) {
    for (QuotaComparison one : findings.quotas()) {
      String said = describe(one.outcome(), one.bytes(), one.inodes(), one.counted());
      System.out.println(TerminalEscaper.escape(displayPath(one.path())) + ": " + said);
    }
    printOwners(findings.owners());
    for (MischargedDirectory one : findings.directories()) {
      System.out.printf(
          "%s: %d of its entries are charged to the wrong quotas%n",
          TerminalEscaper.escape(displayPath(one.path())), one.inodes());
    }
    System.out.printf(
        "checked %d entries and %d quotas: %s%n",
        findings.names(), findings.quotas().size(), verdict(findings));
  }

  /** Names only the owners that are not right, because there may be thousands. */
  private static void printOwners(List<OwnerComparison> owners) {
    List<OwnerComparison> named =
        owners.stream().filter(one -> one.outcome() != ComparisonOutcome.RIGHT).toList();
    OwnerQuotaReport report = report(named);
    for (OwnerComparison one : named) {
      System.out.println(
          TerminalEscaper.escape(report.label(one.counted().getOwner()))
              + ": "
              + describe(one.outcome(), one.bytes(), one.inodes(), one.counted()));
    }
    if (!owners.isEmpty()) {
      System.out.printf(
          "users and groups: %d of %d as counted%n", owners.size() - named.size(), owners.size());
    }
  }

  private static OwnerQuotaReport report(List<OwnerComparison> owners) {
    return new OwnerQuotaReport(owners.stream().map(one -> one.counted().getOwner()).toList());
  }

  private static String describe(
      ComparisonOutcome outcome, long bytes, long inodes, QuotaUse counted) {
    String found = "%d bytes in %d inodes".formatted(bytes, inodes);
    return switch (outcome) {
      case RIGHT -> found + ", as counted";
      case CHANGING -> "about " + found + "; not compared, because it is being written";
      case WRONG ->
          "%s, but %d bytes in %d inodes are counted"
              .formatted(found, counted.getBytes(), counted.getInodes());
    };
  }

  private String verdict(QuotaCheckResult findings) {
    if (!findings.hasDifference()) {
      return "no difference";
    }
    if (findings.directories().isEmpty() && !displayPath(path).equals("/")) {
      return ("files elsewhere may be charged to this quota: 'curvefs quota check %s /"
              + " --repair' finds them")
          .formatted(name);
    }
    return repair || (findings.directories().isEmpty() && !findings.hasWrongOwner())
        ? "differences remain that a recount does not repair"
        : "--repair recounts them";
  }

  private static JsonObject toJson(QuotaComparison one) {
    JsonObject subject = new JsonObject().with("path", displayPath(one.path()));
    return withOutcome(subject, one.outcome(), one.bytes(), one.inodes(), one.counted());
  }

  private static List<JsonObject> ownersToJson(QuotaCheckResult findings) {
    OwnerQuotaReport report = report(findings.owners());
    return findings.owners().stream()
        .map(
            one ->
                withOutcome(
                    report.toJson(one.counted().getOwner()),
                    one.outcome(),
                    one.bytes(),
                    one.inodes(),
                    one.counted()))
        .toList();
  }

  private static JsonObject withOutcome(
      JsonObject subject, ComparisonOutcome outcome, long bytes, long inodes, QuotaUse counted) {
    return subject
        .with("outcome", outcome.name().toLowerCase(Locale.ROOT))
        .with("found_bytes", bytes)
        .with("counted_bytes", counted.getBytes())
        .with("inodes_found", inodes)
        .with("inodes_counted", counted.getInodes());
  }

  private static List<JsonObject> toJson(List<MischargedDirectory> directories) {
    return directories.stream()
        .map(
            one ->
                new JsonObject()
                    .with("path", displayPath(one.path()))
                    .with("entries", one.inodes()))
        .toList();
  }
}
