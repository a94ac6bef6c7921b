"""The application code that the Python ways share. It corresponds to ../desk.ts."""

import ssl

import httpx

MAX_TOKENS = 1000
# Loading the system's certificates for each client would be slow, and the services use plain HTTP.
NO_CERTIFICATES = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)


def instructions(setup):
    return "You work at a refund desk." if setup["release"] == 1 else "You handle refunds. Be brief."


def post(setup, path, body, timeout=None):
    url = setup["services"] + path
    return httpx.post(url, json=body, timeout=timeout, verify=NO_CERTIFICATES, trust_env=False).raise_for_status()


def call_bank(setup, tool, key, **arguments):
    return post(setup, f"/bank/{tool}", {**arguments, "key": key}).text


def client_options(setup):
    """The options of OpenAI's client."""
    return {
        "base_url": f"{setup['services']}/v1",
        "api_key": "unused",
        "max_retries": 0,
        "timeout": setup["modelTimeoutMs"] / 1000,
    }
