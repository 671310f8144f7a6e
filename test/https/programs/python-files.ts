/** Programs for Debian's Python, by their file names. */
export const PYTHON_FILES: Readonly<Record<string, string>> = {
  // WSGI applications that take their time.
  "pages.py": `import time

STARTED = time.monotonic()

def slow(_, respond):
    time.sleep(5)
    respond("200 OK", [])
    return [b"at last"]

def migrating(_, respond):
    respond("503 Service Unavailable" if time.monotonic() - STARTED < 120 else "200 OK", [])
    return [b""]
`,
  // A server of gRPC's C core on port 8000, as also C++, Ruby and PHP have it.
  "grpc_server.py": `import signal
from concurrent.futures import ThreadPoolExecutor

import grpc

server = grpc.server(ThreadPoolExecutor(1))
server.add_insecure_port("0.0.0.0:8000")
signal.signal(signal.SIGTERM, lambda *_: server.stop(0))
server.start()
server.wait_for_termination()
`,
  // A server on port 8000 that takes only WebSockets.
  "websocket_server.py": `import asyncio
import os
import signal

import websockets

async def main():
    async with websockets.serve(lambda socket: socket.send("hello"), "0.0.0.0", 8000):
        await asyncio.Future()

signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
asyncio.run(main())
`,
};
