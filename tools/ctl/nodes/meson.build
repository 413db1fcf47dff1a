ctl_sources += files('inheritance.cc', 'keeper.cc', 'sequence.cc', 'snapshot.cc', 'value.cc')
