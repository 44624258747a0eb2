/**
 * The curvefs command line, with one class per command. The logic behind the commands is in other
 * packages.
 */
@NullMarked
package io.curvefs.client.cli;

import org.jspecify.annotations.NullMarked;
