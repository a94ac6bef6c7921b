"""Reports the open steps to the API in turns."""

from .errors import MusterError


def unknown_fields(error: MusterError) -> set[str]:
    """The fields of a request that the API has refused because it does not know them."""
    return {key for issue in error.details.get("issues", ()) if not issue["path"] for key in issue.get("keys", ())}
