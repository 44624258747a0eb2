package io.curvefs.slice;

import static io.curvefs.slice.ObjectDeletionPolicy.decide;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.slice.ObjectDeletionPolicy.Action;
import io.curvefs.slice.ObjectDeletionPolicy.Verdict;
import io.curvefs.slice.ObjectFacts.Fact;
import io.curvefs.slice.ObjectFacts.Source;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.Test;

class ObjectDeletionPolicyTest {
  /** Each row: the source, a fact, and the action if only that fact is true. */
  private static final String TABLE =
      """
      WRITER WRITE_PENDING KEEP
      WRITER COMMIT_SENT KEEP
      GARBAGE HOLD_OPEN KEEP
      GARBAGE COMPACTION_UNSETTLED KEEP
      GARBAGE UPLOAD_IN_FLIGHT KEEP
      GARBAGE CLONE_REFERENCE RELEASE
      GARBAGE HOLD_PLACED_SINCE KEEP
      GARBAGE LEADER_CHANGED KEEP
      GARBAGE BACKUP_REFERENCE RETAIN
      RETAINED BACKUP_REFERENCE KEEP
      """;

  private record Row(Source source, Fact fact, Action action) {}

  private static List<Row> rows() {
    return TABLE
        .lines()
        .map(line -> line.split(" "))
        .map(row -> new Row(Source.valueOf(row[0]), Fact.valueOf(row[1]), Action.valueOf(row[2])))
        .toList();
  }

  private static List<Fact> factsOf(Source source) {
    return rows().stream().filter(row -> row.source == source).map(Row::fact).toList();
  }

  private static ObjectFacts allFalseExcept(Source source, Fact... unknown) {
    ObjectFacts facts = ObjectFacts.of(source);
    for (Fact fact : factsOf(source)) {
      facts = Arrays.asList(unknown).contains(fact) ? facts : facts.with(fact, false);
    }
    return facts;
  }

  @Test
  void one_true_fact_prevents_the_deletion_and_is_the_reason() {
    for (Row row : rows()) {
      assertThat(decide(allFalseExcept(row.source).with(row.fact, true)))
          .isEqualTo(new Verdict(row.action, row.fact, false));
    }
  }

  @Test
  void one_unknown_fact_keeps_the_object_and_is_the_reason() {
    for (Row row : rows()) {
      assertThat(decide(allFalseExcept(row.source, row.fact)))
          .isEqualTo(new Verdict(Action.KEEP, row.fact, true));
    }
  }

  @Test
  void only_garbage_that_is_known_to_be_unshared_needs_no_check_for_clones() {
    ObjectFacts unchecked =
        allFalseExcept(Source.GARBAGE, Fact.CLONE_REFERENCE, Fact.HOLD_PLACED_SINCE);
    assertThat(decide(unchecked).action()).isEqualTo(Action.KEEP);
    assertThat(decide(unchecked.with(Fact.SHARED, true)).action()).isEqualTo(Action.KEEP);
    ObjectFacts unshared = unchecked.with(Fact.SHARED, false);
    assertThat(decide(unshared).action()).isEqualTo(Action.DELETE);
    assertThat(decide(unshared.with(Fact.CLONE_REFERENCE, true)).action())
        .isEqualTo(Action.RELEASE);
  }

  /** Retained objects are deleted without a check for clones. */
  @Test
  void an_object_that_a_clone_references_is_never_retained() {
    ObjectFacts facts =
        allFalseExcept(Source.GARBAGE)
            .with(Fact.BACKUP_REFERENCE, true)
            .with(Fact.CLONE_REFERENCE, true);
    assertThat(decide(facts).action()).isEqualTo(Action.RELEASE);
  }

  @Test
  void in_every_combination_an_object_is_deleted_only_if_all_facts_are_false() {
    for (Source source : Source.values()) {
      List<Fact> needed = factsOf(source);
      for (ObjectFacts facts : combinations(source)) {
        Verdict verdict = decide(facts);
        assertThat(verdict.allowsDeletion())
            .as("%s", facts)
            .isEqualTo(needed.stream().allMatch(facts::isFalse));
        if (!needed.stream().allMatch(facts::isKnown)) {
          assertThat(verdict.action()).as("%s", facts).isEqualTo(Action.KEEP);
        }
      }
    }
  }

  /** Callers stop gathering facts at a final verdict. */
  @Test
  void no_further_fact_changes_a_final_verdict_to_keep() {
    for (Source source : Source.values()) {
      List<Fact> needed = factsOf(source);
      for (ObjectFacts facts : combinations(source)) {
        if (decide(facts).isFinalKeep()) {
          assertThat(needed)
              .filteredOn(fact -> !facts.isKnown(fact))
              .allMatch(fact -> decide(facts.with(fact, true)).isFinalKeep())
              .allMatch(fact -> decide(facts.with(fact, false)).isFinalKeep());
        }
      }
    }
  }

  /** Returns each assignment of true, false and unknown to the facts of a source. */
  private static List<ObjectFacts> combinations(Source source) {
    List<ObjectFacts> all = new ArrayList<>(List.of(ObjectFacts.of(source)));
    for (Fact fact : factsOf(source)) {
      for (ObjectFacts facts : List.copyOf(all)) {
        all.add(facts.with(fact, true));
        all.add(facts.with(fact, false));
      }
    }
    return all;
  }
}
