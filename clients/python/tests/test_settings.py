"""How a client finds its API and key, and an agent its drain time. Nothing is sent."""

from pathlib import Path

import pytest

from muster import Agent, AsyncClient
from muster._settings import find_endpoint
from muster.errors import InvalidConfig

URL = "http://127.0.0.1:0"


def test_a_key_from_a_file_never_appears_in_an_error() -> None:
    assert find_endpoint(URL, "secret\n").api_key == "secret"
    with pytest.raises(InvalidConfig) as refused:
        AsyncClient(URL, api_key="sec\nret")
    assert "sec" not in str(refused.value)


def test_a_stale_settings_file_is_ignored(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    (tmp_path / ".muster").mkdir()
    (tmp_path / ".muster/env.json").write_text(f'{{"pid": {2**30}, "api": "{URL}"}}')
    monkeypatch.delenv("MUSTER_API_URL", raising=False)
    monkeypatch.chdir(tmp_path)
    with pytest.raises(InvalidConfig, match="muster up"):
        AsyncClient()


@pytest.mark.parametrize(("setting", "seconds"), [("", 25), ("0", 0), ("600000", 600), ("'5_000'", 5)])
def test_the_drain_time_defaults_to_its_setting(monkeypatch: pytest.MonkeyPatch, setting: str, seconds: int) -> None:
    monkeypatch.setenv("MUSTER_DRAIN_MS", setting)
    assert Agent("a")._drain_timeout == seconds
    assert Agent("a", drain_timeout=7)._drain_timeout == 7
