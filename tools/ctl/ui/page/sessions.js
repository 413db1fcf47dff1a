// The clients of an ensemble: the busiest ones with their subtrees, and all connected sessions.
import {h} from './dom.js';
import {ago, ensemble_choice, plural, span_of, to_node, whole} from './parts.js';
import {asked, client_table} from './past.js';
import {state} from './state.js';
import {changed, ui} from './ui.js';

const BUSIEST_MAX = 6;
const SESSIONS_MAX = 500;
const WITHHELD = 'The servers show this only to a client certificate, or to root on their machines.';

const path_link = (ensemble, path) => h('a', {class: 'goto', href: to_node(ensemble, path)}, path);

export function busiest(ensemble) {
  const {answer, why} = asked('top', {ensemble, at: 'now', sort: ui.sort}, true);
  const none = (text) => h('p', {class: 'dim none'}, why || (!answer ? 'Loading…' : answer.isWithheld ? WITHHELD : text));
  const subtree = ({path, percent}) =>
    h('tr', {key: path}, h('td', {class: 'who'}, path_link(ensemble, path)), h('td', {class: 'num'}, `${Math.round(percent)} %`));
  return h(
    'div',
    {class: 'busiest clients'},
    h(
      'section',
      {},
      h('h2', {class: 'heading'}, h('a', {href: `#/sessions/${ensemble}`}, 'Busiest clients')),
      answer?.clients.length ? client_table(answer.clients.slice(0, BUSIEST_MAX)) : none('No clients were recorded in the last minute.'),
    ),
    h(
      'section',
      {},
      h('h2', {class: 'heading'}, 'Busiest subtrees'),
      answer?.paths.length
        ? h('table', {class: 'plain'}, h('tbody', {}, answer.paths.slice(0, BUSIEST_MAX).map(subtree)))
        : none('Too few requests were made in the last minute.'),
    ),
  );
}

const COLUMNS = [
  ['Session', 'mono', (one) => (one.kind === 'lease' ? `lease ${one.session}` : one.session)],
  ['Client', 'mono', (one) => one.client],
  ['Login', 'who', (one) => one.login],
  ['Server', 'num wide', (one) => one.serverId ?? one.server],
  ['Connected', 'num middle', (one) => (one.established ? ago(one.established) : '')],
  ['Timeout', 'num wide', (one) => span_of(one.timeoutMs)],
  ['Requests', 'num middle', (one) => whole(one.received)],
  [
    'Ephemeral znodes',
    'who',
    (one, ensemble) => one.path && [path_link(ensemble, one.path), one.ephemerals > 1 && ` and ${whole(one.ephemerals - 1)} more`],
  ],
];

export function sessions_view(rest) {
  const ensemble = state.same_as.get(rest) || rest || 'global';
  const {answer, why} = asked('sessions', {ensemble}, true);
  const wanted = ui.session.trim().toLowerCase();
  const list = (answer?.list || []).filter((one) => `${one.session} ${one.client} ${one.login} ${one.path || ''}`.toLowerCase().includes(wanted));
  const oninput = (event) => {
    ui.session = event.target.value;
    changed();
  };
  const row = (one) => h('tr', {key: one.session}, COLUMNS.map(([, kind, cell]) => h('td', {class: kind}, cell(one, ensemble))));
  const listed = plural(list.length, 'session') + (answer?.skipped?.length ? ' on the servers that answered' : '');
  const count = listed + (list.length > SESSIONS_MAX ? `, the first ${SESSIONS_MAX} shown` : '');
  return h(
    'main',
    {class: 'page sessions', id: 'main'},
    busiest(ensemble),
    h(
      'div',
      {class: 'tools'},
      h('h2', {}, 'Sessions'),
      ensemble_choice('sessions', ensemble),
      h('input', {type: 'search', value: ui.session, 'aria-label': 'Filter the sessions', placeholder: 'Id, address, login or path', oninput}),
      h('span', {class: 'dim', role: 'status'}, why || (answer ? count : 'Loading…')),
    ),
    (answer?.skipped || []).map((text) => h('p', {class: 'lost'}, text)),
    h(
      'table',
      {class: 'plain clients', key: 'list'},
      h('thead', {}, h('tr', {}, COLUMNS.map(([title, kind]) => h('th', {class: kind.replace('mono', '')}, title)))),
      h('tbody', {}, list.slice(0, SESSIONS_MAX).map(row)),
    ),
  );
}
