"""The programs that install and run a department's managed application on one of its hosts."""
