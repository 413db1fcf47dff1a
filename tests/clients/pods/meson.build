# The suites of the stage pods, in the form of client_suites in tests/stages/meson.build.
in_pods = {'suites' : stage['pods'], 'timeout' : 1800,
           'depends' : [client_archive, generated_documents]}
pod_suites = {
  'pods' : in_pods + {'shards' : 2, 'env' : {'KUBERNETES' : 'newest'}},
  'pods_on_oldest_kubernetes' : in_pods + {'env' : {'KUBERNETES' : 'oldest'},
    'run' : ['pods.test_lifecycle.Installation', 'pods.test_rollouts']},
}
