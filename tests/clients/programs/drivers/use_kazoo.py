"""Evaluates the call of KazooClient in its argument, uses the client, and prints what it saw."""

import json
import queue
import sys

from kazoo.client import KazooClient
from kazoo.version import __version__

client = eval(sys.argv[1], {'KazooClient': KazooClient})
client.start(timeout=120)
events = queue.Queue()
client.create('/app/setting', b'old', makepath=True)
client.get('/app/setting', watch=events.put)
with client.Lock('/app/lock', 'first'):
    rival = client.Lock('/app/lock', 'second')
    seen = {'holders': rival.contenders(), 'is_taken_twice': rival.acquire(blocking=False)}
    with client.transaction() as transaction:
        transaction.check('/app/setting', 0)
        transaction.set_data('/app/setting', b'new')
print(json.dumps(seen | {'version': __version__, 'event': events.get().type,
                         'value': client.get('/app/setting')[0].decode(),
                         'is_free_again': rival.acquire(blocking=False)}))
client.stop()
