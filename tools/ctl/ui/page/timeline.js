// The changes of one path, newest first, with their authors and diffs. The first request makes
// topoctl download and replay the history, so a timeline is loaded only when the user opens it.
import {get} from './api.js';
import {h} from './dom.js';
import {
  ago,
  copyable,
  day_and_clock,
  diff_view,
  icon,
  plural,
  sentence,
  to_history,
  whole,
  with_code,
} from './parts.js';
import {common_path, has_vitess, state} from './state.js';
import {changed, ui} from './ui.js';
import {undo_button} from './undo.js';

const PROGRESS_MS = 300;
// The title, and the age in seconds. 0 selects the whole history.
const WINDOWS = [
  ['1 hour', 3600],
  ['24 hours', 86400],
  ['All', 0],
];
// A group with more changes starts collapsed, and so do all but the newest groups.
const EXPANDED_CHANGES_MAX = 3;
const EXPANDED_GROUPS_MAX = 10;
const SOURCES = {
  zookeeper: 'ZooKeeper API',
  etcd: 'etcd API',
  'session-close': 'session closed',
  expiry: 'session expired',
  cleanup: 'container or TTL cleanup',
};

async function follow_progress(shown) {
  while (shown.is_loading && ui.timeline === shown) {
    await new Promise((resolve) => setTimeout(resolve, PROGRESS_MS));
    if (!shown.is_loading) return;
    const progress = await get('history-progress', {ensemble: shown.ensemble}).catch(() => ({}));
    Object.assign(shown, {progress: progress.text});
    changed();
  }
}

async function load({ensemble, path, recursive, since}) {
  const shown = {ensemble, path, recursive, since, is_loading: true, expanded: new Map()};
  ui.timeline = shown;
  changed();
  follow_progress(shown);
  try {
    shown.answer = await get('history', {ensemble, path, recursive: Number(recursive), since});
  } catch (error) {
    shown.why = error.message;
  }
  shown.is_loading = false;
  changed();
}

export const open_timeline = (ensemble, path, recursive) =>
  load({ensemble, path, recursive, since: WINDOWS[0][1]});

const reloader = (shown) => () => ui.timeline === shown && load(shown);

function change_item(shown, group, change) {
  // The deletes of a recursive delete make sense only together.
  const can_undo = state.hello.write && group.first !== group.last && group.operation === 'set' && !group.title;
  const alone = {zxids: `${change.zxid}@${change.ensemble}`};
  const ensemble = state.cells.includes(change.ensemble) ? change.ensemble : shown.ensemble;
  return h(
    'li',
    {},
    h(
      'p',
      {class: 'change'},
      h('span', {}, change.operation),
      h('a', {class: 'mono', href: to_history(ensemble, change.path)}, change.path),
      h('span', {class: 'dim mono', title: `${day_and_clock(change.at)} UTC`},
        change.ensemble === 'global' ? change.zxid : alone.zxids),
      can_undo ? undo_button('Undo this change', shown, alone, reloader(shown)) : null,
    ),
    diff_view(change.lines, change.linesLeftOut),
  );
}

function group_item(shown, group, index) {
  const key = group.zxids;
  const is_small = group.count <= EXPANDED_CHANGES_MAX && index < EXPANDED_GROUPS_MAX;
  const is_expanded = shown.expanded.has(key) ? shown.expanded.get(key) : is_small;
  const toggle = () => {
    shown.expanded.set(key, !is_expanded);
    changed();
  };
  // A transaction may mix operations.
  const operations = [...new Set(group.changes.map((change) => change.operation))];
  const unlisted = group.count - group.changes.length;
  const path = unlisted ? shown.path : common_path(group.changes.map((change) => change.path));
  return h(
    'li',
    {class: 'group', key},
    h(
      'div',
      {class: 'what'},
      h('b', {class: `operation ${group.operation}`}, group.title || operations.join(', ')),
      group.changes.some((change) => change.path === path) ? null : h('span', {class: 'dim'}, 'in'),
      h('span', {class: 'mono path'}, path),
      state.hello.write ? undo_button('Undo', shown, group, reloader(shown)) : null,
    ),
    h(
      'p',
      {class: 'dim'},
      `${day_and_clock(group.at)} UTC (`,
      ago(group.at),
      ' ago) by ',
      h('b', {class: 'author'}, group.author || 'the server'),
      SOURCES[group.via] ? ` (${SOURCES[group.via]})` : '',
      group.title || !has_vitess() ? '' : ` in ${group.changes[0].ensemble}`,
    ),
    h(
      'button',
      {type: 'button', class: 'plainly expand', 'aria-expanded': String(is_expanded), onclick: toggle},
      `${is_expanded ? 'Hide' : 'Show'} ${plural(group.count, 'change')}`,
    ),
    is_expanded ? h('ol', {}, group.changes.map((change) => change_item(shown, group, change))) : null,
    is_expanded && unlisted ? h('p', {class: 'dim'}, `The list omits ${plural(unlisted, 'more change')}.`) : null,
    state.hello.write ? null : copyable(group.command),
  );
}

const notice = (kind, text) => h('p', {class: 'note', role: 'alert'}, icon(kind), with_code(sentence(text)));

function results(shown) {
  if (shown.is_loading) {
    return h('p', {class: 'dim', role: 'status'}, 'Loading the history… ', shown.progress);
  }
  if (!shown.answer) return notice('problem', shown.why);
  const {groups, count, begins, gaps} = shown.answer;
  return [
    gaps.map((gap) => notice('warning', gap)),
    h('ol', {class: 'groups', key: 'groups'}, groups.map((group, i) => group_item(shown, group, i))),
    h(
      'p',
      {class: 'dim', role: 'status'},
      count ? '' : 'No changes were found in this period. ',
      count > groups.length ? `The list shows the newest ${groups.length} of ${whole(count)} entries. ` : '',
      begins ? `The history starts at ${day_and_clock(begins)} UTC.` : '',
    ),
  ];
}

function controls(shown) {
  const disabled = shown.is_loading;
  const window_button = ([title, since]) =>
    h(
      'button',
      {type: 'button', disabled, 'aria-pressed': String(since === shown.since), onclick: () => load({...shown, since})},
      title,
    );
  return h(
    'div',
    {class: 'tools'},
    h('div', {class: 'choice', role: 'group', 'aria-label': 'Period'}, WINDOWS.map(window_button)),
    h(
      'label',
      {},
      h('input', {
        type: 'checkbox',
        disabled,
        checked: shown.recursive,
        onchange: (event) => load({...shown, recursive: event.target.checked}),
      }),
      'Include descendants',
    ),
    h('button', {type: 'button', disabled, onclick: () => load(shown)}, 'Refresh'),
  );
}

// `recursive` is the initial choice, which the user can change.
export function timeline(ensemble, path, recursive) {
  const shown = ui.timeline;
  const is_open = shown && shown.ensemble === ensemble && shown.path === path;
  return h(
    'section',
    {class: 'timeline', key: 'timeline'},
    h('h3', {class: 'heading'}, 'History'),
    is_open
      ? [controls(shown), results(shown)]
      : h('button', {type: 'button', onclick: () => open_timeline(ensemble, path, recursive)}, 'Show the history'),
  );
}
