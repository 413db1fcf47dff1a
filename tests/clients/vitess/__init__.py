"""topod under a real Vitess, which `tools/setup vitess etcd` installs."""
