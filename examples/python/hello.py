from muster import Agent, Client

agent = Agent("greeter")


@agent.capability
def greet(name: str) -> str:
    return f"Hello, {name}!"


with agent, Client() as client:
    print(client.call("greet", {"name": "world"}))
