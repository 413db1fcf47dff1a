"""Runs `topoctl ui` beside a browser that its tests share."""

import json
import os
import subprocess
import threading
import unittest

from topoctl.tool import DEADLINE, run_tool, topoctl_binary

from .browser import Browser, program

# What the manual promises; measured where the machine has nothing else to do.
PROMISED_S = 1 if os.environ.get('FIGURES') else DEADLINE


class Site:
    """A running `topoctl ui`; `address` has the secret."""

    def __init__(self, *options, env):
        clean = {key: value for key, value in os.environ.items() if not key.startswith('TOPOCTL_')}
        self.process = subprocess.Popen(
            [str(topoctl_binary()), 'ui', '-o', 'json', *options], stdout=subprocess.PIPE,
            stderr=subprocess.PIPE, text=True, env=clean | {'HOME': '/nonexistent'} | env)
        self.said = []
        reader = threading.Thread(target=lambda: self.said.extend(self.process.stderr), daemon=True)
        reader.start()
        text = ''
        while not text.endswith('}\n'):
            line = self.process.stdout.readline()
            if not line:
                reader.join(DEADLINE)
                raise AssertionError(f'topoctl ui has ended: {"".join(self.said)}')
            text += line
        self.address = json.loads(text)['address']
        self.base = self.address[:self.address.index('/enter/')]

    def close(self):
        """As ^C does; the exit code."""
        self.process.terminate()
        try:
            return self.process.wait(DEADLINE)
        finally:
            self.process.kill()
            self.process.stdout.close()


@unittest.skipUnless(program(), 'there is no chromium')
class PageCase(unittest.TestCase):
    """The environment of topoctl says which toposphere; a subclass sets it."""

    environment = {}

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.browser = Browser()
        cls.addClassCleanup(cls.browser.close)

    def site(self, *options, environment=None):
        site = Site(*options, env=environment or self.environment)
        self.addCleanup(site.close)
        return site

    def page(self, site, view='', **looks):
        """A page that has come in, at `view`; at its end nothing may have gone wrong in it."""
        page = self.browser.page(**looks)
        self.addCleanup(page.close)
        # That is what the page is told when a server has not answered for 3 s.
        self.addCleanup(lambda: self.assertEqual(
            [error for error in page.errors if 'with a status of 503' not in error], []))
        page.open(site.address)
        page.await_that('document.querySelector("main") !== null')
        self.go(page, view)
        return page

    def go(self, page, view):
        page.ask(f'location.hash = {json.dumps("#/" + view)}')
        page.await_that('new Promise(done => requestAnimationFrame(() => done(true)))')

    def tool(self, *arguments, **named):
        return run_tool(*arguments, env=self.environment, **named)
