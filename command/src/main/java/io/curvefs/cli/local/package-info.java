/**
 * Reads a directory tree through system calls, on any file system. The package knows neither
 * CurveFS mounts nor what a command does with an entry.
 */
@NullMarked
package io.curvefs.cli.local;

import org.jspecify.annotations.NullMarked;
