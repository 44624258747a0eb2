package io.curvefs.admin.status;

import io.curvefs.admin.support.JsonObject;
import io.curvefs.proto.TrashUsage;

/** Describes what a user has in the trash, for {@code status} and {@code summary}. */
public final class TrashUsageJson {
  private TrashUsageJson() {}

  public static JsonObject of(TrashUsage user) {
    return new JsonObject()
        .with("uid", Integer.toUnsignedLong(user.getUid()))
        .with("trash_bytes", user.getBytes())
        .with("trash_inodes", user.getInodes());
  }
}
