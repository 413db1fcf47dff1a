// All shards with their tablets by cell; one of them in detail, for whoever plans a reparent.
import {h} from './dom.js';
import {columns, legend, picture_head, shard_row, stale_class, tablets_in, TYPES} from './overview.js';
import {
  ago,
  clock,
  copyable,
  day_and_clock,
  empty,
  icon,
  in_shell,
  plural,
  shell_operand,
  show_chosen,
  tablet_text,
  to_node,
  to_shard,
  whole,
  windowed,
  with_code,
} from './parts.js';
import {ensemble_of, findings_on, lock_on_shard, lost_since, state} from './state.js';
import {timeline} from './timeline.js';
import {changed, ui} from './ui.js';

export const narrow = () => window.innerWidth < 720;

function found_shards(text) {
  const words = text.toLowerCase().split(/\s+/).filter(Boolean);
  if (!words.length) return [...state.shards.values()];
  return [...state.shards.values()].filter((shard) => {
    if (shard.text === undefined) {
      shard.text = `${shard.id} ${Object.values(shard.tablets)
        .flat()
        .map(tablet_text)
        .join(' ')}`.toLowerCase();
    }
    return words.every((word) =>
      word === 'is:locked'
        ? lock_on_shard(shard)
        : word === 'is:wrong'
          ? findings_on(shard.id).length || lost_since(shard.cell)
          : word.startsWith('primary:')
            ? shard.cell === word.slice(8)
            : shard.text.includes(word),
    );
  });
}

function reparent(shard) {
  const tablets = Object.values(shard.tablets).flat();
  const home_lost = lost_since(shard.cell);
  const lock = lock_on_shard(shard);
  const is_unread = (cell) => ensemble_of(cell).heard === null;
  const lost = state.cells.filter((cell) => lost_since(cell) && (shard.tablets[cell] || is_unread(cell)));
  const wrong = findings_on(shard.id);
  const candidates = tablets
    .filter((tablet) => tablet.type === 'REPLICA' && !lost_since(tablet.cell))
    .sort((a, b) => (b.cell === shard.cell) - (a.cell === shard.cell));
  const chosen = candidates.find((tablet) => tablet.alias === ui.candidate) || candidates[0];
  const check = (fine, yes, no) =>
    h('li', {}, icon(fine ? 'good' : 'warning'), h('span', {}, fine ? yes : no));
  return h(
    'section',
    {},
    h('h3', {class: 'heading'}, 'Reparenting'),
    h(
      'ul',
      {class: 'checks'},
      check(
        !lock,
        'The shard and its keyspace are not locked.',
        lock
          ? h(
              'a',
              {href: '#/locks'},
              `${lock.holders[0].who} holds the lock on ${lock.name}${lock.holders[0].reason ? ` for ${lock.holders[0].reason}` : ''}.`,
            )
          : '',
      ),
      check(
        !lost.length,
        'All cells with tablets of this shard are reachable.',
        lost
          .map((cell) =>
            is_unread(cell)
              ? `Cell ${cell} is unavailable, so its tablets are unknown.`
              : `Cell ${cell} is unavailable, so its tablets are shown as of ${clock(lost_since(cell))}.`,
          )
          .join(' '),
      ),
      check(
        !wrong.length,
        'The topology records are consistent.',
        wrong.length ? with_code(`The topology records are inconsistent: ${wrong[0].what}.`) : '',
      ),
      shard.durability === 'none' || !candidates.length
        ? check(candidates.length > 0, 'A replica can take over.', 'No replica can take over.')
        : check(
        candidates.length > 1,
        `${candidates.length} replicas can take over, and another replica remains to acknowledge writes (${shard.durability}).`,
        `${plural(candidates.length, 'replica')} can take over. With ${shard.durability}, no replica would remain to acknowledge writes.`,
          ),
    ),
    chosen
      ? [
          h(
            'p',
            {},
            'New primary ',
            h(
              'select',
              {
                'aria-label': 'New primary',
                value: chosen.alias,
                onchange: (event) => {
                  ui.candidate = event.target.value;
                  changed();
                },
              },
              candidates.map((tablet) => h('option', {value: tablet.alias, key: tablet.alias}, tablet.alias)),
            ),
          ),
          h('p', {class: 'dim'}, 'The topology does not store replication positions. Check them first:'),
          copyable(`vtctldclient ShardReplicationPositions ${shell_operand(shard.id)}`),
          home_lost
            ? h('p', {class: 'dim'}, `If MySQL in ${shard.cell} is also down, run:`)
            : h('p', {class: 'dim'}, 'Then reparent the shard:'),
          copyable(
            `vtctldclient ${home_lost ? 'EmergencyReparentShard' : 'PlannedReparentShard'} --new-primary ${in_shell(chosen.alias)} ${shell_operand(shard.id)}`,
          ),
        ]
      : null,
  );
}

// `id` is a keyspace, or "keyspace/shard".
const path_of = (id) => `${state.hello.root.replace(/\/$/, '')}/keyspaces/${id.replace('/', '/shards/')}`;

function keyspace_detail(keyspace) {
  const shard_link = ({name}) => [h('a', {class: 'goto', href: to_shard(`${keyspace.name}/${name}`)}, name), ' '];
  return h(
    'dl',
    {},
    h('dt', {}, 'Durability'),
    h('dd', {}, keyspace.durability),
    h('dt', {}, 'Shards'),
    h('dd', {class: 'shard-links'}, keyspace.shards.length ? keyspace.shards.map(shard_link) : 'none'),
    h('dt', {}, 'Record'),
    h('dd', {}, h('a', {class: 'goto', href: to_node('global', `${path_of(keyspace.name)}/Keyspace`)}, 'Keyspace')),
  );
}

function shard_detail(shard) {
  const tablets = state.cells
    .flatMap((cell) => tablets_in(shard, cell))
    .sort((a, b) => (b.type === 'PRIMARY') - (a.type === 'PRIMARY') || a.cell.localeCompare(b.cell));
  return [
    h(
      'dl',
      {},
      h('dt', {}, 'Keyspace'),
      h('dd', {}, h('a', {class: 'goto', href: to_shard(shard.keyspace)}, shard.keyspace)),
      h('dt', {}, 'Traffic'),
      h('dd', {}, shard.traffic || 'serving'),
      h('dt', {}, 'Primary'),
      h('dd', {}, shard.primary || 'none'),
      h('dt', {}, 'Since'),
      h('dd', {}, `${day_and_clock(shard.since)} UTC, `, ago(shard.since)),
      h('dt', {}, 'Record'),
      h(
        'dd',
        {},
        h(
          'a',
          {class: 'goto', href: to_node('global', `${path_of(shard.id)}/Shard`)},
          `Shard, version ${shard.version}`,
        ),
      ),
    ),
    h(
      'table',
      {class: 'plain'},
      h(
        'thead',
        {},
        h(
          'tr',
          {},
          ['Tablet', 'Type', 'Host'].map((title) => h('th', {}, title)),
        ),
      ),
      h(
        'tbody',
        {},
        tablets.map((tablet) =>
          h(
            'tr',
            {key: tablet.alias, class: stale_class(tablet.cell)},
            h(
              'td',
              {},
              h(
                'a',
                {href: to_node(tablet.cell, `${ensemble_of(tablet.cell).root}/tablets/${tablet.alias}/Tablet`)},
                tablet.alias,
              ),
            ),
            h(
              'td',
              {class: 'type'},
              h('i', {class: `tablet ${TYPES[tablet.type] || 'other'}`}),
              tablet.type.toLowerCase(),
            ),
            h('td', {class: 'host'}, tablet.host),
          ),
        ),
      ),
    ),
    reparent(shard),
  ];
}

// A keyspace or a shard that has been deleted still has its history.
function detail(id) {
  const shard = state.shards.get(id);
  const keyspace = state.keyspaces.find((one) => one.name === id);
  const missing = `The ${id.includes('/') ? 'shard' : 'keyspace'} was not found`;
  return h(
    'aside',
    {class: 'detail', 'aria-label': id},
    h('header', {}, h('h2', {}, id), h('a', {class: 'close', href: '#/shards', 'aria-label': 'Close'}, '×')),
    shard ? shard_detail(shard) : null,
    keyspace ? keyspace_detail(keyspace) : null,
    shard || keyspace ? null : empty(missing, 'If it was deleted, the history shows when and by whom.'),
    timeline('global', path_of(id), true),
  );
}

export function shards_view(rest) {
  const shards = found_shards(ui.filter);
  const chosen = state.shards.get(rest);
  const height = narrow() ? 46 : 30;
  if (rest) show_chosen('shards', shards.indexOf(chosen), height);
  const tablets = [...state.tablets.values()].reduce((sum, list) => sum + list.length, 0);
  const move = (event) => {
    const step = {ArrowDown: 1, j: 1, ArrowUp: -1, k: -1}[event.key];
    if (!step || !shards.length) return;
    event.preventDefault();
    const at = shards.findIndex((shard) => shard.id === rest);
    const next = shards[Math.min(shards.length - 1, Math.max(0, at + step))];
    location.hash = to_shard(next.id);
  };
  return h(
    'main',
    {class: `split ${rest ? 'chosen' : ''}`, id: 'main'},
    h(
      'section',
      {class: 'list'},
      h(
        'div',
        {class: 'tools'},
        h('input', {
          type: 'search',
          'aria-label': 'Filter shards',
          value: ui.filter,
          placeholder: 'Keyspace, shard, tablet or host',
          oninput: (event) => {
            ui.filter = event.target.value;
            ui.scrolled.shards = 0;
            changed();
          },
        }),
        [
          ['is:wrong', 'with problems'],
          ['is:locked', 'locked'],
        ].map(([word, title]) =>
          h(
            'button',
            {
              type: 'button',
              'aria-pressed': String(ui.filter.includes(word)),
              onclick: () => {
                ui.filter = ui.filter.includes(word)
                  ? ui.filter.replace(word, '').trim()
                  : `${ui.filter} ${word}`.trim();
                changed();
              },
            },
            title,
          ),
        ),
        h(
          'span',
          {class: 'dim'},
          shards.length === state.shards.size
            ? `${plural(shards.length, 'shard')}, ${plural(tablets, 'tablet')}`
            : `${whole(shards.length)} of ${plural(state.shards.size, 'shard')}`,
        ),
        h('span', {class: 'legend'}, legend()),
      ),
      h(
        'div',
        {role: 'table', class: 'map', style: columns()},
        picture_head(true),
        shards.length
          ? windowed(
              'shards',
              shards,
              height,
              (shard, i) =>
                shard_row(shard, {
                  class: `${shard.id === rest ? 'chosen' : ''} ${i && shards[i - 1].keyspace !== shard.keyspace ? 'first' : ''}`,
                  'aria-selected': String(shard.id === rest),
                }),
              {role: 'rowgroup', onkeydown: move},
            )
          : empty(
              state.shards.size
                ? 'No shard matches'
                : lost_since('global')
                  ? 'Shards are unknown: the global ensemble is unavailable'
                  : 'No shards yet',
              state.shards.size
                ? 'The filter covers keyspaces, shards, tablets and hosts. All words must match.'
                : 'Shards appear here when Vitess creates them.',
            ),
      ),
    ),
    rest ? detail(rest) : null,
  );
}
