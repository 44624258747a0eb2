package io.curvefs.metaserver.state;

import com.google.protobuf.ByteString;
import io.curvefs.id.InodeId;
import io.curvefs.proto.ChangeLinks;
import io.curvefs.proto.HardLink;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeOrBuilder;
import io.curvefs.proto.LinkList;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import java.util.zip.CRC32C;

/**
 * Maintains the {@link LinkList} of a file that has had several hard links, so that its quota
 * charge can follow a remaining one. Invariant: every listed link exists. The list may be
 * incomplete, and decides nothing but the charge.
 */
public final class LinkLists {
  /** Bounds the inode's row. Replicas must agree on it. */
  public static final int LINKS_MAX = 32;

  private LinkLists() {}

  public static HardLink link(long directory, ByteString name) {
    CRC32C hash = new CRC32C();
    hash.update(name.toByteArray());
    return HardLink.newBuilder().setDirectory(directory).setNameHash((int) hash.getValue()).build();
  }

  private static boolean isTracked(InodeOrBuilder file) {
    return file.getNlink() > 1 || file.getExtras().hasLinks();
  }

  /** Updates the list of a file whose link count already includes the change. */
  public static void apply(Inode.Builder file, ChangeLinks change) {
    boolean hasList = file.getExtras().hasLinks();
    if (hasList && file.getNlink() == 0) {
      file.getExtrasBuilder().clearLinks();
      return;
    }
    if (!hasList && !(change.hasAdded() && isTracked(file))) {
      return;
    }
    LinkList.Builder list = file.getExtras().getLinks().toBuilder();
    List<HardLink> links = new ArrayList<>(list.getLinksList());
    if (change.hasRemoved()) {
      if (!links.remove(change.getRemoved())) {
        list.clearFirstTree();
      }
    } else if (!change.hasAdded()) {
      // A repair, or a change under a format hold, may have removed any link.
      file.getExtrasBuilder().clearLinks();
      return;
    } else if (!hasList) {
      List<Long> trees = file.getExtras().getTreesList();
      list.setFirstTree(trees.isEmpty() ? InodeId.ROOT.value() : trees.get(trees.size() - 1));
    }
    list.clearLinks().addAllLinks(links);
    if (change.hasAdded()) {
      add(list, change.getAdded());
    }
    file.getExtrasBuilder().setLinks(list);
  }

  private static void add(LinkList.Builder list, HardLink link) {
    if (list.getLinksCount() < LINKS_MAX && !list.getLinksList().contains(link)) {
      list.addLinks(link);
    }
  }

  /** Whether {@link #learn} would change the file. */
  public static boolean canLearn(InodeOrBuilder file, HardLink link) {
    LinkList list = file.getExtras().getLinks();
    return isTracked(file)
        && !list.getLinksList().contains(link)
        && (list.getLinksCount() < LINKS_MAX || list.getFirstTree() != 0);
  }

  /**
   * Lists a link that a recount has met, and returns whether the file changed. The link may be the
   * first one, whose quotas are then no longer those of the first tree.
   */
  static boolean learn(Inode.Builder file, HardLink link) {
    if (!canLearn(file, link)) {
      return false;
    }
    add(file.getExtrasBuilder().getLinksBuilder().clearFirstTree(), link);
    return true;
  }

  /** Returns the directories to whose quotas the file may be charged, oldest link first. */
  public static List<Long> directories(InodeOrBuilder file) {
    LinkList list = file.getExtras().getLinks();
    return Stream.concat(
            Stream.of(list.getFirstTree()).filter(tree -> tree != 0),
            list.getLinksList().stream().map(HardLink::getDirectory))
        .distinct()
        .toList();
  }

  /** Whether a change that has been applied may have removed the link that had the charge. */
  static boolean needsRecount(InodeOrBuilder file, ChangeLinks change) {
    return change.getDelta() < 0
        && file.getExtras().hasLinks()
        && !directories(file).contains(change.getRemoved().getDirectory());
  }
}
