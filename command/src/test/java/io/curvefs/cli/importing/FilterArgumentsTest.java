package io.curvefs.cli.importing;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.client.tree.importing.ImportFilter;
import io.curvefs.proto.ImportTree;
import java.util.stream.Stream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class FilterArgumentsTest {
  private static ImportTree translate(String rules) {
    return FilterArguments.translate(
        Stream.of(rules.split(" "))
            .map(rule -> new FilterArguments.Rule(rule.startsWith("+"), rule.substring(1)))
            .toList());
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      value = {
        "+*.{jpg,png}            | a.jpg d/b.png c.{jpg,png} | a.txt",
        "-{a,b{1,2}}/*.{x,y}{,z} | b/f.x a/f.z | a/f.x b2/f.yz",
        "+s-{008..011}.tar       | s-008.tar d/s-011.tar | s-8.tar s-012.tar",
        "+{10..0}                | 0 9 10 | 09 11",
        "+{id} +a{b,c            | {id} a{b,c | id ab",
        "+\\{a,b} +[{]c,d}       | {a,b} {c,d} | a b c d",
        "+{[,}],x}               | , } x | y",
        "-test/ +*.jpg           | a.jpg | test/a.jpg a.txt",
        "-* +*.{jpg,png}         | a.jpg d/e/b.png | a.txt",
        "-* +train/*.jpg +README | train/cat/1.jpg README | x/train/1.jpg d/README",
        "-** +*/x +a[*]$         | d/x d/e/x a*$ | x dx",
        "-* +*.jpg -t/* +t/k*    | a.jpg t/keep | t/a.jpg",
        "+\\!a +\\[[:a:]] +[:b:] | !a [a] b | a",
        "+a -* +b/               | b/c | a"
      })
  void rules_select_paths(String rules, String selected, String others) {
    ImportTree request = translate(rules);
    ImportFilter filter = new ImportFilter(request);
    ImportFilter ofOlderMount =
        new ImportFilter(request.toBuilder().clearOverriddenExcludes().build());

    assertThat(selected.split(" ")).allMatch(filter::accepts);
    assertThat(others.split(" ")).noneMatch(filter::accepts).noneMatch(ofOlderMount::accepts);
  }

  @ParameterizedTest
  @ValueSource(strings = {"-*", "+a -*", "-* +a -*"})
  void a_final_exclusion_of_everything_selects_nothing(String rules) {
    assertThat(new ImportFilter(translate(rules)).accepts("a")).isFalse();
  }

  @ParameterizedTest
  @ValueSource(strings = {"-[[:digit:]]*", "+a[_[:upper:]]", "-*.tmp -!keep.tmp"})
  void syntax_of_gitignore_that_would_match_other_names_is_rejected(String rules) {
    assertThatThrownBy(() -> translate(rules)).hasMessageContaining("not supported");
  }

  @ParameterizedTest
  @ValueSource(strings = {"+{0..99999999999}", "+{0..999}{0..999}{0..999}"})
  void the_number_of_expansions_is_limited(String rules) {
    assertThatThrownBy(() -> translate(rules)).hasMessageContaining("use wildcards");
  }
}
