/**
 * Benchmarks directories on any file system through plain file channels. For CurveFS it also
 * measures requests, CPU time and memory. It does no command-line parsing, and observes a mount
 * only through {@link io.curvefs.client.mount.MountHandle}.
 */
@NullMarked
package io.curvefs.client.bench;

import org.jspecify.annotations.NullMarked;
