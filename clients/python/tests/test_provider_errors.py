"""The test vectors that the TypeScript SDK uses too. A vector with status 200 is an error in a stream."""

import json
from email.message import Message
from pathlib import Path
from typing import Any
from urllib.error import HTTPError

import httpx
import pytest
from pydantic_ai.exceptions import ModelHTTPError

from muster._failure import failure_of
from muster._provider_faults import failed_response
from muster._step_errors import rebuilt_error, recorded_failure
from muster.errors import NonRetryable, RateLimited

VECTORS = json.loads(Path(__file__).with_name("provider-errors.json").read_text())
REQUEST = httpx.Request("POST", "http://127.0.0.1/chat")
each_vector = pytest.mark.parametrize("vector", VECTORS, ids=lambda vector: vector["name"])


def response_of(vector: dict[str, Any]) -> httpx.Response:
    return httpx.Response(vector["status"], headers=vector.get("headers"), json=vector["body"], request=REQUEST)


def error_of_client(module: str, vector: dict[str, Any]) -> Exception:
    """`openai` keeps the inner object of the body, and has no response in a stream."""
    error: Exception = type("APIError", (Exception,), {"__module__": module})("failed")
    body = vector["body"]
    vars(error)["body"] = body.get("error", body) if module == "openai" and isinstance(body, dict) else body
    if vector["status"] != 200:
        vars(error)["response"] = response_of(vector)
    elif module == "anthropic":
        vars(error)["response"] = httpx.Response(200, request=REQUEST)
    return error


def wrapped(cause: Exception, outer: Exception | None = None) -> Exception:
    outer = outer or RuntimeError("the model call failed")
    outer.__cause__ = cause
    return outer


def advice(error: Exception) -> tuple[bool, bool, float]:
    failure = failure_of(error)
    return failure["retryable"], failure.get("rate_limited", False), failure.get("retry_after_seconds", 0) * 1000


@each_vector
@pytest.mark.parametrize("module", ["openai", "anthropic"])
def test_model_client(module: str, vector: dict[str, Any]) -> None:
    error = error_of_client(module, vector)
    response = failed_response(error)
    assert response is not None
    assert response.meaning == vector["meaning"]
    expected = (vector["retryable"], vector["meaning"] == "rate_limit", vector.get("retry_after_ms", 0))
    assert advice(error) == advice(wrapped(wrapped(error))) == expected


@pytest.mark.parametrize("status", [400, 401, 402, 404, 413])
def test_a_status_alone_is_final_only_for_a_model_client(status: int) -> None:
    response = httpx.Response(status, request=REQUEST)
    assert advice(httpx.HTTPStatusError("failed", request=REQUEST, response=response)) == (True, False, 0)


@each_vector
def test_a_framework_may_copy_the_response_to_its_own_exception(vector: dict[str, Any]) -> None:
    if vector["status"] != 200:
        error = ModelHTTPError(vector["status"], "small", vector["body"], headers=vector.get("headers"))
        original = error_of_client("openai", vector)
        without_headers = wrapped(original, ModelHTTPError(vector["status"], "small"))
        assert advice(error) == advice(without_headers) == advice(original)


def test_an_exception_may_be_the_response() -> None:
    headers = Message()
    headers["Retry-After"] = "2"
    limited = HTTPError("http://127.0.0.1/", 429, "slow down", headers, None)
    group, own = RuntimeError("all models failed"), RuntimeError("a status of the application")
    vars(group)["exceptions"], vars(own)["status"] = (limited,), 429
    assert advice(wrapped(limited)) == advice(wrapped(group)) == (True, True, 2000)
    assert advice(own) == (True, False, 0)


def test_causes() -> None:
    limited = httpx.HTTPStatusError("failed", request=REQUEST, response=response_of(VECTORS[0]))
    failure = recorded_failure(limited)
    copy = rebuilt_error({**failure["error"], **failure})
    assert advice(wrapped(limited)) == advice(wrapped(copy)) == (True, True, 1500)
    assert advice(wrapped(RateLimited("slow down", after=2))) == (True, True, 2000)
    assert not failure_of(wrapped(limited, NonRetryable("give up")))["retryable"]
    cyclic = RuntimeError("failed")
    assert advice(wrapped(cyclic, cyclic)) == (True, False, 0)


@pytest.mark.parametrize(("status", "is_outage"), [(401, True), (503, True), (402, False), (404, False)])
def test_a_permanent_failure_reports_the_outage_that_caused_it(status: int, is_outage: bool) -> None:
    cause = httpx.HTTPStatusError("failed", request=REQUEST, response=httpx.Response(status, request=REQUEST))
    assert ("OUTAGE" in failure_of(wrapped(cause, NonRetryable("no payment")))["classes"]) == is_outage
