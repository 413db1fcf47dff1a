fairness_sources = files(
  'fair_order.cc',
  'log_window.cc',
)
