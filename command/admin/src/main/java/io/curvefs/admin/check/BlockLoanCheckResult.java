package io.curvefs.admin.check;

import static io.curvefs.admin.volume.PoolSetUsage.text;

import io.curvefs.proto.LoanCheck;
import io.curvefs.proto.SpaceCheck;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * The result of checking that Raft groups agree on the blocks they have lent each other.
 *
 * @param lent the number of blocks lent
 * @param inTransit the number of blocks lent but not held by the borrower
 * @param problems descriptions of the inconsistencies
 */
public record BlockLoanCheckResult(long lent, long inTransit, List<String> problems) {
  /** Compares the records of all lenders and borrowers, given the result of each Raft group. */
  public static BlockLoanCheckResult of(Map<Integer, SpaceCheck> checks) {
    long lent = 0;
    long onTheWay = 0;
    List<String> problems = new ArrayList<>();
    for (int lender : checks.keySet()) {
      for (int borrower : checks.keySet()) {
        LoanCheck given = between(checks, lender, borrower);
        LoanCheck taken = between(checks, borrower, lender);
        lent += given.getLent();
        onTheWay += Math.max(0, given.getLent() - taken.getBorrowed());
        if (taken.getBorrowed() > given.getLent()
            || (taken.getBorrowed() == given.getLent()
                && taken.getBorrowedSum() != given.getLentSum())) {
          problems.add(
              ("Raft group %d uses %s of Raft group %d, whose loan of %s does not match: both"
                      + " groups may allocate these blocks; stop all writes until the cause is known")
                  .formatted(borrower, text(taken.getBorrowed()), lender, text(given.getLent())));
        }
      }
    }
    return new BlockLoanCheckResult(lent, onTheWay, problems);
  }

  private static LoanCheck between(Map<Integer, SpaceCheck> checks, int group, int other) {
    SpaceCheck check = checks.getOrDefault(group, SpaceCheck.getDefaultInstance());
    return check.getLoansList().stream()
        .filter(loan -> loan.getGroup() == other)
        .findFirst()
        .orElse(LoanCheck.getDefaultInstance());
  }

  /** Returns whether all loans match and no blocks are in transit. */
  public boolean isSettled() {
    return inTransit == 0 && problems.isEmpty();
  }

  /** Returns an informational summary of the loans, if there are any. */
  public Optional<String> summary() {
    String coming = ", of which %s is in transit and returns to the lender within a minute";
    String rest = inTransit == 0 ? "" : coming.formatted(text(inTransit));
    return lent == 0
        ? Optional.empty()
        : Optional.of(text(lent) + " lent between Raft groups" + rest);
  }
}
