from muster import Agent, Client

agent = Agent("greeter", defaults="0.3")


@agent.capability
def greet(name: str) -> str:
    return f"Hello, {name}!"


with agent, Client() as client:
    print(client.call("greet", {"name": "world"}))
