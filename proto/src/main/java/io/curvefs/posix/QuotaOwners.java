package io.curvefs.posix;

import io.curvefs.proto.InodeExtrasOrBuilder;
import io.curvefs.proto.QuotaOwner;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;

/** The users and groups that quotas can limit. Pure. */
public final class QuotaOwners {
  public static final QuotaOwner DEFAULT_USER =
      QuotaOwner.newBuilder().setKind(QuotaOwner.Kind.DEFAULT_USER).build();

  /** The default, the users, and then the groups. */
  public static final Comparator<QuotaOwner> ORDER =
      Comparator.comparingInt(QuotaOwner::getKindValue)
          .thenComparing(QuotaOwner::getId, Integer::compareUnsigned);

  private QuotaOwners() {}

  public static QuotaOwner user(int uid) {
    return QuotaOwner.newBuilder().setKind(QuotaOwner.Kind.USER).setId(uid).build();
  }

  public static QuotaOwner group(int gid) {
    return QuotaOwner.newBuilder().setKind(QuotaOwner.Kind.GROUP).setId(gid).build();
  }

  /**
   * Returns the owners that a linked inode counts for. One in a snapshot counts for none, because
   * its owners need not have taken the snapshot, and may be unable to delete it.
   */
  public static List<QuotaOwner> of(int uid, int gid, InodeExtrasOrBuilder extras) {
    return extras.hasSnapshot() ? List.of() : List.of(user(uid), group(gid));
  }

  /** Returns "default_user", "user" or "group", as in JSON and in dumps. */
  public static String kindName(QuotaOwner owner) {
    return owner.getKind().name().toLowerCase(Locale.ROOT);
  }

  /** Whether the owner can have a quota. Root and its group are counted, but never limited. */
  public static boolean canBeLimited(QuotaOwner owner) {
    return switch (owner.getKind()) {
      case DEFAULT_USER -> owner.getId() == 0;
      case USER, GROUP -> owner.getId() != 0;
      case UNKNOWN, UNRECOGNIZED -> false;
    };
  }
}
