"""`govcloud discover`: reads what the sites already run, and adds it to a topology."""
