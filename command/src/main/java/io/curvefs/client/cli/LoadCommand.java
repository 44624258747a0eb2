package io.curvefs.client.cli;

import picocli.CommandLine.Command;

/** The place of {@code curvefs load}. */
@Command(name = "load", hidden = true)
final class LoadCommand {}
