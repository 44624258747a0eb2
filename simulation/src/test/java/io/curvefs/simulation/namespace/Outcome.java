package io.curvefs.simulation.namespace;

/** What a caller knows about an operation. */
enum Outcome {
  ACKNOWLEDGED,

  /** It has no effect, now or later. */
  REFUSED,

  /** It takes effect at most once, possibly later. Also the outcome if its host crashes. */
  UNKNOWN
}
