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
  record Rule(boolean includes, String pattern) {}

  private FilterArguments() {}

  /**
   * Translates the values of both options.
   *
   * @param options the names of all options, in the order of the command line
   */
  public static ImportTree translate(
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
    return translate(rules);
  }

  /** Returns a request with only the filter set. The rules are in the order of the command line. */
  static ImportTree translate(List<Rule> rules) {
    int awsStart = awsStart(rules);
    boolean isAws = awsStart > 0;
    ImportTree.Builder filter = ImportTree.newBuilder();
    for (Rule rule : rules.subList(awsStart, rules.size())) {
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

  /** Returns the index after an exclusion of everything that an inclusion follows, or 0. */
  private static int awsStart(List<Rule> rules) {
    boolean includesLater = false;
    for (int at = rules.size() - 1; at >= 0; at--) {
      Rule rule = rules.get(at);
      if (includesLater && !rule.includes() && rule.pattern().matches("(\\.?/)?(\\*\\*/)?\\*+")) {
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
