"""A background agent that answers support tickets."""
