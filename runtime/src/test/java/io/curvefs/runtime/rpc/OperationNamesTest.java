package io.curvefs.runtime.rpc;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.ParticipateRequest;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.RotationStep;
import java.util.function.IntFunction;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;

class OperationNamesTest {
  private static void assertReleased(IntFunction<Enum<?>> byNumber, String numbersAndNames) {
    Matcher released = Pattern.compile("([0-9]+)=([A-Z_]+)").matcher(numbersAndNames);
    while (released.find()) {
      Enum<?> operation = byNumber.apply(Integer.parseInt(released.group(1)));
      assertThat(OperationNames.of(operation)).isEqualTo(released.group(2));
    }
  }

  @Test
  void every_operation_of_release_0_5_keeps_its_name() {
    assertReleased(
        ReadRequest.KindCase::forNumber,
        """
        2=LOOKUP 3=GET_INODES 4=LIST_DIRECTORY 5=OPEN 6=GET_CHUNKS 7=GET_XATTR 8=LIST_XATTRS
        9=GET_USAGE 10=GET_FILES 11=GET_SPACE 12=CHECK_SPACE 13=GET_DISCARDS 14=LIST_TRASH
        16=GET_LOCKS 17=GET_QUOTAS 18=SCAN_CHUNKS 19=FIND_NAMES 20=GET_SHARED 21=GET_LOST_REPLY
        22=GET_CONTENTS 23=GET_VERSIONS 24=GET_INLINE_BLOCK 25=DRAIN_INLINE_BLOCKS 130=VIEW
        """);
    assertReleased(
        MutateRequest.KindCase::forNumber,
        """
        5=CREATE 6=UNLINK 7=REMOVE_DIR 8=LINK 9=RENAME 10=SET_ATTRIBUTES 11=COMMIT 12=SET_XATTR
        13=REMOVE_XATTR 14=RESERVE 15=COMMIT_BLOCKS 16=RETURN_BLOCKS 17=PUNCH_HOLE 18=RESTORE
        19=EMPTY_TRASH 100=RENAME_TO_NEW 101=EXCHANGE 102=SET_LOCK 103=SET_RIGHTS 104=PROMISE
        105=SHARE_CHUNKS 106=SET_QUOTA 107=RECOUNT 108=COMPACT 109=RECLAIM_LOCKS 110=CREATE_BATCH
        111=SHARE_FILES 117=REMOVE_ENTRIES 160=SWAP_ENTRIES
        """);
    assertReleased(
        ParticipateRequest.KindCase::forNumber,
        """
        2=PREPARE 3=FINISH 4=STATUS 5=CREATE_PARTITION 6=DROP_FILE_SYSTEM 7=EXPIRE_SESSION 8=LOOK_AT
        10=ASK_LOAN 11=RENEW_LOANS 12=END_LOANS 13=MOVE_INTO_TREES 14=ASK_SHARED
        30=FENCE_SMALL_WRITES
        """);
    assertReleased(
        CoordinateRequest.KindCase::forNumber,
        """
        1=GET_ROUTING 2=CREATE_FS 3=LIST_FS 4=DELETE_FS 5=OPEN_SESSION 6=HEARTBEAT 7=CLOSE_SESSION
        8=SERVER_BEAT 9=PUT_CACHE_CLUSTER 10=LIST_CACHE_CLUSTERS 11=REMOVE_CACHE_CLUSTER
        12=BIND_CACHE_CLUSTER 13=ASSIGN_BLOCK_GROUPS 14=RELEASE_BLOCK_GROUPS 15=LIST_BLOCK_GROUPS
        16=PUT_VOLUMES 17=SET_TRASH 141=SET_BACKUP_INTERVAL 142=BACK_UP_NOW 143=FIND_BACKUPS
        18=SET_BUCKET_KEYS 26=SET_BUCKET 135=CHANGE_HOLDS 136=RENEW_HOLD 137=GET_HOLDS
        40=JOIN_SERVER 133=VIEW 41=REMOVE_SERVER 50=BALANCE 60=MOVE_REPLICA 61=EMPTY_SERVER
        80=BALANCE_LIMITS 90=CREATE_TOKEN 91=LIST_TOKENS 92=REVOKE_TOKEN 93=LIST_CLIENTS
        250=RANK_JOBS 131=RECORD_KEY 132=END_GRACE 110=PUT_SOURCE 111=REMOVE_SOURCE 112=MOVE_SOURCES
        121=SET_READ_ONLY_KEYS 140=SET_SMALL_WRITES 150=PUT_SITE 151=REMOVE_SITE 152=LIST_SITES
        """);
    assertReleased(
        RotationStep.KindCase::forNumber,
        """
        1=STAGE 2=USE 3=BEGIN_GRACE
        """);
    assertReleased(
        LogEntry.BodyCase::forNumber,
        """
        2=MUTATION 3=PREPARE 4=FINISH 5=FORGET 6=ADMIT_SESSION 7=EXPIRE_SESSION 8=CREATE_PARTITION
        9=DROP_FILE_SYSTEM 10=RECLAIM_ORPHANS 11=FORGET_GARBAGE 12=COORDINATOR 13=RESERVE_SLICE
        14=HOLD_BLOCK_GROUPS 15=DROP_BLOCK_GROUPS 16=FREE_CHUNKS 17=RELEASE_QUARANTINE
        18=LEND_BLOCKS 19=BORROW_BLOCKS 20=RETURN_BORROWED 21=END_LOANS 22=FREE_CUT
        135=RETAIN_OBJECTS 23=DROP_INLINE_BLOCKS 30=FENCE_SMALL_WRITES
        """);
    assertReleased(
        RpcMethod::ofNumber,
        """
        0=READ 1=MUTATE 2=KEEP_OPEN 3=PARTICIPATE 4=COORDINATE 5=HELLO 6=STATS 7=BACKUP 8=STEER
        9=ENTER 10=KEY
        """);
  }
}
