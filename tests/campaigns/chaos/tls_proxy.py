"""TLS for the clients of the campaign, since luv has none: tls_proxy.py FOLDER, with ca.crt, admin.crt and admin.key.

Prints its port. A client sends the line "HOST PORT", gets the line "{}" after the handshake, and then talks to that member."""
import asyncio
import contextlib
import ssl
import sys

folder = sys.argv[1]
context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
context.load_verify_locations(f"{folder}/ca.crt")
context.load_cert_chain(f"{folder}/admin.crt", f"{folder}/admin.key")


async def copy(source, target):
    with contextlib.closing(target), contextlib.suppress(OSError):
        while data := await source.read(1 << 18):
            target.write(data)
            await target.drain()


async def serve(from_client, to_client):
    with contextlib.closing(to_client), contextlib.suppress(OSError, ValueError):
        host, port = (await from_client.readline()).decode().split()
        from_member, to_member = await asyncio.open_connection(host, int(port), ssl=context)
        to_client.write(b"{}\n")
        await asyncio.gather(copy(from_client, to_member), copy(from_member, to_client))


async def main():
    server = await asyncio.start_server(serve, "127.0.0.1", 0)
    print(server.sockets[0].getsockname()[1], flush=True)
    await server.serve_forever()


asyncio.run(main())
