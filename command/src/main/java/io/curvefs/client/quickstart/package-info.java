/**
 * The quickstart command: starts and stops a small but complete cluster on this machine. It runs
 * the same commands as a user would, as separate processes, and does not depend on their internals.
 */
@NullMarked
package io.curvefs.client.quickstart;

import org.jspecify.annotations.NullMarked;
