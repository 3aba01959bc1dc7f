"""The base layer, which every other package may import: errors, text, console, polling, files and locks."""
