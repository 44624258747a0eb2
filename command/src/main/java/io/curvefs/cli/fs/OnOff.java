package io.curvefs.cli.fs;

/** The value of an option that switches a setting. */
enum OnOff {
  ON,
  OFF
}
