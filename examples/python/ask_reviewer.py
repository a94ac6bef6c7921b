from reviewer import PullRequest, Verdict

from muster import Chunk, Client

with Client() as client:
    task = client.submit("review", PullRequest(7, ["api.py", "db.py"]), priority="high", budget={"usd": 1})
    for item in client.stream(task):
        if isinstance(item, Chunk):
            print(item.data)
    print(client.result(task, Verdict))
