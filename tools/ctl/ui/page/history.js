// The History view: the timeline of any path, including one that no longer exists.
import {get} from './api.js';
import {h} from './dom.js';
import {to_history} from './parts.js';
import {all_ensembles, common_root, ensemble_of, has_vitess, state} from './state.js';
import {open_timeline, timeline} from './timeline.js';
import {ui} from './ui.js';

const root_of = (ensemble) => (ensemble === 'global' ? state.hello.root : ensemble_of(ensemble).root) || '/';

// `rest` is an ensemble and a path. By default, the view shows the topology in all ensembles.
export function history_view(rest) {
  const slash = rest.indexOf('/');
  const ensemble = (slash < 0 ? rest : rest.slice(0, slash)) || 'global';
  const path = slash >= 0 ? rest.slice(slash) : rest ? root_of(ensemble) : common_root();
  const can_merge = state.cells.length > 0 && ensemble_of('global').deployment;
  const is_all = can_merge && ensemble === 'global' && path === common_root();
  // Just after its start, topoctl has neither a session nor the root of a cell.
  const is_ready = state.findings || (state.trees.has(ensemble) && state.ensembles.has(ensemble));
  if ((!ui.timeline || ui.timeline.path !== path) && is_ready) open_timeline(ensemble, path, true);
  const onsubmit = async (event) => {
    event.preventDefault();
    const name = event.target.elements.path.value;
    // If topoctl does not respond, the path stays as it is, and the page shows that it is disconnected.
    const answer = await get('history-path', {name}).catch(() => ({path}));
    location.hash = to_history(ensemble, answer.path);
  };
  const ensemble_link = (name) =>
    h('a', {key: name, href: to_history(name, root_of(name)), 'aria-current': name === ensemble && !is_all ? 'true' : undefined}, name);
  const all_link = h('a', {key: '/', href: '#/history', 'aria-current': is_all ? 'true' : undefined}, 'All ensembles');
  return h(
    'main',
    {class: 'page history', id: 'main'},
    h(
      'form',
      {class: 'tools', onsubmit},
      has_vitess() && h('div', {class: 'choice', role: 'group', 'aria-label': 'Ensemble'}, can_merge ? all_link : null, all_ensembles().map(ensemble_link)),
      h('input', {name: 'path', key: ensemble + path, class: 'mono', 'aria-label': 'Path or etcd key', value: path, spellcheck: 'false'}),
      h('button', {key: 'show'}, 'Show'),
      h('span', {class: 'dim', key: 'hint'}, 'Enter a path or an etcd key, which may have been deleted.'),
    ),
    timeline(ensemble, path, true),
  );
}
