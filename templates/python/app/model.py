"""A real model if its key is set, and otherwise a script."""

import os
import sys

from pydantic_ai.models import Model, infer_model
from pydantic_ai.models.test import TestModel


def choose_model() -> Model:
    if os.environ.get("ANTHROPIC_API_KEY"):
        return infer_model("anthropic:claude-haiku-4-5")
    print("The model is a script. Set ANTHROPIC_API_KEY to use a real one.", file=sys.stderr)
    return TestModel(custom_output_text="We are sorry about that. Your refund is on its way.")
