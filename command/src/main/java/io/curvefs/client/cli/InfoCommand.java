package io.curvefs.client.cli;

import picocli.CommandLine.Command;

/** The place of {@code curvefs info}. */
@Command(name = "info", hidden = true)
final class InfoCommand {}
