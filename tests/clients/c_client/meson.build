# The C program that calls everything in Debian's C client library; test_c_client.py runs it.
# Not secure.c: it needs a library that Debian does not have, and secure.py builds it.
c_compiler = meson.get_compiler('c')
# Without has_headers: Meson would remember a missing header after tools/check has installed it.
c_library_dep = c_compiler.find_library('zookeeper_mt', required : false)
if c_library_dep.found()
  client_programs += executable('c_client',
    'acls.c', 'async_calls.c', 'checks.c', 'connection.c', 'failover.c', 'main.c',
    'members.c', 'multi.c', 'reconnection.c', 'sync_calls.c', 'watches.c',
    c_args : ['-DTHREADED', '-D_GNU_SOURCE'],
    build_by_default : false,
    dependencies : [c_library_dep, threads])
endif
