"""Ensembles that are made and changed by topoctl init, join, invite, client, leave and rekey."""
