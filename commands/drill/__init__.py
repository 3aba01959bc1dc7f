"""`govcloud drill`, and the reports and documents that are made from drills."""
