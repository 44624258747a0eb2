package io.curvefs.client.mount.options;

import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;

/** Formats the help text of the mount options for a terminal. */
public final class OptionHelp {
  private static final int WIDTH = 108;
  private static final String USAGE = "  %-28s";
  private static final String INDENT = "  ";

  private OptionHelp() {}

  /** Returns the help as lines of at most 108 characters. */
  public static List<String> lines() {
    List<String> lines = new ArrayList<>();
    Set<String> forms = new LinkedHashSet<>();
    for (MountOptionCatalog.OptionSection section : MountOptionCatalog.SECTIONS) {
      lines.add("");
      lines.add(section.title() + ":");
      for (MountOptionDefinition<?> option : section.options()) {
        add(lines, USAGE.formatted(option.usage()), option.help() + " " + defaultNote(option));
        if (!option.form().description().isEmpty()) {
          forms.add(option.form().placeholder() + ": " + option.form().description());
        }
      }
    }
    lines.add("");
    forms.forEach(form -> add(lines, INDENT, form));
    for (String paragraph : GenericMountOptions.HELP_PARAGRAPHS) {
      lines.add("");
      add(lines, INDENT, paragraph);
    }
    return lines;
  }

  private static String defaultNote(MountOptionDefinition<?> option) {
    String least = option.minimumText().isEmpty() ? "" : "; at least " + option.minimumText();
    return "(" + option.defaultText() + least + ")";
  }

  /** Appends text after a prefix, wrapping it onto indented lines. */
  private static void add(List<String> lines, String prefix, String text) {
    StringBuilder line = new StringBuilder(prefix);
    for (String word : text.split(" ")) {
      if (line.length() + 1 + word.length() > WIDTH) {
        lines.add(line.toString());
        line = new StringBuilder(" ".repeat(prefix.length()));
      }
      line.append(line.length() > prefix.length() ? " " : "").append(word);
    }
    lines.add(line.toString());
  }
}
