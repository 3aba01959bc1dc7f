"""Publishes the metrics that no exporter has."""
