package io.curvefs.client.job;

/** The texts that tree jobs and warmups share. */
public final class JobMessages {
  private JobMessages() {}

  public static String user(int uid) {
    return uid == 0 ? "root" : "uid " + Integer.toUnsignedString(uid);
  }

  public static String cancelledBy(int uid) {
    return "cancelled by " + user(uid);
  }
}
