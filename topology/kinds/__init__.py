"""The service kinds. Each module is named after its kind and describes it in `KIND`."""
