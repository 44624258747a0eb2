/**
 * The {@code info} and {@code summary} commands, and read-only queries of metadata and objects that
 * need no session.
 */
@NullMarked
package io.curvefs.cli.inspect;

import org.jspecify.annotations.NullMarked;
