# Merge these rules into alertmanager.yml to get one notification per cause. An alert inhibits those
# that `topoctl doctor` lists as related to it. A ticket never inhibits a page: a dead server that
# leaves a bare majority still pages.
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
  - source_matchers: ['alertname =~ TopodNoLeader|TopodWriteOutage']
    target_matchers: ['alertname =~ TopodLeaderChanges|TopodNotServing|TopodPeerUnlinked|TopodSessionsLost']
    equal: [ensemble]
  - source_matchers: ['alertname = TopodPeerUnlinked']
    target_matchers: ['alertname = TopodLeaderChanges']
    equal: [ensemble]
  # That one server does not serve is explained only by what is wrong with that same one.
  - source_matchers: ['alertname =~ TopodDiverged|TopodDown|TopodLoopStuck|TopodNoDiskSpace|TopodRestarts|TopodSlowDisk']
    target_matchers: ['alertname = TopodNotServing']
    equal: [ensemble, instance]
