// The znodes of every ensemble, with decoded values; editing, if topoctl was started with --write.
import {change} from './api.js';
import {h} from './dom.js';
import {stale_class} from './overview.js';
import {
  ago,
  clock,
  copyable,
  diff_view,
  empty,
  icon,
  plural,
  show_chosen,
  to_node,
  to_shard,
  topoctl,
  whole,
  windowed,
  with_code,
} from './parts.js';
import {all_ensembles, ensemble_of, has_vitess, lost_since, state, title_of} from './state.js';
import {narrow} from './shards.js';
import {timeline} from './timeline.js';
import {ask, changed, close_dialog, say, ui} from './ui.js';
import {children_of, found_by, node_at} from './znodes.js';

// Unfolds what is above a znode that an address names.
export function reveal(ensemble, path) {
  for (let at = path; at; at = at.slice(0, at.lastIndexOf('/'))) {
    if (at !== path) ui.open.add(ensemble + at);
  }
  ui.open.add(`${ensemble}/`);
}

const below = (path, name) => (path === '/' ? `/${name}` : `${path}/${name}`);

function tree_rows() {
  const rows = [];
  const add = (ensemble, path, name, depth, node) => {
    const id = ensemble + path;
    const is_open = ui.open.has(id);
    rows.push({id, ensemble, path, name, depth, node, is_open});
    const inside = is_open && node.children ? children_of(ensemble, path) : null;
    if (!inside || !inside.list) return;
    for (const child of inside.list) add(ensemble, below(path, child.name), child.name, depth + 1, child);
    const left = inside.count - inside.list.length;
    if (left > 0) {
      const more = `${whole(left)} more (use the search)`;
      rows.push({id: `${id} more`, ensemble, path, name: more, depth: depth + 1, node: {children: 0}});
    }
  };
  for (const ensemble of all_ensembles()) add(ensemble, '/', title_of(ensemble), 0, {children: 1});
  return rows;
}

function found_rows(found) {
  return found.list.map((node) => ({
    id: node.ensemble + node.path,
    ensemble: node.ensemble,
    path: node.path,
    name: node.path,
    depth: 0,
    node,
    is_found: true,
  }));
}

function json_lines(value, indent = '') {
  const inner = `${indent}  `;
  if (Array.isArray(value)) {
    if (!value.length) return ['[]'];
    return [
      '[\n',
      value.map((one, i) => [inner, json_lines(one, inner), i < value.length - 1 ? ',\n' : '\n']),
      indent,
      ']',
    ];
  }
  if (value && typeof value === 'object') {
    const entries = Object.entries(value);
    if (!entries.length) return ['{}'];
    return [
      '{\n',
      entries.map(([key, one], i) => [
        inner,
        h('span', {class: 'key'}, JSON.stringify(key)),
        ': ',
        json_lines(one, inner),
        i < entries.length - 1 ? ',\n' : '\n',
      ]),
      indent,
      '}',
    ];
  }
  return [JSON.stringify(value)];
}

// As it is edited: records as JSON, the rest as it stands.
const text_of = (node) =>
  node.encoding === 'record' ? JSON.stringify(node.value, null, 2) : node.value || '';

// Lines that went and came, between what both have in common at the beginning and the end.
function line_changes(before, after) {
  const a = before.split('\n');
  const b = after.split('\n');
  let head = 0;
  while (head < a.length && head < b.length && a[head] === b[head]) ++head;
  let tail = 0;
  while (
    tail < a.length - head &&
    tail < b.length - head &&
    a[a.length - 1 - tail] === b[b.length - 1 - tail]
  )
    ++tail;
  return [
    ...a.slice(Math.max(0, head - 2), head).map((line) => ` ${line}`),
    ...a.slice(head, a.length - tail).map((line) => `-${line}`),
    ...b.slice(head, b.length - tail).map((line) => `+${line}`),
    ...a.slice(a.length - tail, a.length - tail + 2).map((line) => ` ${line}`),
  ];
}

async function write(ensemble, node, value) {
  const {path, czxid, version} = node;
  try {
    const done = await change('write', {ensemble, path, czxid, version, value});
    ui.draft = null;
    say(`Version ${done.version} of ${path} was written.`);
  } catch (error) {
    say(`The write failed: ${error.message}`);
  }
}

function editor(node, ensemble) {
  const draft = ui.draft;
  let wrong = '';
  let value = draft.text;
  if (node.encoding === 'record') {
    try {
      value = JSON.parse(draft.text);
    } catch (error) {
      wrong = error.message;
    }
  }
  const moved = node.version !== draft.version;
  const same = !wrong && draft.text === text_of(node);
  const stop = () => {
    ui.draft = null;
    changed();
  };
  if (!draft.review) {
    return h(
      'form',
      {
        class: 'editor',
        onsubmit: (event) => {
          event.preventDefault();
          draft.review = !wrong && !same;
          changed();
        },
      },
      h('textarea', {
        'aria-label': 'Value',
        spellcheck: 'false',
        value: draft.text,
        rows: Math.min(28, draft.text.split('\n').length + 2),
        oninput: (event) => {
          draft.text = event.target.value;
          changed();
        },
      }),
      wrong ? h('p', {class: 'lost', role: 'alert'}, wrong) : null,
      h(
        'p',
        {class: 'buttons'},
        h('button', {class: 'main', disabled: Boolean(wrong) || same}, 'Review the change'),
        h('button', {type: 'button', onclick: stop}, 'Cancel'),
      ),
    );
  }
  return h(
    'div',
    {class: 'editor'},
    moved
      ? h(
          'p',
          {class: 'lost', role: 'alert'},
          `Another client wrote version ${node.version} in the meantime. Your change is not saved yet, and is compared with that version below.`,
        )
      : null,
    diff_view(line_changes(text_of(node), draft.text)),
    h(
      'p',
      {class: 'buttons'},
      h(
        'button',
        {
          type: 'button',
          class: 'main',
          onclick: () => write(ensemble, node, value),
        },
        `Write version ${node.version + 1}`,
      ),
      h(
        'button',
        {
          type: 'button',
          onclick: () => {
            draft.review = false;
            changed();
          },
        },
        'Continue editing',
      ),
    ),
  );
}

function creation_form(draft) {
  const field = (name) => ({
    value: draft[name],
    spellcheck: 'false',
    oninput: (event) => {
      draft[name] = event.target.value;
      changed();
    },
  });
  const onsubmit = async (event) => {
    event.preventDefault();
    try {
      const {created} = await change('create', {ensemble: draft.ensemble, path: below(draft.parent, draft.name), value: draft.value});
      close_dialog();
      location.hash = to_node(draft.ensemble, created);
      say(`${created} was created.`);
    } catch (error) {
      draft.error = error.message;
      changed();
    }
  };
  return h(
    'form',
    {class: 'editor', onsubmit},
    h('h2', {}, draft.title),
    h('label', {}, 'Name', h('input', {...field('name'), autocomplete: 'off'})),
    h('textarea', {...field('value'), 'aria-label': 'Value', placeholder: 'Value', rows: 8}),
    h('p', {class: draft.error ? 'lost' : 'dim', role: 'status'}, draft.error || 'The znode is persistent, and inherits the ACL of its parent.'),
    h(
      'p',
      {class: 'buttons'},
      h('button', {class: 'main', disabled: !draft.name}, 'Create the znode'),
      h('button', {type: 'button', onclick: close_dialog}, 'Cancel'),
    ),
  );
}

function create_button(ensemble, parent, label = 'Create a child') {
  const draft = {title: `Create a znode in ${parent}`, content: creation_form, ensemble, parent, name: '', value: ''};
  return h('button', {type: 'button', onclick: () => ask(draft)}, label);
}

// The shard that a record is about.
function related(node) {
  if (node.kind === 'Tablet') return `${node.value.keyspace}/${node.value.shard}`;
  const shard = node.path.match(/\/keyspaces\/([^/]+)\/shards\/([^/]+)\/Shard$/);
  return shard ? `${shard[1]}/${shard[2]}` : '';
}

// The fields have the names that ZooKeeper and `topoctl stat` use.
const field_list = (fields) =>
  h('dl', {class: 'fields mono'}, fields.map(([name, value]) => h('div', {}, h('dt', {}, name), h('dd', {}, value))));

const PERMISSIONS = {c: 'create', d: 'delete', r: 'read', w: 'write', a: 'admin'};

// `entry` is "scheme:id:permissions", and the id may contain colons.
function acl_row(entry) {
  const [, scheme, id, letters] = entry.match(/^([^:]*):(.*):(\w*)$/s);
  const permissions = [...letters].map((letter) => PERMISSIONS[letter]).join(', ') || 'none';
  return h('tr', {}, h('td', {}, scheme), h('td', {class: 'host'}, id), h('td', {}, permissions));
}

const metadata = (node) => [
  h(
    'section',
    {class: 'acl', key: 'acl'},
    h('h3', {class: 'heading'}, 'ACL'),
    node.acl
      ? h(
          'table',
          {class: 'plain'},
          h('thead', {}, h('tr', {}, ['Scheme', 'Id', 'Permissions'].map((title) => h('th', {}, title)))),
          h('tbody', {}, node.acl.map(acl_row)),
        )
      : h('p', {class: 'dim'}, 'The ACL cannot be read.'),
  ),
  node.stat ? h('section', {key: 'stat'}, h('h3', {class: 'heading'}, 'Stat'), field_list(Object.entries(node.stat))) : null,
];

function node_detail(ensemble, path) {
  const node = node_at(ensemble, path);
  if (!node) return h('aside', {class: 'detail'}, empty('Loading…', h('code', {}, path)));
  if (node.why) {
    const problem = empty('The znode cannot be shown', with_code(node.why));
    return h('aside', {class: 'detail'}, problem, timeline(ensemble, path, true));
  }
  const lost = lost_since(ensemble);
  const parts = path.split('/').slice(1).filter(Boolean);
  const is_editable = ['record', 'text'].includes(node.encoding);
  return h(
    'aside',
    {class: 'detail', 'aria-label': path},
    h(
      'header',
      {},
      h(
        'h2',
        {class: 'crumbs'},
        h('a', {href: to_node(ensemble, '/')}, title_of(ensemble)),
        parts.map((part, i) => [
          '/',
          h('a', {key: i, href: to_node(ensemble, `/${parts.slice(0, i + 1).join('/')}`)}, part),
        ]),
      ),
      h('a', {class: 'close', href: '#/tree', 'aria-label': 'Close'}, '×'),
    ),
    lost
      ? h(
          'p',
          {class: 'stale note'},
          icon('problem', 'unavailable'),
          ensemble_of(ensemble).heard === null
            ? `The ensemble ${ensemble} has not responded yet.`
            : `The ensemble ${ensemble} is unavailable. The znode is shown as of ${clock(lost)}.`,
        )
      : null,
    path === '/'
      ? null
      : h(
          'p',
          {class: 'dim stat'},
          [
            node.denied ? 'not readable' : node.encoding === 'null' || !node.kind ? 'no data' : node.kind,
            `version ${node.version}`,
            ['modified ', ago(node.written), ' ago'],
            node.bytes ? plural(node.bytes, 'byte') : null,
            node.children ? plural(node.children, 'child', 'children') : null,
            node.owner ? `ephemeral, owned by session ${node.owner}` : null,
          ]
            .filter(Boolean)
            .map((one, i) => [i ? ' · ' : '', one]),
        ),
    ui.draft && ui.draft.id === ensemble + path
      ? editor(node, ensemble)
      : [
          node.denied
            ? empty(
                'Permission denied',
                `The ACL requires ${node.denied}. Pass those credentials to topoctl with `,
                h('code', {}, '--auth-file'),
                ' or ',
                h('code', {}, '--tls-cert'),
                '.',
              )
            : null,
          node.value === null || node.value === undefined || node.value === ''
            ? null
            : h(
                'pre',
                {class: 'value', tabindex: 0},
                typeof node.value === 'string' ? node.value : json_lines(node.value),
              ),
          state.hello.write && !node.denied && !lost
            ? h(
                'p',
                {class: 'buttons'},
                is_editable && h(
                  'button',
                  {
                    type: 'button',
                    onclick: () => {
                      ui.draft = {id: ensemble + path, text: text_of(node), version: node.version, review: false};
                      changed();
                    },
                  },
                  'Edit',
                ),
                !node.owner && create_button(ensemble, path),
                is_editable && path !== '/' && h(
                  'button',
                  {
                    type: 'button',
                    class: 'danger',
                    onclick: () =>
                      ask({
                        title: `Delete ${parts[parts.length - 1]}?`,
                        text: `This deletes version ${node.version} of ${path}. The history or a backup can restore the znode, but its version then restarts at 0.`,
                        word: parts[parts.length - 1],
                        button: 'Delete the znode',
                        act: async () => {
                          const {czxid, version} = node;
                          await change('delete', {ensemble, path, czxid, version});
                          say(`${path} was deleted.`);
                        },
                      }),
                  },
                  'Delete',
                ),
              )
            : null,
        ],
    node.value && related(node)
      ? h(
          'p',
          {},
          h('a', {class: 'goto', href: to_shard(related(node))}, `Show the shard ${related(node)}`),
        )
      : null,
    ui.draft ? null : copyable(topoctl(...(ensemble === 'global' ? [] : ['--cell', ensemble]), 'get', path)),
    ui.draft ? null : [timeline(ensemble, path, false), metadata(node)],
  );
}

export function tree_view(rest) {
  const slash = rest.indexOf('/');
  const ensemble = slash < 0 ? rest : rest.slice(0, slash);
  const path = slash < 0 ? '/' : rest.slice(slash) || '/';
  const is_search = ui.looking.trim() !== '';
  const result = is_search ? found_by(ui.looking) : null;
  const rows = !is_search ? tree_rows() : result && result.list ? found_rows(result) : [];
  const total = [...state.trees.values()].reduce((sum, tree) => sum + tree.znodes, 0);
  const height = narrow() ? 32 : 25;
  if (rest)
    show_chosen(
      'tree',
      rows.findIndex((row) => row.id === ensemble + path),
      height,
    );
  const to = (row) => to_node(row.ensemble, row.path);
  const toggle = (row) => {
    if (row.is_open) ui.open.delete(row.id);
    else ui.open.add(row.id);
    changed();
  };
  const move = (event) => {
    const at = rows.findIndex((row) => row.id === ensemble + path);
    const step = {ArrowDown: 1, j: 1, ArrowUp: -1, k: -1}[event.key];
    if (step) {
      const next = Math.min(rows.length - 1, Math.max(0, at + step));
      location.hash = to(rows[next]);
    } else if (
      at >= 0 &&
      ((event.key === 'ArrowRight' && !rows[at].is_open) || (event.key === 'ArrowLeft' && rows[at].is_open))
    ) {
      toggle(rows[at]);
    } else if (event.key === 'ArrowLeft' && path !== '/') {
      location.hash = to_node(ensemble, path.slice(0, path.lastIndexOf('/')) || '/');
    } else {
      return;
    }
    event.preventDefault();
  };
  return h(
    'main',
    {class: `split tree ${rest ? 'chosen' : ''}`, id: 'main'},
    h(
      'section',
      {class: 'list'},
      h(
        'div',
        {class: 'tools'},
        h('input', {
          type: 'search',
          value: ui.looking,
          'aria-label': 'Search names and values',
          placeholder: 'Search names and values',
          oninput: (event) => {
            ui.looking = event.target.value;
            ui.scrolled.tree = 0;
            changed();
          },
        }),
        h(
          'span',
          {class: 'dim', role: 'status'},
          is_search && result && result.list
            ? `${whole(result.count)} of ${plural(total, 'znode')}${result.count > rows.length ? `, the first ${rows.length} shown` : ''}`
            : plural(total, 'znode'),
        ),
      ),
      rows.length
        ? windowed(
            'tree',
            rows,
            height,
            (row) =>
              h(
                'div',
                {
                  role: 'treeitem',
                  key: row.id,
                  'aria-level': row.depth + 1,
                  class: `znode ${row.id === ensemble + path && rest ? 'chosen' : ''} ${row.depth || row.is_found ? '' : 'root'} ${stale_class(row.ensemble)}`,
                  'aria-expanded':
                    row.node.children && !row.is_found ? String(row.is_open) : undefined,
                  style: {'padding-left': `${8 + row.depth * 15}px`},
                },
                row.is_found
                  ? h('span', {class: 'from dim'}, has_vitess() && row.ensemble)
                  : h('button', {
                      type: 'button',
                      tabindex: -1,
                      class: `twist ${row.is_open ? 'open' : ''}`,
                      'aria-hidden': 'true',
                      disabled: !row.node.children,
                      onclick: () => toggle(row),
                    }),
                h(
                  'a',
                  {
                    tabindex: -1,
                    href: to(row),
                    onclick: () => {
                      if (row.node.children && !row.is_open && !row.is_found) toggle(row);
                    },
                  },
                  row.name,
                ),
                h(
                  'span',
                  {class: 'dim kind'},
                  row.node.denied
                    ? 'not readable'
                    : row.node.owner
                    ? 'ephemeral'
                    : row.node.kind && row.node.kind !== row.name
                      ? row.node.kind
                      : row.node.children > 1
                        ? whole(row.node.children)
                        : '',
                ),
              ),
            {role: 'tree', 'aria-label': 'Znodes', onkeydown: move},
          )
        : empty('No znode matches', 'The search covers names and decoded values. All words must match.'),
    ),
    rest
      ? node_detail(ensemble, path)
      : h(
          'aside',
          {class: 'detail none'},
          empty(
            'Select a znode',
            has_vitess()
              ? 'Each ensemble has its own tree. Vitess stores cells, keyspaces and shards in the global tree, and tablets in the tree of their cell.'
              : 'Its value, history, ACL and Stat appear here.',
          ),
          state.hello.write && h('p', {class: 'buttons'}, create_button('global', '/', 'Create a znode')),
        ),
  );
}
