"""Design review of a valid topology: rules that find risky settings, one module per topic."""
