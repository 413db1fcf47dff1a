// The frame: address, keys, search, theme; and one drawing per frame of the screen at most.
import {h, render} from './dom.js';
import {history_view} from './history.js';
import {follow_if_seen, look} from './live.js';
import {locks_view} from './locks.js';
import {legend, overview} from './overview.js';
import {
  clock,
  day_and_clock,
  host_of,
  icon,
  plural,
  short_alias,
  tablet_text,
  to_node,
  to_shard,
} from './parts.js';
import {servers_view} from './servers.js';
import {sessions_view} from './sessions.js';
import {shards_view} from './shards.js';
import {deployment_name, distinct_ensembles, ensemble_of, has_vitess, now, state, title_of} from './state.js';
import {reveal, tree_view} from './tree.js';
import {ask, changed, close_dialog, draw_with, say, ui} from './ui.js';
import {found_by} from './znodes.js';

const VIEWS = [
  ['overview', 'Overview', () => overview()],
  ['shards', 'Shards', shards_view],
  ['locks', 'Locks', locks_view],
  ['servers', 'Servers', servers_view],
  ['tree', 'Tree', tree_view],
  ['history', 'History', history_view],
  ['sessions', 'Sessions', sessions_view],
];
const shown_views = () => VIEWS.filter(([id]) => id !== 'shards' || has_vitess());

// ---- search over everything ----------------------------------------------------------------------

function hits() {
  const text = ui.search.trim().toLowerCase();
  if (!text) return [];
  const found = [];
  const add = (kind, name, more, href) => found.push({kind, name, more, href});
  const some = (list, most) => list.slice(0, most);
  some(
    state.keyspaces.filter((one) => one.name.includes(text)),
    3,
  ).forEach((one) => add('keyspace', one.name, plural(one.shards.length, 'shard'), to_shard(one.name)));
  some(
    [...state.shards.values()].filter((one) => one.id.includes(text)),
    4,
  ).forEach((one) => add('shard', one.id, one.primary ? `primary ${short_alias(one.primary)}` : 'no primary', to_shard(one.id)));
  some(
    [...state.tablets.values()].flat().filter((one) => tablet_text(one).includes(text)),
    4,
  ).forEach((one) =>
    add(
      'tablet',
      one.alias,
      `${one.type.toLowerCase()} of ${one.keyspace}/${one.shard}`,
      to_shard(`${one.keyspace}/${one.shard}`),
    ),
  );
  for (const ensemble of distinct_ensembles().map(ensemble_of)) {
    some(
      ensemble.members.filter((one) => `${host_of(one)} ${one.address}`.toLowerCase().includes(text)),
      2,
    ).forEach((one) =>
      add(
        'server',
        host_of(one),
        `${one.address}, ${title_of(ensemble.name)}, ${one.state === 'serves' ? one.role : 'unavailable'}`,
        `#/servers/${ensemble.name}`,
      ),
    );
  }
  state.queues
    .filter((one) => JSON.stringify(one).toLowerCase().includes(text))
    .forEach((one) => add('lock', one.name, one.holders[0].who, '#/locks'));
  const {list: nodes, count} = found_by(text) || {};
  some(nodes || [], 4).forEach((one) =>
    add('znode', one.path, has_vitess() ? one.ensemble : '', to_node(one.ensemble, one.path)),
  );
  if (count > 4) add('znode', `All ${plural(count, 'znode')}`, '', `#/tree?${encodeURIComponent(text)}`);
  return found;
}

function search_box() {
  const found = hits();
  const leave = () => {
    ui.search = '';
    document.getElementById('search').blur();
    changed();
  };
  return h(
    'div',
    {class: 'search'},
    h('input', {
      id: 'search',
      type: 'search',
      value: ui.search,
      placeholder: 'Search everything',
      'aria-label': 'Search everything',
      autocomplete: 'off',
      role: 'combobox',
      'aria-expanded': String(found.length > 0),
      'aria-controls': 'hits',
      oninput: (event) => {
        ui.search = event.target.value;
        ui.hit = 0;
        changed();
      },
      onkeydown: (event) => {
        const step = {ArrowDown: 1, ArrowUp: -1}[event.key];
        if (step && found.length) {
          ui.hit = (ui.hit + step + found.length) % found.length;
          event.preventDefault();
          changed();
        } else if (event.key === 'Enter' && found[ui.hit]) {
          location.hash = found[ui.hit].href;
          leave();
        } else if (event.key === 'Escape') {
          leave();
        }
      },
    }),
    ui.search ? null : h('kbd', {}, '/'),
    ui.search
      ? h(
          'ul',
          {class: 'hits', id: 'hits', role: 'listbox'},
          found.length
            ? found.map((one, i) =>
                h(
                  'li',
                  {role: 'option', key: one.kind + one.name + i, 'aria-selected': String(i === ui.hit)},
                  h(
                    'a',
                    {href: one.href, onclick: leave},
                    h('span', {class: 'dim'}, one.kind),
                    h('b', {}, one.name),
                    h('span', {class: 'dim'}, one.more),
                  ),
                ),
              )
            : h('li', {class: 'nothing'}, 'No name or value matches. The History view lists deleted znodes.'),
        )
      : null,
  );
}

// ---- dialogs -------------------------------------------------------------------------------------

const WORDS_OF_KEYS = [
  ['1, 2, …', 'Switch the view'],
  ['/', 'Search everything'],
  ['↑ ↓ j k', 'Move through a list'],
  ['← →', 'Collapse or expand a znode'],
  ['t', 'Switch between the light and dark themes'],
  ['Esc', 'Close a dialog or the search'],
];

const vitess_terms = () => [
  h(
    'p',
    {},
    'Vitess stores its topology on these servers. Tables belong to ',
    h('b', {}, 'keyspaces'),
    ', which are divided into ',
    h('b', {}, 'shards'),
    '. Each shard is served by ',
    h('b', {}, 'tablets'),
    ', each with its own MySQL instance. One tablet is the primary and accepts the writes.',
  ),
  h(
    'p',
    {},
    'A ',
    h('b', {}, 'cell'),
    ' is a site or an availability zone that fails as a unit. Its own ensemble stores the records of its tablets. The ',
    h('b', {}, 'global'),
    ' ensemble stores cells, keyspaces and shards, and its members are spread over the cells.',
  ),
  h('p', {class: 'legend'}, legend(), h('span', {}, h('i', {class: 'swatch stale'}), 'stale data')),
];

const help = () => [
  h('h2', {}, has_vitess() ? 'Terms and keyboard shortcuts' : 'Keyboard shortcuts'),
  has_vitess() ? vitess_terms() : null,
  h(
    'dl',
    {class: 'keys'},
    WORDS_OF_KEYS.map(([key, what]) => [h('dt', {}, h('kbd', {}, key)), h('dd', {}, what)]),
  ),
  h('p', {class: 'buttons'}, h('button', {type: 'button', class: 'main', onclick: close_dialog}, 'Close')),
];

const question = (one) =>
  h(
    'form',
    {
      onsubmit: (event) => {
        event.preventDefault();
        close_dialog();
        one.act().catch((error) => say(`The request failed: ${error.message}`));
      },
    },
    h('h2', {}, one.title),
    h('p', {}, one.text),
    h(
      'label',
      {},
      'Type ',
      h('b', {}, one.word),
      ' to confirm',
      h('input', {
        value: one.typed,
        autocomplete: 'off',
        oninput: (event) => {
          one.typed = event.target.value;
          changed();
        },
      }),
    ),
    h(
      'p',
      {class: 'buttons'},
      h('button', {class: 'danger main', disabled: one.typed !== one.word}, one.button),
      h('button', {type: 'button', onclick: close_dialog}, 'Cancel'),
    ),
  );

// The element itself keeps the focus inside and gives it back.
const dialog = () =>
  ui.dialog
    ? h(
        'dialog',
        {
          key: 'dialog',
          class: ui.dialog.content ? 'large' : undefined,
          'aria-label': ui.dialog.title || 'Help',
          onclose: () => {
            ui.dialog = null;
            changed();
          },
          onclick: (event) => {
            if (event.target.tagName === 'DIALOG') close_dialog();
          },
        },
        h('div', {}, ui.dialog.help ? help() : (ui.dialog.content || question)(ui.dialog)),
      )
    : null;

// ---- the frame -----------------------------------------------------------------------------------

function top_bar(view) {
  const incidents = state.findings ? state.findings.incidents : [];
  const problems = incidents.filter((one) => one.severity === 'problem').length;
  const waiting = state.queues
    .filter((one) => one.kind === 'lock')
    .reduce((sum, one) => sum + one.waiters.length, 0);
  const badge = {
    overview: incidents.length
      ? h(
          'span',
          {class: `badge ${problems ? 'problem' : 'warning'}`, title: plural(incidents.length, 'finding')},
          incidents.length,
        )
      : null,
    locks: waiting ? h('span', {class: 'badge warning', title: plural(waiting, 'waiter')}, waiting) : null,
  };
  return h(
    'header',
    {class: 'top'},
    h(
      'a',
      {
        class: 'skip',
        href: '#main',
        onclick: (event) => {
          event.preventDefault();
          document.getElementById('main').querySelector('a, input, button').focus();
        },
      },
      'Skip to content',
    ),
    h('strong', {class: 'name'}, deployment_name()),
    h(
      'nav',
      {'aria-label': 'Views'},
      shown_views().map(([id, title]) =>
        h(
          'a',
          {key: id, href: `#/${id}`, 'aria-current': id === view ? 'page' : undefined},
          title,
          badge[id],
        ),
      ),
    ),
    search_box(),
    h(
      'div',
      {class: 'live', role: 'status'},
      ui.cut ? h('span', {class: 'lost'}, 'disconnected') : h('span', {class: 'on'}, 'live'),
      h(
        'time',
        {},
        h('span', {class: 'day'}, `${day_and_clock(now()).slice(0, 10)} `),
        `${clock(now())} UTC`,
      ),
    ),
    h(
      'span',
      {class: `mode ${state.hello.write ? 'write' : ''}`, title: 'topoctl ui --write allows changes'},
      state.hello.write ? 'read-write' : 'read-only',
    ),
    h(
      'button',
      {
        type: 'button',
        class: 'plainly',
        title: 'Switch the theme (t)',
        'aria-label': 'Switch the theme',
        onclick: change_theme,
      },
      '◐',
    ),
    h(
      'button',
      {
        type: 'button',
        class: 'plainly',
        title: 'Help (?)',
        'aria-label': 'Help',
        onclick: () => ask({help: true}),
      },
      '?',
    ),
  );
}

function read_address() {
  const parts = location.hash.slice(2).split('?');
  try {
    return parts.map(decodeURIComponent);
  } catch {
    return [''];
  }
}

let drawn_address = null;

function draw() {
  if (!state.hello) return;
  const [address, asked] = read_address();
  if (asked !== undefined) {
    if (address.startsWith('shards')) ui.filter = asked;
    if (address === 'tree') ui.looking = asked;
    history.replaceState(null, '', location.hash.split('?')[0]);
  }
  if (address !== drawn_address && ui.timeline) Object.assign(ui, {timeline: null, said: ''});
  drawn_address = address;
  const slash = address.indexOf('/');
  const name = slash < 0 ? address : address.slice(0, slash);
  const view = VIEWS.find(([id]) => id === name) || VIEWS[0];
  const wrong = state.findings ? state.findings.incidents.length : 0;
  document.title = `${wrong ? `(${wrong}) ` : ''}${deployment_name()}: ${view[1]}`;
  document.documentElement.dataset.theme = ui.theme;
  render(document.body, [
    // A dialog that is moved among its siblings stops being modal, so it has a place of its own.
    h('div', {key: 'dialog'}, dialog()),
    top_bar(view[0]),
    ui.cut
      ? h(
          'p',
          {class: 'cut', role: 'alert', key: 'cut'},
          icon('problem'),
          h(
            'span',
            {},
            h('b', {}, `topoctl has not responded since ${clock(ui.cut)}.`),
            ' The page shows the state at that time. If topoctl was stopped, run ',
            h('code', {}, 'topoctl ui'),
            ' again and open the URL that it prints.',
          ),
        )
      : null,
    h(
      'div',
      {class: `view ${ui.cut ? 'frozen' : ''}`, key: view[0]},
      view[2](slash < 0 ? '' : address.slice(slash + 1)),
    ),
    ui.said
      ? h(
          'p',
          {
            class: 'said',
            role: 'status',
            key: 'said',
            onclick: () => {
              ui.said = '';
              changed();
            },
          },
          ui.said,
        )
      : null,
  ]);
  const asked_now = document.querySelector('dialog');
  if (asked_now && !asked_now.open) asked_now.showModal();
}

function change_theme() {
  const dark = ui.theme ? ui.theme === 'dark' : matchMedia('(prefers-color-scheme: dark)').matches;
  ui.theme = dark ? 'light' : 'dark';
  localStorage.setItem('theme', ui.theme);
  changed();
}

document.addEventListener('keydown', (event) => {
  if (event.ctrlKey || event.metaKey || event.altKey) return;
  if (ui.dialog || /^(INPUT|TEXTAREA|SELECT)$/.test(event.target.tagName)) return;
  const view = shown_views()[event.key - 1];
  if (view) location.hash = `#/${view[0]}`;
  else if (event.key === '?') ask({help: true});
  else if (event.key === 't') change_theme();
  else if (event.key === '/') {
    event.preventDefault();
    document.getElementById('search').focus();
  }
});
function go() {
  const [address] = read_address();
  const found = address.match(/^tree\/([^/]+)(\/.*)$/);
  if (found) reveal(found[1], found[2]);
  ui.show = true;
  changed();
}
window.addEventListener('hashchange', () => {
  ui.draft = null;
  go();
});
window.addEventListener('resize', changed);
for (const [name, to] of [
  ['beforeprint', true],
  ['afterprint', false],
]) {
  window.addEventListener(name, () => {
    ui.printing = to;
    draw();
  });
}

draw_with(draw);
document.addEventListener('visibilitychange', follow_if_seen);
follow_if_seen();
go();
setInterval(look, 1000);
