// The first screen: what is wrong and what to do; and the picture, whose columns are the topologies
// (global and one per cell) and whose rows are what each of them holds.
import {last_of, sparkline} from './chart.js';
import {h} from './dom.js';
import {
  ago,
  bytes,
  clock,
  copyable,
  empty,
  host_of,
  icon,
  in_ms,
  latency_kind,
  linked,
  long_name,
  per_second,
  login_of,
  plural,
  sentence,
  short_alias,
  to_link,
  to_shard,
  topoctl,
  whole,
  with_code,
  with_command,
} from './parts.js';
import {recent_changes} from './recent.js';
import {busiest} from './sessions.js';
import {distinct_ensembles, ensemble_of, findings_on, has_finding, has_vitess, lock_of, lock_on_shard, lost_since, state, title_of} from './state.js';
import {ui} from './ui.js';

// ---- what is wrong -------------------------------------------------------------------------------

// The command that made the finding is offered only if its advice names no other.
const remedy = ({advice, command}) =>
  with_command(advice, command.slice(0, -1)) || [
    advice ? h('p', {class: 'advice'}, linked(sentence(advice))) : null,
    command.length && !advice.includes('topoctl ') ? copyable(topoctl(...command)) : null,
  ];

const incident = (one, i) =>
  h(
    'li',
    {class: `incident ${one.severity}`, key: `${one.where} ${i}`},
    icon(one.severity),
    h(
      'div',
      {},
      h(i ? 'h3' : 'h2', {}, h('a', {href: to_link(one.link)}, one.where), ': ', linked(one.what)),
      h(
        'p',
        {class: 'since'},
        !one.exact
          ? `since before ${clock(one.since)}, when topoctl ui started`
          : ['for ', ago(one.since), ', since ', clock(one.since)],
      ),
      one.parts.length
        ? h(
            'ul',
            {class: 'parts'},
            one.parts.map((part) => h('li', {}, linked(part))),
          )
        : null,
      remedy(one),
      one.said.length > 1
        ? h(
            'details',
            {class: 'said-by'},
            h('summary', {}, `Based on ${plural(one.said.length, 'finding')} of doctor and validate`),
            h(
              'ul',
              {},
              one.said.map(([where, what]) => h('li', {}, h('b', {}, where), ': ', with_code(what))),
            ),
          )
        : null,
    ),
  );

function verdict() {
  if (!state.findings) {
    return h(
      'section',
      {class: 'verdict', 'aria-label': 'Problems'},
      h('div', {class: 'well'}, h('h2', {}, 'Checking…'), h('p', {}, 'Some servers have not responded yet.')),
    );
  }
  const {incidents, good, heard} = state.findings;
  const servers = distinct_ensembles().reduce((sum, name) => sum + ensemble_of(name).members.length, 0);
  return h(
    'section',
    {class: 'verdict', 'aria-label': 'Problems'},
    incidents.length
      ? h('ol', {class: 'incidents'}, incidents.map(incident))
      : h(
          'div',
          {class: 'well'},
          h('h2', {}, ui.cut ? `No problems as of ${clock(ui.cut)}` : 'No problems found'),
          h(
            'p',
            {},
            ui.cut
              ? 'The current state is unknown.'
              : `${servers === 1 ? 'The server is' : `All ${servers} servers are`} up${state.shards.size ? ', and the topology records are consistent' : ''}.`,
          ),
        ),
    h(
      'details',
      {class: 'passed', hidden: !good.length},
      h('summary', {}, `${plural(good.length, 'check')} passed `, ago(heard), ' ago'),
      h(
        'ul',
        {},
        good.map(([where, what]) => h('li', {}, icon('good'), h('span', {}, h('b', {}, where.replace(/^global/, title_of)), ': ', with_code(what)))),
      ),
    ),
  );
}

const LOCKS_MAX = 15;

const held_now = () => {
  const locks = state.queues.filter((one) => one.kind !== 'election').sort((a, b) => b.waiters.length - a.waiters.length);
  return h(
    'section',
    {class: 'held'},
    h('h2', {class: 'heading'}, h('a', {href: '#/locks'}, 'Held locks')),
    locks.length
      ? h(
          'table',
          {class: 'plain'},
          h(
            'tbody',
            {},
            locks.slice(0, LOCKS_MAX).map((one) =>
              h(
                'tr',
                {key: one.ensemble + one.path},
                h(
                  'td',
                  {},
                  h('a', {href: '#/locks'}, h('b', {}, one.name)),
                  ' ',
                  one.holders[0].reason || h('span', {class: 'dim'}, one.holders[0].who),
                  login_of(one.holders[0]) ? h('span', {class: 'why'}, login_of(one.holders[0])) : null,
                ),
                h(
                  'td',
                  {class: one.waiters.length && one.kind === 'lock' ? 'tight' : ''},
                  one.waiters.length ? plural(one.waiters.length, 'waiter') : '',
                ),
                h('td', {class: 'num'}, ago(one.holders[0].since)),
              ),
            ),
          ),
        )
      : h(
          'p',
          {class: 'dim none'},
          lost_since('global') ? 'Locks are unknown: the ensemble is unavailable.' : 'No locks are held.',
        ),
    locks.length > LOCKS_MAX ? h('p', {class: 'more'}, h('a', {href: '#/locks'}, plural(locks.length - LOCKS_MAX, 'more lock'))) : null,
  );
};

// ---- the picture ---------------------------------------------------------------------------------

export const TYPES = {PRIMARY: 'primary', REPLICA: 'replica', RDONLY: 'rdonly'};

const tablet_mark = (tablet) =>
  h(
    'a',
    {
      class: `tablet ${TYPES[tablet.type] || 'other'}`,
      key: tablet.alias,
      tabindex: -1,
      href: to_shard(`${tablet.keyspace}/${tablet.shard}`),
      title: `${tablet.alias}, ${tablet.type}, ${tablet.host}`,
      'aria-label': `${tablet.alias} ${tablet.type}`,
    },
    // The Kubernetes operator's ids have ten digits. The tooltip and the shard's panel show them all.
    String(tablet.uid).replace(/^\d{3,}(?=\d{3}$)/, '…'),
  );

export function columns() {
  return {'--cells': String(Math.max(state.cells.length, 1))};
}

// Above a list of shards, the global topology's column has each shard's primary and its age.
export function picture_head(is_of_shards) {
  const head = (name, title, more = null) => {
    const lost = lost_since(name);
    return h(
      'div',
      {role: 'columnheader', class: lost ? 'stale' : '', key: name},
      h('a', {href: `#/servers/${name}`}, title),
      lost
        ? h(
            'span',
            {class: 'lost'},
            icon('problem', 'unavailable'),
            h(
              'span',
              {class: 'at'},
              ensemble_of(name).heard === null ? 'never read' : `as of ${clock(lost)}`,
            ),
          )
        : null,
      more,
    );
  };
  return h(
    'div',
    {role: 'row', class: 'row head'},
    h('div', {role: 'columnheader', class: 'label'}, is_of_shards ? 'Shard' : ''),
    is_of_shards ? head('global', 'Primary', h('span', {class: 'age'}, 'Since')) : head('global', title_of('global')),
    state.cells.map((cell) => head(cell, cell)),
  );
}

export const stale_class = (cell) => (lost_since(cell) ? 'stale' : '');

// Of a cell that was never read, the global topology knows the primaries.
export function tablets_in(shard, cell) {
  const is_read = state.tablets.has(cell);
  if (is_read || shard.cell !== cell || !shard.primary) return shard.tablets[cell] || [];
  return [
    {
      alias: shard.primary,
      uid: Number(shard.primary.slice(-10)),
      type: 'PRIMARY',
      cell,
      keyspace: shard.keyspace,
      shard: shard.name,
      host: 'unknown host',
    },
  ];
}

export function shard_row(shard, more) {
  const lock = lock_on_shard(shard);
  const trouble = findings_on(shard.id)[0];
  const unseen = lost_since(shard.cell);
  return h(
    'div',
    {role: 'row', key: shard.id, ...more, class: `row shard ${(more && more.class) || ''}`},
    h(
      'div',
      {role: 'rowheader', class: 'label'},
      h(
        'a',
        {href: to_shard(shard.id), title: shard.id},
        h('span', {class: 'of'}, long_name(`${shard.keyspace}/`, shard.name.length)),
        shard.name,
      ),
      trouble ? icon(trouble.severity) : null,
      lock ? icon('lock') : null,
    ),
    h(
      'div',
      {role: 'cell', class: 'record'},
      h('span', {class: unseen ? 'unseen' : '', title: shard.primary}, short_alias(shard.primary) || 'no primary'),
      shard.traffic ? h('span', {class: 'traffic'}, shard.traffic) : h('span', {class: 'dim'}, ago(shard.since)),
    ),
    state.cells.map((cell) =>
      h(
        'div',
        {role: 'cell', key: cell, class: `tablets ${stale_class(cell)}`},
        tablets_in(shard, cell).map(tablet_mark),
      ),
    ),
  );
}

// A keyspace in one row: its shards as a strip in the order of their key ranges.
function keyspace_row(keyspace) {
  const shards = keyspace.shards.map((one) => state.shards.get(`${keyspace.name}/${one.name}`));
  const per = Math.ceil(shards.length / 32);
  const parts = [];
  for (let i = 0; i < shards.length; i += per) {
    const some = shards.slice(i, i + per);
    const bad = some.some((shard) => findings_on(shard.id).length);
    const is_idle = !some.some((shard) => shard.serving);
    parts.push(
      h('i', {class: bad ? 'bad' : is_idle ? 'idle' : '', title: `${some[0].name}${per > 1 ? ` and ${per - 1} more` : ''}`}),
    );
  }
  const lock = lock_of(keyspace.name);
  const serving = shards.filter((shard) => shard.serving).length;
  const trouble = shards.some((shard) => findings_on(shard.id).length);
  return h(
    'div',
    {role: 'row', class: 'row keyspace', key: keyspace.name},
    h(
      'div',
      {role: 'rowheader', class: 'label'},
      h('a', {href: `${to_shard(keyspace.name)}?${encodeURIComponent(keyspace.name)}/`, title: keyspace.name}, long_name(keyspace.name)),
      trouble ? icon('problem') : null,
      lock ? icon('lock') : null,
    ),
    h(
      'div',
      {role: 'cell', class: 'record'},
      h('span', {class: 'strip'}, parts),
      h('span', {class: 'dim'}, serving < shards.length ? `${serving} of ${shards.length} serve` : plural(shards.length, 'shard')),
    ),
    state.cells.map((cell) => {
      const counts = {PRIMARY: 0, REPLICA: 0, RDONLY: 0};
      for (const shard of shards) for (const tablet of shard.tablets[cell] || []) {
          if (tablet.type in counts) ++counts[tablet.type];
        }
      return h(
        'div',
        {role: 'cell', key: cell, class: `counts ${stale_class(cell)}`},
        Object.entries(counts).map(([type, count]) =>
          h(
            'span',
            {class: count ? '' : 'none', title: type.toLowerCase()},
            h('i', {class: `tablet ${TYPES[type]}`}),
            whole(count),
          ),
        ),
      );
    }),
  );
}

const ROLE_MARK = {leader: 'leader', standalone: 'leader', follower: 'follower', observer: 'observer'};

const STATE_NAMES = {waits: 'no leader', silent: 'unreachable', unknown: 'status unknown'};

function member_line(one, name) {
  const silent = one.state !== 'serves';
  return h(
    'a',
    {
      class: `member ${silent ? 'silent' : ROLE_MARK[one.role] || ''}`,
      key: one.address,
      href: `#/servers/${name}`,
      title: `${host_of(one)} (${one.address})${one.cell ? ` in ${one.cell}` : ''}${one.why ? `: ${one.why}` : ''}`,
    },
    one.id === null ? null : h('b', {}, one.id),
    h('span', {class: 'host-name'}, host_of(one)),
    h('span', {class: silent ? '' : 'dim'}, silent ? STATE_NAMES[one.state] : one.role),
    name === 'global' && one.cell ? h('span', {class: 'dim cell'}, `in ${one.cell}`) : null,
  );
}

const series_of = (name, key) => (state.figures.has(name) ? state.figures.get(name).series[key] : []);
const summed = (name, key) => {
  const lists = series_of(name, key);
  if (!lists.length) return [null, null];
  return lists[0].map((_, i) => {
    const known = lists.map((list) => list[i]).filter((value) => value !== null);
    return known.length ? known.reduce((a, b) => a + b, 0) : null;
  });
};
const worst = (name, key) => {
  const lists = series_of(name, key);
  if (!lists.length) return [null, null];
  return lists[0].map((_, i) => {
    const known = lists.map((list) => list[i]).filter((value) => value !== null);
    return known.length ? Math.max(...known) : null;
  });
};

function figure_row(title, hint, values_of, unit) {
  const cell = (name) => {
    if (state.same_as.has(name)) return h('div', {role: 'cell', key: name, class: 'figure'});
    const values = values_of(name);
    const last = last_of(values.slice(-2));
    return h(
      'div',
      {role: 'cell', key: name, class: `figure ${stale_class(name)}`},
      sparkline(values, `${title} of ${name}`),
      h('b', {}, last === null ? '–' : unit(last)),
    );
  };
  return h(
    'div',
    {role: 'row', class: 'row measure', key: title},
    h('div', {role: 'rowheader', class: 'label', title: hint}, title),
    ['global', ...state.cells].map(cell),
  );
}

function plain_row(title, hint, text_of) {
  return h(
    'div',
    {role: 'row', class: 'row measure', key: title},
    h('div', {role: 'rowheader', class: 'label', title: hint}, title),
    ['global', ...state.cells].map((name) =>
      h(
        'div',
        {role: 'cell', key: name, class: `figure ${stale_class(name)}`},
        state.same_as.has(name) ? null : text_of(ensemble_of(name)),
      ),
    ),
  );
}

function disk_of(ensemble) {
  const known = ensemble.members.filter((one) => one.free !== null);
  if (!known.length) return [h('span', {class: 'spark'}), h('b', {}, '–')];
  const least = known.reduce((a, b) => (b.free < a.free ? b : a));
  const tight = has_finding('disk.low', least.address);
  return [
    h(
      'span',
      {class: 'bar', 'aria-hidden': 'true'},
      h('i', {class: tight ? 'tight' : '', style: {width: `${100 - (100 * least.free) / least.total}%`}}),
    ),
    h('b', {class: tight ? 'tight' : ''}, bytes(least.free)),
  ];
}

// So many rows of shards, and above that of keyspaces, leave room for what else the screen has.
const SHARDS_MAX = 16;
const KEYSPACES_MAX = 12;

function picture() {
  const many = state.shards.size > SHARDS_MAX;
  const in_trouble = (keyspace) =>
    (state.findings &&
      state.findings.incidents.some((one) => one.where.startsWith(`${keyspace.name}/`))) ||
    Boolean(lock_of(keyspace.name));
  const keyspaces = many
    ? [...state.keyspaces].sort((a, b) => in_trouble(b) - in_trouble(a) || b.shards.length - a.shards.length)
    : [];
  const left = keyspaces.splice(KEYSPACES_MAX);
  return h(
    'section',
    {},
    h(
      'div',
      {role: 'table', class: 'map', 'aria-label': 'The deployment', style: columns()},
      picture_head(),
      h(
        'div',
        {role: 'row', class: 'row servers'},
        h('div', {role: 'rowheader', class: 'label'}, 'servers'),
        ['global', ...state.cells].map((name) =>
          h(
            'div',
            {role: 'cell', key: name, class: `members ${stale_class(name)}`},
            state.same_as.has(name)
              ? h('span', {class: 'dim'}, `same servers as ${state.same_as.get(name)}`)
              : ensemble_of(name).members.map((one) => member_line(one, name)),
          ),
        ),
      ),
      figure_row(
        'requests',
        'Total of all members, over the last hour',
        (name) => summed(name, 'requests'),
        per_second,
      ),
      figure_row(
        `writes, ${latency_kind([...state.figures.values()])}`,
        'Write latency of the slowest member, over the last hour',
        (name) => worst(name, 'writes'),
        in_ms,
      ),
      plain_row('disk free', 'Free disk space of the member that has the least', disk_of),
      state.keyspaces.length
        ? h(
            'div',
            {role: 'row', class: 'row title'},
            h('div', {role: 'rowheader', class: 'label'}, many ? 'keyspaces' : 'shards'),
            h('div', {role: 'cell'}, many ? 'by key range' : 'primary and its age'),
            h('div', {role: 'cell', class: 'legend'}, legend()),
          )
        : null,
      many ? keyspaces.map(keyspace_row) : [...state.shards.values()].map((shard) => shard_row(shard)),
    ),
    left.length
      ? h(
          'p',
          {class: 'more'},
          h(
            'a',
            {href: '#/shards'},
            `${plural(left.length, 'more keyspace')}, with ` +
              plural(
                left.reduce((sum, one) => sum + one.shards.length, 0),
                'shard',
              ),
          ),
        )
      : null,
    has_vitess() && !state.keyspaces.length && empty('No keyspaces yet', 'Keyspaces, shards and tablets appear when Vitess creates them.'),
  );
}

export const legend = () =>
  [
    ['primary', 'primary'],
    ['replica', 'replica'],
    ['rdonly', 'read-only'],
  ].map(([type, word]) => h('span', {}, h('i', {class: `tablet ${type}`}), word));

export const overview = () =>
  h(
    'main',
    {class: 'overview', id: 'main'},
    verdict(),
    h('div', {class: 'picture'}, picture(), !has_vitess() && busiest('global'), h('div', {class: 'below'}, recent_changes(), held_now())),
  );
