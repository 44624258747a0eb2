package io.curvefs.client.cli;

import picocli.CommandLine.Command;

/** The place of {@code curvefs summary}. */
@Command(name = "summary", hidden = true)
final class SummaryCommand {}
