/**
 * Code that the commands share: the connection to the cluster, argument parsing, help, JSON output
 * and error messages.
 */
@NullMarked
package io.curvefs.cli.support;

import org.jspecify.annotations.NullMarked;
