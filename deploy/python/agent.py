"""An example agent for the Python pools of Compose and Kubernetes. Replace it with your own."""

import os

from muster import Agent

# Each replica has its own id, and an API key for that id.
agent = Agent(os.environ["AGENT_ID"])


@agent.capability("count-words")
def count_words(text: str) -> int:
    """Counts the words of a text."""
    return len(text.split())


agent.run()
