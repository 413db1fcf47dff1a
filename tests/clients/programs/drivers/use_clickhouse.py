"""A driver whose commands are SQL. The arguments are a data directory and a configuration file."""

import sys

from chdb.session import Session

session = Session(f'{sys.argv[1]}?config-file={sys.argv[2]}')
for line in sys.stdin:
    try:
        result = session.close() if line == 'close\n' else session.query(line, 'TSV')
        print('ok', ' '.join(str(result).split()), flush=True)
    except RuntimeError as error:
        print('failed', *str(error).split(), flush=True)
