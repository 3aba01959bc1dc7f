"""Archives WAL, makes backups with pgBackRest, and restores from them."""
