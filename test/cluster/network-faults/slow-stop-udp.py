#!/usr/bin/env python3
"""A UDP service whose tasks stop listening at once and take long to end. A client that keeps its source port (statsd, syslog, DNS) must be
answered by another task meanwhile.
usage: slow-stop-udp.py serve PORT   |   slow-stop-udp.py ask HOST PORT [SECONDS]   prints the longest silence"""
import signal
import socket
import sys
import time

if sys.argv[1] == "serve":
    server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    server.bind(("", int(sys.argv[2])))

    def stop(*_: object) -> None:
        server.close()
        time.sleep(8)
        sys.exit()

    signal.signal(signal.SIGTERM, stop)
    while True:
        data, client = server.recvfrom(99)
        server.sendto(data, client)
else:
    client = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    client.connect((sys.argv[2], int(sys.argv[3])))
    client.settimeout(0.1)
    end = time.time() + (float(sys.argv[4]) if len(sys.argv) > 4 else 40)
    last, longest = time.time(), 0.0
    while time.time() < end:
        try:
            client.send(b"x")
            client.recv(9)
            longest, last = max(longest, time.time() - last), time.time()
            time.sleep(0.1)
        except OSError:
            longest = max(longest, time.time() - last)
    print(f"longest silence {longest:.1f} s")
    sys.exit(longest > 2)
