// The History view: the timeline of any path, including one that no longer exists.
import {get} from './api.js';
import {h} from './dom.js';
import {to_history} from './parts.js';
import {all_ensembles, ensemble_of, state} from './state.js';
import {open_timeline, timeline} from './timeline.js';
import {ui} from './ui.js';

const root_of = (ensemble) => (ensemble === 'global' ? state.hello.root : ensemble_of(ensemble).root) || '/';

// `rest` is an ensemble and a path. The defaults are the global ensemble and its topology's root.
export function history_view(rest) {
  const slash = rest.indexOf('/');
  const ensemble = (slash < 0 ? rest : rest.slice(0, slash)) || 'global';
  const path = slash < 0 ? root_of(ensemble) : rest.slice(slash);
  // Just after its start, topoctl has neither a session nor the root of a cell.
  const is_ready = state.findings || (state.trees.has(ensemble) && state.ensembles.has(ensemble));
  if (!ui.timeline && is_ready) open_timeline(ensemble, path, true);
  const onsubmit = async (event) => {
    event.preventDefault();
    const name = event.target.elements.path.value;
    // If topoctl does not respond, the path stays as it is, and the page shows that it is disconnected.
    const answer = await get('history-path', {name}).catch(() => ({path}));
    location.hash = to_history(ensemble, answer.path);
  };
  const ensemble_link = (name) =>
    h('a', {key: name, href: to_history(name, root_of(name)), 'aria-current': name === ensemble ? 'true' : undefined}, name);
  return h(
    'main',
    {class: 'page history', id: 'main'},
    h(
      'form',
      {class: 'tools', onsubmit},
      h('div', {class: 'choice', role: 'group', 'aria-label': 'Ensemble'}, all_ensembles().map(ensemble_link)),
      h('input', {name: 'path', key: ensemble + path, class: 'mono', 'aria-label': 'Path or etcd key', value: path, spellcheck: 'false'}),
      h('button', {key: 'show'}, 'Show'),
      h('span', {class: 'dim', key: 'hint'}, 'Enter a path or an etcd key, which may have been deleted.'),
    ),
    timeline(ensemble, path, true),
  );
}
