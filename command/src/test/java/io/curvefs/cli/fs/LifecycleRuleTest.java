package io.curvefs.cli.fs;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cli.inspect.InspectionFixture;
import io.curvefs.objectstore.testing.MemoryBucket;
import io.curvefs.objectstore.testing.MemoryS3Server;
import io.curvefs.objectstore.testing.S3ErrorResponse;
import java.io.IOException;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** The commands, against a bucket whose lifecycle rule would destroy a file system. */
class LifecycleRuleTest extends InspectionFixture {
  private static final String EXPIRY =
      "<Rule><ID>tidy</ID><Status>Enabled</Status><Filter/>"
          + "<Expiration><Days>30</Days></Expiration></Rule>";

  private MemoryS3Server s3;
  private MemoryBucket bucket;

  @BeforeEach
  void startStore() throws IOException {
    s3 = MemoryS3Server.start();
    bucket = s3.bucket("ruled");
  }

  @AfterEach
  void stopStore() {
    s3.close();
  }

  private Said createRuled(String name) {
    return curvefs(
        "fs",
        "create",
        name,
        "--bucket=ruled",
        "--endpoint=" + s3.endpoint(),
        "--access-key=a",
        "--secret-key=b");
  }

  @Test
  void a_bucket_is_refused_until_its_rule_is_limited_to_another_prefix() {
    bucket.setLifecycleRules(EXPIRY);

    Said refused = createRuled("refused");

    assertThat(refused.exit()).isOne();
    assertThat(refused.err()).contains("lifecycle rule 'tidy' expires current objects", "remove");
    assertThat(bucket.keys()).isEmpty();

    bucket.setLifecycleRules(EXPIRY.replace("<Filter/>", "<Prefix>logs/</Prefix>"));
    assertThat(createRuled("refused").exit()).isZero();
  }

  @Test
  void a_later_rule_is_a_problem_until_it_is_seen_to_be_gone() {
    assertThat(createRuled("later").exit()).isZero();
    bucket.setLifecycleRules(EXPIRY);

    assertThat(curvefs("fs", "info", "later").err()).contains("rule 'tidy' expires");
    Said status = curvefs("status");
    assertThat(status.exit()).isNotZero();
    assertThat(status.out()).contains("'tidy'");
    assertThat(curvefs("fs", "set", "later", "--access-key=c", "--secret-key=d").exit()).isZero();

    s3.beforeRequest(
        request -> {
          throw new S3ErrorResponse(503, "SlowDown");
        });
    assertThat(curvefs("fs", "info", "later").err()).contains("rule 'tidy' expires");

    s3.beforeRequest(request -> {});
    bucket.setLifecycleRules("");
    assertThat(curvefs("fs", "info", "later").err()).isEmpty();
    assertThat(curvefs("status").out()).doesNotContain("'tidy'");
  }

  @Test
  void keys_that_may_not_read_the_rules_work_but_cause_a_warning() {
    s3.beforeRequest(
        request -> {
          if (request.query().containsKey("lifecycle")) {
            throw new S3ErrorResponse(403, "AccessDenied");
          }
        });

    Said created = createRuled("blind");

    assertThat(created.exit()).isZero();
    assertThat(created.err()).contains("not checked", "s3:GetLifecycleConfiguration");
    s3.beforeRequest(request -> {});
    assertThat(curvefs("fs", "info", "blind").err()).isEmpty();
  }

  @Test
  void a_rule_of_google_for_old_versions_ends_the_warning() {
    bucket.enableVersioning();
    assertThat(createRuled("google").err()).contains("is versioned");

    bucket.setLifecycleRules(
        "<Rule><Action><Delete/></Action><Condition>"
            + "<DaysSinceNoncurrentTime>3</DaysSinceNoncurrentTime></Condition></Rule>");

    assertThat(curvefs("fs", "info", "google").err()).isEmpty();
  }
}
