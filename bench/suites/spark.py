"""Spark's rate of writing and reading small Parquet files through curvefs://, and through file:// on the same mount.

One local Spark driver with two threads uses both schemes in alternating order, after a round that is
not recorded. Without --python, PySpark (500 MB) is installed with pip for the run.
"""

import json
import sys
from pathlib import Path

from harness.cluster import System
from harness.fixture import Fixture
from harness.host import HOME
from harness.options import Parser

SMOKE = "--files=4"
PYSPARK = "pyspark==4.2.0"
JOB = """import json, sys, time
from pyspark.sql import SparkSession
jar, flags, files, *tables = sys.argv[1:]
settings = {"spark.driver.extraClassPath": jar, "spark.driver.extraJavaOptions": flags, "spark.ui.enabled": "false"}
spark = SparkSession.builder.master("local[2]").config(map=settings).getOrCreate()
rows, seconds = 1000 * int(files), {}
for table in tables:
    begun = time.monotonic()
    spark.range(0, rows, 1, int(files)).write.parquet(table)
    written = time.monotonic()
    assert spark.read.parquet(table).groupBy().sum().first()[0] == sum(range(rows))
    seconds[table] = {"write": written - begun, "read": time.monotonic() - written}
spark.stop()
print(json.dumps(seconds))"""


def add_options(parser: Parser) -> None:
    parser.count("--files", 100, "number of Parquet files, of 1,000 rows each")
    parser.add_argument("--python", type=Path, help="an interpreter with PySpark")
    parser.add_argument("--jar", type=Path, help="curvefs-hadoop.jar; by default, Maven builds it")


def install_pyspark(bench: Fixture) -> Path:
    venv = bench.host.directory("venv")
    bench.host.run(sys.executable, "-m", "venv", venv)
    bench.host.run(venv / "bin/pip", "install", "--no-compile", PYSPARK)
    return venv / "bin/python"


def build_jar(bench: Fixture) -> Path:
    bench.host.run("env", "-C", HOME, "libexec/mvn", "-q", "-B", "-Pquick", "-Dskip.test.compile", "-pl", "hadoop", "package")
    return HOME / "hadoop/target/quick/curvefs-hadoop.jar"


def run(bench: Fixture) -> None:
    python, jar = bench.options.python or install_pyspark(bench), bench.options.jar or build_jar(bench)
    cluster, files = bench.cluster(bench.builds[0]), bench.options.files
    roots = [(System("curvefs://"), cluster.file_system), (System("file://"), str(cluster.mount().root))]
    turns = [(bench.round, system, root) for system, root in bench.turns(roots, warmups=1)]
    tables = [f"{system.name}{root}/table{index}" for index, (_, system, root) in enumerate(turns)]
    env = cluster.env | {"SPARK_LOCAL_IP": "127.0.0.1", "PYSPARK_PYTHON": str(python)}
    flags = "-XX:TieredStopAtLevel=1" if bench.options.smoke else ""
    seconds = json.loads(bench.host.run(python, "-c", JOB, jar, flags, files, *tables, env=env).output.splitlines()[-1])
    for (number, system, _), table in zip(turns, tables, strict=True):
        bench.round = number
        for step, taken in seconds[table].items():
            bench.record(system, f"{step} Parquet files", "ops/s", files / taken, seconds=taken, operations=files)
