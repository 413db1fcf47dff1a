"""Moving data between topod and other servers, as conf/docs/migration.md describes it."""

import harness.server  # noqa: F401 (it puts external_programs on the path)
