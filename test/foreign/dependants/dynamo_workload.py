"""NVIDIA Dynamo's runtime. A worker stays registered under its lease, and a client discovers each new endpoint."""

import asyncio
import os

from dynamo.runtime import DistributedRuntime
from workload import ADDRESSES, SLOWNESS, numbers, step

os.environ.update(ETCD_ENDPOINTS=",".join(f"http://{address}" for address in ADDRESSES),
                  ETCD_LEASE_TTL=str(10 * SLOWNESS), DYN_EVENT_PLANE="zmq", DYN_EVENT_PLANE_HOST="127.0.0.1",
                  DYN_TCP_RPC_HOST="127.0.0.1", DYN_TCP_RESPONSE_STREAM_HOST="lo")


async def echo(request):
    yield request


async def call(client, text):
    await client.wait_for_instances()
    answers = [response.data() async for response in await client.round_robin(text)]
    assert answers == [text], answers


async def main():
    worker, frontend = (DistributedRuntime(asyncio.get_running_loop(), "etcd", "tcp") for _ in range(2))
    serving = []

    async def add_endpoint(name):
        serving.append(asyncio.ensure_future(worker.endpoint(f"test.{name}.echo").serve_endpoint(echo)))
        client = await frontend.endpoint(f"test.{name}.echo").client()
        await call(client, name)
        return client

    first = await add_endpoint("first")
    instances = first.instance_ids()
    for number in numbers():
        assert not serving[0].done(), "the worker has shut down"
        with step():
            await asyncio.wait_for(call(first, "hello"), 10 * SLOWNESS)
            await asyncio.wait_for(add_endpoint(f"worker{number}"), 10 * SLOWNESS)
        await asyncio.sleep(1)
    again = await frontend.endpoint("test.first.echo").client()
    await call(again, "last")
    assert again.instance_ids() == instances
    os._exit(0)  # the endpoints would serve forever


asyncio.run(main())
