"""Starts the agents of one way. Usage: launcher.py MODULE

Importing a framework takes seconds, so this process does it once, prints a loopback port, and forks an agent for each
connection. The agent reads its setup from the connection, and writes its pid and then its log to it. The launcher ends
with its standard input, and an agent with its connection.
"""

import importlib
import json
import os
import select
import signal
import socket
import sys
import threading

from muster import Agent


def serve(way, connection):
    for descriptor in (1, 2):
        os.dup2(connection.fileno(), descriptor)
    print(os.getpid(), flush=True)
    lines = connection.makefile()
    setup = json.loads(lines.readline())

    def exit_when_closed():
        select.select([connection], [], [])
        os._exit(1)

    threading.Thread(target=exit_when_closed, daemon=True).start()
    release = setup.get("releaseName")
    agent = Agent("clerk-2" if release == "r2" else "clerk", url=setup["api"], release=release)
    way.offer(agent, setup)
    agent.run()


def main():
    way = importlib.import_module(sys.argv[1])
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)
    server = socket.create_server(("127.0.0.1", 0))
    print(server.getsockname()[1], flush=True)
    while sys.stdin not in select.select([server, sys.stdin], [], [])[0]:
        connection, _ = server.accept()
        if os.fork() == 0:
            server.close()
            signal.signal(signal.SIGCHLD, signal.SIG_DFL)
            serve(way, connection)
            os._exit(0)
        connection.close()


main()
