#!/usr/bin/env python3
"""One TCP segment far outside the window (a late duplicate, as routers produce them) must not end a connection.
usage, as root on a client: late-segment.py HOST PORT   An HTTP server answers there."""
import socket
import struct
import sys
import time

host, port = sys.argv[1], int(sys.argv[2])
sniffer = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(3))
sniffer.settimeout(0.2)
raw = socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_TCP)
connection = socket.create_connection((host, port))
connection.settimeout(3)
source, source_port = connection.getsockname()
request = b"GET / HTTP/1.1\r\nHost: x\r\n\r\n"
connection.sendall(request)
connection.recv(999)
time.sleep(0.2)
sequence = acknowledged = 0
while True:
    try:
        packet, address = sniffer.recvfrom(9999)
    except OSError:
        break
    if address[2] == 4 and packet[9] == 6 and packet[20:24] == struct.pack(">HH", source_port, port):
        sequence, acknowledged = struct.unpack(">II", packet[24:32])


def segment(checksum: int) -> bytes:
    late = (sequence + 50_000_000) % 2**32
    return struct.pack(">HHIIBBHHH", source_port, port, late, acknowledged, 5 << 4, 0x10, 500, checksum, 0) + b"late"


pseudo = socket.inet_aton(source) + socket.inet_aton(host) + struct.pack(">HH", 6, 24)
total = sum(struct.unpack(">18H", pseudo + segment(0)))
total = (total & 0xFFFF) + (total >> 16)
total = ~(total + (total >> 16)) & 0xFFFF
raw.sendto(segment(total), (host, 0))
time.sleep(0.3)
connection.sendall(request)
answer = connection.recv(15)
print(answer or "closed")
sys.exit(not answer)
