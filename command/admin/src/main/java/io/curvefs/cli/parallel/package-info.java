/**
 * Bounded parallel work for commands. A {@link io.curvefs.cli.parallel.WorkerPool} owns the
 * threads; {@link io.curvefs.cli.parallel.OrderedTasks} returns results in order, and {@link
 * io.curvefs.cli.parallel.FailFastTasks} runs tasks without results until one fails. The package
 * knows no command.
 */
@NullMarked
package io.curvefs.cli.parallel;

import org.jspecify.annotations.NullMarked;
