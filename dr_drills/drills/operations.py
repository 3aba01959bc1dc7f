"""Re-export for importers that have not moved yet."""

from dr_drills.workloads.measure import Counted

__all__ = ["Counted"]
