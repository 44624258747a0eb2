package io.curvefs.client.cli;

import picocli.CommandLine.Command;

/** The place of {@code curvefs gc}. */
@Command(name = "gc", hidden = true)
final class GcCommand {}
