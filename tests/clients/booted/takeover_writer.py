"""Writes to the servers in its argument, and answers each input line with "ok" or the losses."""

import pathlib
import sys

from kazoo.client import KazooClient
from kazoo.retry import KazooRetry
from kazoo.security import make_digest_acl

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))

from takeover.machines import Writer  # noqa: E402 (the path must be set first)

client = KazooClient(sys.argv[1], timeout=600, connection_retry=KazooRetry(max_tries=-1, backoff=1))
client.start()
client.create('/protected', b'secret', acl=[make_digest_acl('app', 'x', all=True)])
client.create('/held', ephemeral=True)
writer = Writer(client, interval_s=0.05)
for _ in sys.stdin:
    # A machine that has lost power resets the connection only when it receives something.
    client.exists_async('/')
    writer.await_more()
    written = [path.removeprefix('/load/') for path, _ in writer.acknowledged]
    lost = set(written) - set(client.retry(client.get_children, '/load'))
    if len(set(written)) < len(written) or not client.retry(client.exists, '/held'):
        lost.add('a sequence number or the session')
    print(f'lost: {sorted(lost)[:10]}' if lost else 'ok', flush=True)
writer.stop()
client.stop()
