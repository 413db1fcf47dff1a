"""Waiting for what somebody else does: until it is so, never for a time.

That something has not happened shows when something else has, which was caused behind it.
"""

import time

DEADLINE_S = 180  # long beyond what anything takes: only what never comes is given up
POLL_S = 0.005


def await_that(holds, what, deadline_s=DEADLINE_S, poll_s=POLL_S):
    """Asks until `holds()` is true, and returns that answer. `what` names it, or finds words."""
    give_up = time.monotonic() + deadline_s
    while not (answer := holds()):
        if time.monotonic() > give_up:
            raise AssertionError(f'not so within {deadline_s} s: '
                                 f'{what() if callable(what) else what}')
        time.sleep(poll_s)
    return answer


def await_log(server, holds):
    """Until `holds(text)` is true of the server's log, or, for a string, until it is in there."""
    def answer():
        text = server.log_text()
        return holds in text if isinstance(holds, str) else holds(text)
    return await_that(answer, lambda: f'in the log that ends so: {server.log_text()[-3000:]}')
