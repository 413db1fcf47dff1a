"""topoctl takeover, with real ZooKeeper servers."""
