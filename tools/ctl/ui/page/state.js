// What the page knows: filled by messages, asked by views. No element is touched here.
import {ui} from './ui.js';

export const state = {
  hello: null,
  ensembles: new Map(),
  figures: new Map(),
  keyspaces: [],
  tablets: new Map(),
  traffic: new Map(), // for each cell, the tablet types that its vtgates route to each shard
  queues: [],
  findings: null, // nobody has judged yet
  events: [],
  trees: new Map(), // how many znodes, and a number that grows with each change
  shards: new Map(),
  cells: [],
  same_as: new Map(), // for a cell on the servers of global or of another cell, that name
};

// By how much topoctl's clock is ahead of ours.
let ahead = 0;

const apply = {
  hello(m) {
    state.hello = m;
  },
  ensemble(m) {
    state.ensembles.set(m.name, m);
  },
  figures(m) {
    state.figures.set(m.ensemble, m);
  },
  figure(m) {
    const known = state.figures.get(m.ensemble);
    const count = m.values.requests.length; // of members; none while nobody answers
    if (!known || !count || known.series.requests.length !== count) return;
    const last = known.from + (known.series.requests[0].length - 1) * known.step;
    if (m.at <= last) return;
    // Those that we have missed are gaps.
    for (let missed = Math.round((m.at - last) / known.step); missed > 0; --missed) {
      known.from += known.step;
      for (const [key, values] of Object.entries(m.values)) {
        known.series[key].forEach((list, i) => {
          list.push(missed === 1 ? values[i] : null);
          list.shift();
        });
      }
    }
  },
  keyspaces(m) {
    state.keyspaces = m.list;
    index();
  },
  cells(m) {
    state.cells = m.list;
    for (const name of state.tablets.keys()) if (!m.list.includes(name)) state.tablets.delete(name);
    for (const name of state.ensembles.keys()) {
      if (name !== 'global' && !m.list.includes(name)) state.ensembles.delete(name);
    }
    index();
  },
  shared(m) {
    state.same_as = new Map(Object.entries(m.sameAs));
  },
  tablets(m) {
    state.tablets.set(m.cell, m.list);
    state.traffic.set(m.cell, m.traffic || {});
    index();
  },
  queues(m) {
    state.queues = m.list.filter((one) => one.holders.length);
  },
  findings(m) {
    state.findings = m;
    ahead = m.heard - Date.now();
  },
  events(m) {
    state.events = m.list;
  },
  tree(m) {
    state.trees.set(m.ensemble, m);
  },
  beat(m) {
    ahead = m.now - Date.now();
  },
};

export function take(message) {
  const how = apply[message.type];
  if (how) how(message);
}

// A Reshard switches reads and writes separately.
function traffic_of(shard, id) {
  const known = state.cells.filter((cell) => state.traffic.has(cell));
  const types = known.flatMap((cell) => state.traffic.get(cell)[id] || []);
  const has_reads = types.some((type) => type !== 'primary');
  if (!shard.serving) return has_reads ? 'reads only' : 'not serving';
  return types.length && !has_reads ? 'writes only' : 'serving';
}

// Shards by "keyspace/shard", each with its tablets by cell.
function index() {
  state.shards = new Map();
  for (const keyspace of state.keyspaces) {
    const is_resharding = keyspace.shards.some((shard) => !shard.serving);
    for (const shard of keyspace.shards) {
      const id = `${keyspace.name}/${shard.name}`;
      state.shards.set(id, {
        ...shard,
        id,
        keyspace: keyspace.name,
        durability: keyspace.durability,
        traffic: is_resharding ? traffic_of(shard, id) : '',
        tablets: {},
      });
    }
  }
  for (const [cell, list] of state.tablets) {
    for (const tablet of list) {
      const shard = state.shards.get(`${tablet.keyspace}/${tablet.shard}`);
      if (shard) (shard.tablets[cell] = shard.tablets[cell] || []).push(tablet);
    }
  }
}

export const now = () => ui.cut || Date.now() + ahead;

// One that was not asked yet is neither silent nor well.
const UNKNOWN = {members: [], lost: null, heard: null, root: ''};
export const ensemble_of = (name) => state.ensembles.get(name) || UNKNOWN;
export const all_ensembles = () => ['global', ...state.cells].filter((name) => state.ensembles.has(name));
// The deepest path that is, or contains, each of these paths.
export function common_path(paths) {
  const [first, ...others] = paths.map((path) => path.split('/'));
  const end = first.findIndex((name, i) => others.some((other) => other[i] !== name));
  return (end < 0 ? first : first.slice(0, end)).join('/') || '/';
}
// The history of this path has the changes of the global topology and of all cells.
export const common_root = () =>
  has_vitess() ? common_path([state.hello.root, ...state.cells.map((cell) => ensemble_of(cell).root).filter(Boolean)]) : '/';
export const distinct_ensembles = () => all_ensembles().filter((name) => !state.same_as.has(name));
// "global, zone1" for servers that hold both topologies.
export const names_of = (name) => [title_of(name), ...state.cells.filter((cell) => state.same_as.get(cell) === name)].join(', ');
export function deployment_name() {
  const {deployment, members} = ensemble_of('global');
  return deployment || state.hello.context || (members.length ? members[0].address : 'topoctl ui');
}
export const has_vitess = () => state.cells.length > 0 || state.keyspaces.length > 0;
// "global" is a term of Vitess. Without it, there is only one ensemble.
export const title_of = (name) => (has_vitess() ? name : 'ensemble');
export const has_finding = (id, server) =>
  Boolean(state.findings?.incidents.some((one) => one.id === id && one.where.includes(server)));
export const lost_since = (name) => ensemble_of(name).lost;

export const findings_on = (id) =>
  state.findings ? state.findings.incidents.filter((one) => one.where === id) : [];

// Of "customer" or "customer/80-".
export const lock_of = (name) =>
  state.queues.find((one) => one.kind === 'lock' && one.ensemble === 'global' && one.name === name);
export const lock_on_shard = (shard) => lock_of(shard.id) || lock_of(shard.keyspace);
