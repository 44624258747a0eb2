package io.curvefs.client.cli;

import picocli.CommandLine.Command;

/** The place of {@code curvefs compact}. */
@Command(name = "compact", hidden = true)
final class CompactCommand {}
