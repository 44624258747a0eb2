"""two_hosts.py JAR NAME HERE THERE: runs a Spark driver on each of two mounts. THERE shows only /team."""

import functools
import json
import multiprocessing
import os
import signal
import sys
import time
from pathlib import Path

import pyarrow.parquet
from delta import configure_spark_with_delta_pip
from pyspark.sql import SparkSession

JAR, NAME, HERE, THERE = sys.argv[1:]
ROOT = f"curvefs://{NAME}/team"
COMMITS = 4
SECONDS_MAX = 600


def with_plain_errors(function):
    """A pool hangs on PySpark's exceptions, which cannot be unpickled."""

    @functools.wraps(function)
    def call(*arguments):
        try:
            return function(*arguments)
        except Exception as error:
            raise RuntimeError(str(error)) from error

    return call


@with_plain_errors
def start(mount):
    """Returns the pid of the JVM."""
    os.environ.update(SPARK_LOCAL_IP="127.0.0.1", PYSPARK_PYTHON=sys.executable)
    settings = {
        "spark.driver.extraClassPath": JAR,
        "spark.driver.extraJavaOptions": "-XX:TieredStopAtLevel=1 -XX:ReservedCodeCacheSize=240m -XX:+UseSerialGC",
        f"spark.hadoop.fs.curvefs.mount.{NAME}": mount,
        "spark.jars.ivy": os.path.abspath("ivy"),
        "spark.jars.ivySettings": str(Path(__file__).with_name("ivysettings.xml")),
        "spark.local.dir": os.getcwd(),
        "spark.ui.enabled": "false",
        "spark.sql.shuffle.partitions": "1",
        "spark.databricks.delta.snapshotPartitions": "1",
        "spark.sql.extensions": "io.delta.sql.DeltaSparkSessionExtension",
        "spark.sql.catalog.spark_catalog": "org.apache.spark.sql.delta.catalog.DeltaCatalog",
    }
    spark = configure_spark_with_delta_pip(SparkSession.builder.master("local[1]").config(map=settings)).getOrCreate()
    return spark._jvm.ProcessHandle.current().pid()


@with_plain_errors
def write_parquet(table, column):
    rows = SparkSession.active().range(0, 100, 1, 2).selectExpr("id", f"{column} as part")
    rows.write.mode("overwrite").partitionBy("part").parquet(f"{ROOT}/{table}")


@with_plain_errors
def append(values):
    for value in values:
        SparkSession.active().range(value, value + 1).write.format("delta").mode("append").save(f"{ROOT}/delta")


@with_plain_errors
def read(table, kind="parquet"):
    reader = SparkSession.active().read.format(kind)
    if kind == "parquet":
        reader = reader.schema("id long")  # an empty table has none to infer
    return sorted(row.id for row in reader.load(f"{ROOT}/{table}").collect())


def check_parquet(here, there):
    here.apply(write_parquet, ["parquet", "id % 3"])
    assert there.apply(read, ["parquet"]) == list(range(100))
    rows = pyarrow.parquet.read_table(f"{THERE}/parquet").sort_by("id").to_pylist()
    assert rows == [{"id": value, "part": value % 3} for value in range(100)], rows
    assert not list(Path(THERE).rglob("*.crc"))


def check_concurrent_commits(here, there):
    here.apply(append, [[0]])
    values = list(range(2 * COMMITS + 1))
    for writer in here.apply_async(append, [values[1::2]]), there.apply_async(append, [values[2::2]]):
        writer.get(SECONDS_MAX)
    assert there.apply(read, ["delta", "delta"]) == values
    log = sorted(Path(THERE, "delta/_delta_log").glob("*.json"))
    assert [int(commit.stem) for commit in log] == values, log
    bases = [json.loads(commit.read_text().splitlines()[0])["commitInfo"].get("readVersion") for commit in log]
    assert len(set(bases)) < len(bases), "the writers never competed for a version"


def check_killed_job(here, there, pid):
    second_task_hangs = f"reflect('java.lang.Thread', 'sleep', if(id < 50, 0L, {SECONDS_MAX}000L))"
    job = here.apply_async(write_parquet, ["killed", second_task_hangs])
    table = Path(THERE, "killed")
    while not list(table.glob("_temporary/0/task_*/*/*.parquet")):
        assert not job.ready(), job.get()
        time.sleep(0.2)
    os.kill(pid, signal.SIGKILL)
    assert os.listdir(table) == ["_temporary"]
    assert there.apply(read, ["killed"]) == []
    there.apply(write_parquet, ["killed", "0"])
    assert there.apply(read, ["killed"]) == list(range(100))


def main():
    processes = multiprocessing.get_context("spawn")
    with processes.Pool(1) as here, processes.Pool(1) as there:
        pid = here.apply(start, [HERE])
        there.apply(start, [THERE])
        check_parquet(here, there)
        check_concurrent_commits(here, there)
        check_killed_job(here, there, pid)
        there.apply(stop)


def stop():
    SparkSession.active().stop()


if __name__ == "__main__":
    main()
