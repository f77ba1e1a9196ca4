"""Removes a file that a process has mapped from the page cache: page-out.py PID FILE"""

import ctypes
import os
import sys

SYS_PROCESS_MADVISE = 440
MADV_PAGEOUT = 21
# One call handles less than 2 GiB.
CHUNK_BYTES = 2**26

pid, path = int(sys.argv[1]), sys.argv[2]
libc = ctypes.CDLL(None, use_errno=True)
process = os.pidfd_open(pid)
file = os.open(path, os.O_RDONLY)
os.fdatasync(file)

with open(f"/proc/{pid}/maps") as maps:
    mappings = [line.split()[0] for line in maps if line.rstrip().endswith(path)]

for mapping in mappings:
    start, end = (int(address, 16) for address in mapping.split("-"))
    for address in range(start, end, CHUNK_BYTES):
        iovec = (ctypes.c_size_t * 2)(address, min(CHUNK_BYTES, end - address))
        if libc.syscall(SYS_PROCESS_MADVISE, process, iovec, ctypes.c_size_t(1), MADV_PAGEOUT, 0) < 0:
            sys.exit(f"process_madvise: {os.strerror(ctypes.get_errno())}")

# Pages that the process has written but never read are cached without being mapped.
os.posix_fadvise(file, 0, 0, os.POSIX_FADV_DONTNEED)
