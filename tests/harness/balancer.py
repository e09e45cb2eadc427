"""A TCP load balancer that sends each connection to a random backend that accepts it.

balancer.py HOST:PORT BACKEND...
"""

import asyncio
import contextlib
import random
import subprocess
import sys

CONNECT_SECONDS = 0.5


async def copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with contextlib.suppress(OSError), contextlib.closing(writer):
        while data := await reader.read(1 << 18):
            writer.write(data)
            await writer.drain()


async def serve(address: str, backends: list[str]) -> None:
    async def forward(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        for backend in random.sample(backends, len(backends)):
            host, port = backend.split(":")
            try:
                ends = await asyncio.wait_for(asyncio.open_connection(host, port), CONNECT_SECONDS)
            except OSError:
                continue
            await asyncio.gather(copy(reader, ends[1]), copy(ends[0], writer))
            break
        writer.close()

    host, port = address.split(":")
    server = await asyncio.start_server(forward, host, port)
    print("ready", flush=True)
    # Standard input closes when the parent ends, however it does.
    await asyncio.to_thread(sys.stdin.read)
    server.close()


def start(address: str, backends: list[str]) -> subprocess.Popen[bytes]:
    """Runs a balancer in its own process, and returns once it listens."""
    process = subprocess.Popen(
        [sys.executable, __file__, address, *backends],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
    )
    if process.stdout is None or process.stdout.readline() != b"ready\n":
        raise OSError(f"the balancer cannot listen on {address}")
    return process


if __name__ == "__main__":
    asyncio.run(serve(sys.argv[1], sys.argv[2:]))
