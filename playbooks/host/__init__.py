"""The one package that runs on the hosts. It imports nothing else of the project; see docs/how-to/deploy.md."""
