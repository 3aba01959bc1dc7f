"""One module for each kind of database. Its `run_step` runs one SQL statement of a department's probe."""
