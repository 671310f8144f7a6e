#!/usr/bin/env python3
"""A client sends all, closes its side, and the answer takes longer than a minute (reports, exports, dumps).
usage: half-close.py serve PORT   |   half-close.py ask HOST PORT [SECONDS]   The answer must arrive."""
import socket
import sys
import threading
import time


def answer(connection: socket.socket) -> None:
    with connection:
        request = b""
        while part := connection.recv(4096):
            request += part
        time.sleep(float(request or b"70"))
        connection.sendall(b"done")


if sys.argv[1] == "serve":
    listener = socket.create_server(("", int(sys.argv[2])))
    while True:
        threading.Thread(target=answer, args=(listener.accept()[0],), daemon=True).start()
else:
    seconds = float(sys.argv[4]) if len(sys.argv) > 4 else 70
    with socket.create_connection((sys.argv[2], int(sys.argv[3]))) as s:
        s.sendall(str(seconds).encode())
        s.shutdown(socket.SHUT_WR)
        s.settimeout(seconds + 20)
        answered = s.recv(9)
    print(answered or "closed without an answer")
    sys.exit(answered != b"done")
