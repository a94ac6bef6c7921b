"""Calls one method of the client for each line of stdin, and responds on stdout."""

import functools
import json
import sys

from muster import Client

with Client() as client:
    for line in sys.stdin:
        method, *arguments = json.loads(line)
        try:
            functools.reduce(getattr, method.split("."), client)(*arguments)
            response = {}
        except Exception as error:
            response = {"error": {"message": repr(error)}}
        print(json.dumps(response), flush=True)
