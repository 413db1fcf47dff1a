"""A global ensemble and its cells, operated as one deployment."""
