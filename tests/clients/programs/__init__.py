"""Current clients and programs on a default ensemble, after `tools/setup clients` or `programs`."""

import harness.server  # noqa: F401 (it puts external_programs on the path)
