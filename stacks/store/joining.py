"""Re-exports the join command, which is defined in stacks.rollout.joining."""

from stacks.rollout.joining import JoinReport, join_backend

__all__ = ["JoinReport", "join_backend"]
