"""Things go wrong on real servers, and `topoctl doctor` and `top` must say what."""
