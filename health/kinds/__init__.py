"""Health checks by service kind. Each module is named after its kind and exports a ServiceChecks as `KIND`."""
