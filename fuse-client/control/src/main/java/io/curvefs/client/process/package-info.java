/**
 * Locates the CurveFS commands, recognizes their processes, and waits for processes to exit. Must
 * not depend on the internals of these processes.
 */
@NullMarked
package io.curvefs.client.process;

import org.jspecify.annotations.NullMarked;
