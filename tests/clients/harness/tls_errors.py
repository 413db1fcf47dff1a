"""Works around the stale errors that Python 3.15 leaves in OpenSSL's queue.

After a write to a closed TLS connection, the next read of any other connection in that thread
reports the same broken pipe.
"""

import contextlib
import ssl

_CONTEXT = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)


def clear_tls_errors():
    """Python empties the queue when it reports that no cipher matches."""
    with contextlib.suppress(ssl.SSLError):
        _CONTEXT.set_ciphers('none')
