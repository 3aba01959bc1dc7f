"""The programs of a Redis host: the start of its servers, and the agent that says which is the primary."""
