"""Calls the tool `greet` of agent.mjs with the official MCP client. Usage: mcp_client.py API_URL"""

import asyncio
import sys

from mcp import Client


async def main():
    for mode in ("legacy", "auto"):
        async with Client(f"{sys.argv[1]}/mcp/", mode=mode) as client:
            assert "greet" in [tool.name for tool in (await client.list_tools()).tools]
            done = await client.call_tool("greet", {"name": "Ann", "title": "Dr"})
            assert done.structured_content["result"] == "Hello, Dr Ann", done
            invalid = await client.call_tool("greet", {})
            assert invalid.is_error and "name" in invalid.content[0].text, invalid
            asking = await client.call_tool("greet", {"name": "Ann"})
            assert asking.is_error and "not possible over MCP" in asking.content[0].text, asking
            print(f"{client.protocol_version}: list, call, invalid input and refused question pass")


asyncio.run(main())
