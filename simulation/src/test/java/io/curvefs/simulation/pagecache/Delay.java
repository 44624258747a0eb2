package io.curvefs.simulation.pagecache;

/** The places at which other threads may overtake a thread of the kernel or of the mount. */
enum Delay {
  /** The kernel has sent a request, and the mount has not seen it. */
  REQUEST(0.1),

  /** The mount waits for an upload, or for attributes that a metaserver has already sent. */
  SERVER(0),

  /** The mount has sent a reply, and the kernel has not applied it. */
  REPLY(0.1),

  /** The mount has decided on a drop or a greater length, and the kernel has not seen it. */
  NOTIFICATION(0.1),

  /** The kernel has applied the length in a reply, and still has the old pages. */
  NEW_LENGTH(0.7),

  /** It has then zeroed the last page from that length on, and has not dropped it. */
  ZEROED_PAGE(0);

  /** The chance of a long pause in a random run. With 0, such a run adds no pause at all. */
  final double longChance;

  Delay(double longChance) {
    this.longChance = longChance;
  }
}
