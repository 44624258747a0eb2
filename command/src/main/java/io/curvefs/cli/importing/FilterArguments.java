package io.curvefs.cli.importing;

import io.curvefs.proto.ImportTree;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.regex.Matcher;

/**
 * Translates {@code --include} and {@code --exclude} into plain gitignore patterns. A mount of any
 * version reads those alike, so {@code --delete} never removes a file that the command left out.
 */
public final class FilterArguments {
  /** A set that ends in a class such as {@code [:digit:]}, whose bracket would close the set. */
  private static final String SET_WITH_CLASS = "(?s)\\[.*\\[:[a-z]+:]";

  record Rule(boolean includes, String pattern) {
    boolean excludesEverything() {
      return !includes && pattern.matches("(\\.?/)?(\\*\\*/)?\\*+");
    }
  }

  private FilterArguments() {}

  /**
   * Translates the values of both options.
   *
   * @param options the names of all options, in the order of the command line
   */
  public static ImportTree translate(
      List<String> include, List<String> exclude, List<String> options) {
    return translate(rules(include, exclude, options));
  }

  /**
   * Rejects an exclusion of everything that no inclusion follows, with which the filters of rsync
   * usually end. The arguments are those of {@link #translate}.
   */
  public static void requireSelection(
      List<String> include, List<String> exclude, List<String> options) {
    List<Rule> rules = rules(include, exclude, options);
    for (Rule rule : rules.subList(awsStart(rules), rules.size())) {
      if (rule.excludesEverything()) {
        throw new IllegalArgumentException(
            "--exclude '%s' leaves out everything, because it overrides an earlier --include: omit it, since --include alone leaves out the rest"
                .formatted(rule.pattern()));
      }
    }
  }

  private static List<Rule> rules(
      List<String> include, List<String> exclude, List<String> options) {
    Iterator<String> included = include.iterator();
    Iterator<String> excluded = exclude.iterator();
    List<Rule> rules = new ArrayList<>();
    for (String option : options) {
      if (option.equals("--include")) {
        rules.add(new Rule(true, included.next()));
      } else if (option.equals("--exclude")) {
        rules.add(new Rule(false, excluded.next()));
      }
    }
    return rules;
  }

  /** Returns a request with only the filter set. The rules are in the order of the command line. */
  static ImportTree translate(List<Rule> rules) {
    int awsStart = awsStart(rules);
    boolean isAws = awsStart > 0;
    ImportTree.Builder filter = ImportTree.newBuilder();
    for (Rule rule : rules.subList(awsStart, rules.size())) {
      requireSupported(rule.pattern());
      for (String expansion : BraceExpansion.expand(rule.pattern())) {
        String pattern = isAws ? fromAws(expansion) : expansion;
        if (rule.includes()) {
          filter.addInclude(pattern).addOverriddenExcludes(isAws ? filter.getExcludeCount() : 0);
        } else {
          filter.addExclude(pattern);
        }
      }
    }
    return filter.build();
  }

  /** Rejects the syntax of gitignore that a filter would read as plain characters. */
  private static void requireSupported(String pattern) {
    if (pattern.startsWith("!")) {
      throw new IllegalArgumentException(
          "the negation in '%s' is not supported: use --exclude '*' followed by --include and --exclude, or write '\\!' for the character"
              .formatted(pattern));
    }
    if (BraceExpansion.TOKEN
        .matcher(pattern)
        .results()
        .anyMatch(token -> token.group().matches(SET_WITH_CLASS))) {
      throw new IllegalArgumentException(
          "the character class in '%s' is not supported: use a range, such as '[0-9]'"
              .formatted(pattern));
    }
  }

  /** Returns the index after an exclusion of everything that an inclusion follows, or 0. */
  private static int awsStart(List<Rule> rules) {
    boolean includesLater = false;
    for (int at = rules.size() - 1; at >= 0; at--) {
      Rule rule = rules.get(at);
      if (includesLater && rule.excludesEverything()) {
        return at + 1;
      }
      includesLater |= rule.includes();
    }
    return 0;
  }

  /** In the AWS command, a pattern starts at the prefix, and an asterisk also matches slashes. */
  private static String fromAws(String pattern) {
    if (pattern.isEmpty() || pattern.startsWith("s3://")) {
      return pattern; // the filter rejects it
    }
    // Three asterisks, because two would make a slash after them optional.
    return "/"
        + BraceExpansion.TOKEN
            .matcher(pattern.replaceFirst("^\\.?/", ""))
            .replaceAll(
                token ->
                    token.group().equals("*") ? "***" : Matcher.quoteReplacement(token.group()));
  }
}
