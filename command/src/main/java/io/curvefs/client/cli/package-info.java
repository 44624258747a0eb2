/**
 * The main class of the {@code curvefs} command, whose qualified name identifies running processes
 * and must not change.
 */
@NullMarked
package io.curvefs.client.cli;

import org.jspecify.annotations.NullMarked;
