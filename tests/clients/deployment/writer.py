"""Creates numbered znodes in one ensemble until its input closes: writer.py SERVERS NAME DIRECTORY.

It answers each line of input after one more acknowledged write. At the end it prints how many
writes were acknowledged, how many of those are missing, and how many sessions it has had.
"""

import json
import logging
import select
import sys

from kazoo.client import KazooClient
from kazoo.exceptions import NodeExistsError

# doctor reports a client that creates 5,000 znodes in 15 minutes, which this pace never reaches.
PAUSE_S = 0.25


def main(servers, name, directory):
    logging.getLogger('kazoo').setLevel(logging.CRITICAL)
    own = f'{name}/{name}.pem'
    forever = {'max_tries': -1, 'max_delay': 0.2}
    client = KazooClient(servers, use_ssl=True, ca=f'{name}/ca.pem', certfile=own, keyfile=own,
                         timeout=60, command_retry=forever, connection_retry=forever)
    client.start(180)
    client.retry(client.ensure_path, directory)
    count, sessions, request = 0, set(), None
    while request != '':
        try:
            client.retry(client.create, f'{directory}/{count}')
        except NodeExistsError:
            pass  # The first attempt was applied, and its answer was lost.
        count += 1
        if session := client.client_id:
            sessions.add(session[0])
        if request:
            print(flush=True)
        is_asked = select.select([sys.stdin], [], [], PAUSE_S)[0]
        request = sys.stdin.readline() if is_asked else None
    client.retry(client.sync, directory)
    missing = set(map(str, range(count))) - set(client.retry(client.get_children, directory))
    print(json.dumps({'written': count, 'missing': len(missing), 'sessions': len(sessions)}))
    client.stop()


if __name__ == '__main__':
    main(*sys.argv[1:])
