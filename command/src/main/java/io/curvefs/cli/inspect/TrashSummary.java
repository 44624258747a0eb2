package io.curvefs.cli.inspect;

import io.curvefs.admin.status.TrashUsageJson;
import io.curvefs.admin.status.UsageTotals;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.cli.support.UserNames;
import io.curvefs.cli.terminal.TextTable;
import io.curvefs.cli.tree.JobResults;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.inspect.UncachedInodeReader;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.text.ByteSize;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.trash.TrashUsageJob;
import io.curvefs.id.InodeId;
import io.curvefs.proto.GetUsage;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.SummarizeTrash;
import io.curvefs.proto.TrashUsage;
import io.curvefs.proto.TreeRequest;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/**
 * The part of {@code summary --by user} about what was deleted from the tree.
 *
 * @param users largest first
 */
record TrashSummary(List<TrashUsage> users) {
  static final TrashSummary NONE = new TrashSummary(List.of());

  /** Measures what the user may list in a mount. A mount of release 0.9 cannot tell. */
  static TrashSummary inMount(Path tree) throws IOException {
    List<TrashUsage> users = new ArrayList<>();
    try {
      new JobResults<>(TrashUsage.parser(), users::add)
          .query(
              tree,
              TreeRequest.newBuilder().setSummarizeTrash(SummarizeTrash.getDefaultInstance()));
    } catch (IOException e) {
      System.err.println("curvefs: the trash is not shown: " + e.getMessage());
      return NONE;
    }
    return new TrashSummary(users);
  }

  /** Uses the metaservers' counters for the whole file system, and otherwise lists the trash. */
  static TrashSummary withToken(PathArgumentCommand command, UncachedInodeReader reads, Inode top)
      throws IOException {
    GetUsage.Builder get = GetUsage.newBuilder().setTrashUsers(true);
    UsageTotals usage =
        new UsageTotals(
            List.copyOf(reads.readAll(ReadRequest.newBuilder().setGetUsage(get)).values()));
    if (usage.trashInodes() == 0) {
      return NONE;
    }
    List<TrashUsage> counted = usage.trashUsers();
    if (top.getId() == InodeId.ROOT.value()
        && counted.stream().mapToLong(TrashUsage::getInodes).sum() >= usage.trashInodes()) {
      return new TrashSummary(counted);
    }
    try (MetaClient meta = command.connect(command.fileSystem(), "curvefs summary")) {
      return new TrashSummary(
          new TrashUsageJob(new NamespaceClient(meta, MetaOptions.DEFAULTS), meta)
              .measure(new TreeJobContext(JobCaller.ROOT, new InodeId(top.getId()), 1)));
    }
  }

  List<JsonObject> toJson(int shownMax) {
    return users.stream().limit(shownMax).map(TrashUsageJson::of).toList();
  }

  /** Returns the table that follows that of the tree; empty if the trash is. */
  String text(int shownMax) {
    if (users.isEmpty()) {
      return "";
    }
    List<TrashUsage> shown = users.subList(0, Math.min(users.size(), shownMax));
    Map<Long, String> names = UserNames.of(shown.stream().map(TrashSummary::uid).toList());
    TextTable table = new TextTable("TRASH", "INODES", "UID", "USER");
    for (TrashUsage user : shown) {
      String uid = Long.toString(uid(user));
      addRow(table, List.of(user), uid, names.getOrDefault(uid(user), uid));
    }
    List<TrashUsage> rest = users.subList(shown.size(), users.size());
    if (!rest.isEmpty()) {
      addRow(table, rest, "-", "(%d more)".formatted(rest.size()));
    }
    addRow(table, users, "-", "(total)");
    return "\n" + table;
  }

  private static long uid(TrashUsage user) {
    return Integer.toUnsignedLong(user.getUid());
  }

  private static void addRow(TextTable table, List<TrashUsage> some, String uid, String name) {
    table.row(
        ByteSize.text(some.stream().mapToDouble(TrashUsage::getBytes).sum()),
        some.stream().mapToLong(TrashUsage::getInodes).sum(),
        uid,
        name);
  }
}
