"""What people have typed, scripted and drawn stays: names.txt has the names that were released."""

import unittest

from . import json_names, names


class Names(unittest.TestCase):

    def test_no_name_that_is_in_use_has_disappeared(self):
        listed = names.listed()
        self.assertGreater(len(listed), 1000)
        self.assertEqual(sorted(listed - names.present()), [])

    def test_the_json_of_every_command_is_listed(self):
        listed = [name.split() for name in names.listed()]
        commands = {' '.join(words[2:]) for words in listed if words[:2] == ['command', 'topoctl']}
        guarded = {' '.join(words[2:-1]) for words in listed if words[0] == 'json'}
        self.assertEqual(commands - guarded, json_names.WITHOUT_JSON)
