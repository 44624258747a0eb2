/**
 * The {@code quota} commands, which set quotas and check their usage against the directory tree.
 */
@NullMarked
package io.curvefs.cli.quota;

import org.jspecify.annotations.NullMarked;
