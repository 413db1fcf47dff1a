# One cause, one message: to be merged into alertmanager.yml. An alert holds back those that
# `topoctl doctor` tells "with it". But a ticket never holds back a page: whom a dead server leaves
# with a bare majority is woken all the same.
inhibit_rules:
  - source_matchers: ['alertname = TopodDown']
    target_matchers: ['alertname =~ TopodFollowerLags|TopodLeaderChanges|TopodPeerUnlinked|TopodSessionsLost']
    equal: [ensemble]
  - source_matchers: ['alertname = TopodRestarts']
    target_matchers: ['alertname =~ TopodFollowerLags|TopodLeaderChanges|TopodPeerUnlinked|TopodQuorumAtRisk|TopodSessionsLost']
    equal: [ensemble]
  - source_matchers: ['alertname = TopodLoopStuck']
    target_matchers: ['alertname =~ TopodFollowerLags|TopodLeaderChanges|TopodPeerUnlinked|TopodSessionsLost']
    equal: [ensemble]
  - source_matchers: ['alertname = TopodNoDiskSpace']
    target_matchers: ['alertname =~ TopodFollowerLags|TopodLeaderChanges|TopodQuorumAtRisk']
    equal: [ensemble]
  - source_matchers: ['alertname = TopodSlowDisk']
    target_matchers: ['alertname =~ TopodFollowerLags|TopodLeaderChanges']
    equal: [ensemble]
  - source_matchers: ['alertname = TopodNoLeader']
    target_matchers: ['alertname =~ TopodLeaderChanges|TopodNotServing|TopodPeerUnlinked|TopodSessionsLost']
    equal: [ensemble]
  - source_matchers: ['alertname = TopodPeerUnlinked']
    target_matchers: ['alertname = TopodLeaderChanges']
    equal: [ensemble]
  # That one server does not serve is explained only by what is wrong with that same one.
  - source_matchers: ['alertname =~ TopodDiverged|TopodDown|TopodLoopStuck|TopodNoDiskSpace|TopodRestarts|TopodSlowDisk']
    target_matchers: ['alertname = TopodNotServing']
    equal: [ensemble, instance]
