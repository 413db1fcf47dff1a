// The overview's list of recent changes. The history supplies the Vitess commands of the last hour,
// with their authors. Without access to it, the list shows the changes that topoctl has observed.
import {get} from './api.js';
import {h} from './dom.js';
import {clock, day_and_clock, linked} from './parts.js';
import {common_root, state} from './state.js';
import {changed} from './ui.js';
import {undo_button} from './undo.js';

const PERIOD_S = 3600;
const RELOAD_PAUSE_MS = 3000;
const ENTRIES_MAX = 40;

const recent = {groups: null, scope: null, cause: null, is_loading: false};

// Each observed write causes one more request, with a pause after it.
async function reload_if_changed() {
  const scope = {ensemble: 'global', path: common_root(), recursive: true};
  const cause = JSON.stringify([scope.path, state.events.find((one) => one.kind === 'write')]);
  if (recent.is_loading || cause === recent.cause || !state.findings || !state.cells.length) return;
  Object.assign(recent, {cause, is_loading: true, is_waiting: !recent.scope});
  const answer = await get('recent', {...scope, recursive: 1, since: PERIOD_S}).catch(() => ({}));
  Object.assign(recent, {scope, is_waiting: false, groups: answer.groups ? answer.groups.filter((group) => group.title) : null});
  changed();
  setTimeout(() => {
    recent.is_loading = false;
    changed();
  }, RELOAD_PAUSE_MS);
}

function entry(at, attributes, ...content) {
  const time = h('time', {title: `${day_and_clock(at)} UTC`}, clock(at));
  return {at, item: h('li', attributes, time, h('span', {}, content))};
}

const observed = ({at, kind, where, what}) =>
  entry(at, {class: kind, key: `${at} ${where} ${what}`}, h('b', {}, linked(where)), ' ', linked(what));

const command = (group) =>
  entry(
    group.at,
    {class: 'write', key: group.zxids},
    state.hello.write ? undo_button('Undo', recent.scope, group, () => Object.assign(recent, {cause: null})) : null,
    h('b', {}, linked(group.title)),
    h('span', {class: 'dim'}, ` by ${group.author || 'the server'}`),
  );

// An observed write is left out once the history has supplied a command of about the same time.
export function recent_changes() {
  reload_if_changed();
  const groups = recent.groups || [];
  const is_explained = (one) => one.kind === 'write' && groups.some((group) => Math.abs(group.at - one.at) < RELOAD_PAUSE_MS);
  const entries = [...groups.map(command), ...state.events.filter((one) => !is_explained(one)).map(observed)];
  return h(
    'section',
    {class: 'events'},
    h('h2', {class: 'heading'}, 'Recent changes', h('a', {class: 'goto', href: '#/history'}, 'Full history')),
    recent.is_waiting ? h('p', {class: 'dim', role: 'status', key: 'status'}, 'Loading the history…') : null,
    h('ol', {key: 'list'}, entries.sort((a, b) => b.at - a.at).slice(0, ENTRIES_MAX).map((one) => one.item)),
  );
}
