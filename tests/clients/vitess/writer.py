"""A client of vtgate that inserts rows at a steady pace, and remembers the acknowledged ones."""

import threading

import pymysql

from harness.awaiting import await_that
from harness.server import LOOPBACK

PAUSE_S = 0.1


def execute(port, statement):
    with pymysql.connect(host=LOOPBACK, port=port, user='writer', autocommit=True,
                         read_timeout=60) as connection, connection.cursor() as cursor:
        cursor.execute(statement)
        return cursor.fetchall()


class Writer:

    def __init__(self, port):
        self.port = port
        self.acknowledged, self.errors = [], []
        self._stopping = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)

    def __enter__(self):
        self._thread.start()
        return self

    def __exit__(self, *_):
        self._stopping.set()
        self._thread.join()

    def _run(self):
        row = 1000
        while not self._stopping.wait(PAUSE_S):
            row += 1
            try:
                execute(self.port, f"insert into orders (id, item) values ({row}, 'tea')")
                self.acknowledged.append(row)
            except pymysql.Error as error:
                self.errors.append(str(error))

    def await_inserts(self, count=10):
        """Waits for this many successful inserts in a row."""
        errors, goal = len(self.errors), len(self.acknowledged) + count

        def is_reached():
            nonlocal errors, goal
            if len(self.errors) > errors:
                errors, goal = len(self.errors), len(self.acknowledged) + count
            return len(self.acknowledged) >= goal
        await_that(is_reached, lambda: f'inserts succeed: {self.errors[-1:]}', poll_s=PAUSE_S)

    def lost_rows(self):
        acknowledged = set(self.acknowledged)
        return acknowledged - {row for row, in execute(self.port, 'select id from orders')}
