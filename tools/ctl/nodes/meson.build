ctl_sources += files('inheritance.cc', 'sequence.cc', 'snapshot.cc', 'value.cc')
