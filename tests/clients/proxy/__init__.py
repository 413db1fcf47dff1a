"""topoctl proxy."""
