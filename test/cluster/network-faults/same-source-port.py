#!/usr/bin/env python3
"""A load balancer or NAT in front of the nodes uses one source port towards several of them at once.
usage: same-source-port.py PORT HOST HOST...   Every connection must be answered, also those that meet the same task."""
import socket
import sys

port, hosts = int(sys.argv[1]), sys.argv[2:]
failed = 0
for source in range(41000, 41020, 2):
    sockets = []
    for host in hosts:
        s = socket.socket()
        s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        s.bind(("", source))
        s.settimeout(3)
        sockets.append(s)
        try:
            s.connect((host, port))
            s.sendall(b"GET / HTTP/1.1\r\nHost: x\r\n\r\n")
            if not s.recv(100):
                raise OSError("closed without an answer")
        except OSError as error:
            failed += 1
            print(f"source port {source} to {host}: {error}")
    for s in sockets:
        s.close()
print(f"{failed} of {10 * len(hosts)} connections failed")
sys.exit(failed > 0)
