"""Re-export for importers that have not moved yet."""

from dr_drills.failover.step import StepResult

__all__ = ["StepResult"]
