"""Starts as many jobs of every kind as a user may, through the attributes of the current directory, and keeps doing so.

Usage: flood.py UID FILES_IN_AN_ORDER. Prints one line once the mount refuses both warmups and tree jobs.
"""
import errno
import itertools
import json
import os
import sys
import time

TREE = "system.curvefs.tree."
PIECE = 60 << 10
uid = int(sys.argv[1])
os.setgroups([])
os.setgid(uid)
os.setuid(uid)
home = str(uid)


def varint(value):
    return bytes([value & 127 | 128]) + varint(value >> 7) if value > 127 else bytes([value])


def field(number, content=b""):
    return varint(number << 3 | 2) + varint(len(content)) + content


def ticket(path):
    return field(1, os.getxattr(path, TREE + "ticket"))


def start_warmup(number):
    request = dict(kind="ADD", title="flood", storage="DISK", threads=1024, bytesPerSecond=0, pin=False, force=True,
                   share=dict(host=1, hosts=1), windowBytes=0)
    paths = b"/data\0" * 50
    if number % 4 == 0:
        request["kind"] = "CHECK"
    elif number % 4 == 1:
        request["bytesPerSecond"] = 1
    else:  # the window holds most of the files, and there is no reader
        request["windowBytes"] = int(sys.argv[2]) * 2
        paths = b"".join(b"/data/%d\0" % i for i in range(100)) * (int(sys.argv[2]) // 100)
    job = f"{uid}-warmup-{number}"
    os.setxattr(".", TREE + "start." + job, b"\x08\x01" + field(250))
    unsent[job] = memoryview(json.dumps(request).encode() + b"\0" + paths)
    while unsent[job]:
        send(job)
    del unsent[job]
    while True:
        try:
            os.setxattr(".", TREE + "input." + job, b"")
            break
        except OSError as e:
            if e.errno != errno.EBUSY:
                raise
    while not (status := os.getxattr(".", TREE + "status." + job)).startswith(bytes([8, 1])):
        time.sleep(0.002)
    return None if field(1, b"warmup") in status else status


DRY_RUN = field(5, bytes([6 << 3, 1]))
PAGE_MAX = 16 << 20
LONG_PATHS = field(1, bytes(4000)) * 1000
DENSE = field(1) * (PAGE_MAX // 2)
# Each kind is a request and its input, which never ends. A job whose input is short stays.
KINDS = [
    (lambda: DRY_RUN, varint(PAGE_MAX) + DENSE),
    (lambda: DRY_RUN, varint(1 << 20) + DENSE[:1 << 20]),
    (lambda: DRY_RUN, varint(4 << 20) + DENSE[:3 << 20]),
    (lambda: field(2, ticket("data") + field(2, b"tree")), b""),  # clone
    (lambda: field(150, field(1, b"tree") + field(2, b"s")), b""),  # snapshot
    (lambda: field(160, ticket("data")), b""),  # diff
    (lambda: field(161, ticket("data") + field(2, b"restored")), b""),
    (lambda: field(162, ticket("data") + field(2, b"tree") + field(3, b"saved")), b""),  # rollback
    (lambda: field(163), b""),  # search for snapshots
    (lambda: field(155, field(1, b"tree") + field(2, b"s")), b""),  # delete a snapshot
    (lambda: field(3, field(1, b"tree")), b""),  # remove
    (lambda: field(210), b""),  # summary
    (lambda: field(211), b""),  # info
    (lambda: field(212), b""),  # quota
    (lambda: field(6, field(3) * 30000), b""),  # check a source
    (lambda: field(230, field(1, field(3, b"*") * 20000)), b""),  # import without a token
    (lambda: field(221, field(1, b"x") * 20000), b""),  # restore from the trash
    (lambda: field(240), b""),  # choose write-back
    (lambda: field(4), b"\0"),  # copy
    (lambda: field(220), LONG_PATHS),  # list the trash
    (lambda: field(241, bytes([8, 1])), LONG_PATHS),  # wait for uploads
    (lambda: field(242), DENSE),  # discard uploads
    (lambda: field(245), DENSE),  # restore after a loss
]
numbers = itertools.count()
unsent = {}


def start_tree_jobs():
    """Returns when every kind in turn was refused."""
    refused = 0
    while refused < len(KINDS):
        number = next(numbers)
        request, data = KINDS[number % len(KINDS)]
        job = f"{uid}-{number}"
        try:
            os.setxattr(home, TREE + "start." + job, b"\x08" + varint(256) + request())
            unsent[job], refused = memoryview(data), 0
            send(job)
        except OSError as e:
            if e.errno != errno.EBUSY:
                raise
            refused += 1


def send(job):
    try:
        while unsent[job]:
            os.setxattr(home, TREE + "input." + job, unsent[job][:PIECE])
            unsent[job] = unsent[job][PIECE:]
    except OSError as e:
        if e.errno not in (errno.EBUSY, errno.EBADF):
            raise


def poll():
    for job in list(unsent):
        send(job)
        try:
            is_done = os.getxattr(home, TREE + "status." + job).startswith(bytes([8, 1]))
        except OSError as e:
            if e.errno != errno.EBADF:  # on a busy host, a job can time out between two polls
                raise
            is_done = True
        if is_done:
            del unsent[job]


for count in itertools.count():
    if refusal := start_warmup(count):
        break
start_tree_jobs()
poll()
start_tree_jobs()
print(len(unsent), "tree jobs;", refusal, flush=True)
while True:
    poll()
    start_tree_jobs()
    time.sleep(0.5)
