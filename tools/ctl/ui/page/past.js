// What the servers of an ensemble have recorded: causes on a line of time, and the clients of a minute.
import {get} from './api.js';
import {h} from './dom.js';
import {bytes, clock, copyable, icon, sentence, short_number, topoctl, with_code} from './parts.js';
import {now} from './state.js';
import {changed, ui} from './ui.js';

const DAY_MS = 86400000;
const AGAIN_MS = 10000;
const rate = (value) => (value > 0 && value < 1 ? value.toFixed(1) : short_number(value));
const COLUMNS = [
  ['requests', 'Requests/s', 'requestsPerSecond', rate, ''],
  ['bytes', 'Bytes/s', 'bytesPerSecond', (value) => bytes(Math.round(value)), 'wide'],
  ['sessions', 'Sessions', 'sessions', short_number, ''],
  ['new', 'New/s', 'newPerSecond', rate, 'middle'],
  ['left', 'Abandoned/s', 'leftPerSecond', rate, 'wide'],
  ['refused', 'Refused', 'refused', short_number, 'wide'],
  ['watches', 'Watches', 'watches', short_number, 'middle'],
  ['znodes', 'Znodes added', 'znodes', short_number, 'wide'],
  ['locks', 'Locks', 'locks', short_number, 'wide'],
];

// The last answer to each kind of question: {answer} or {why}, neither while it is asked.
const known = new Map();

export function asked(question, values, may_change) {
  const key = JSON.stringify(values);
  let last = known.get(question);
  if (!last || last.key !== key) known.set(question, (last = {key, due: 0}));
  if (Date.now() >= last.due) {
    last.due = Infinity;
    get(question, values)
      .then(
        (answer) => Object.assign(last, {answer, why: ''}),
        (error) => Object.assign(last, {why: error.message}),
      )
      .then(() => {
        if (may_change || last.why) last.due = Date.now() + AGAIN_MS;
        changed();
      });
  }
  return last;
}

// Of the chosen day, with its figures; or of the last hour.
export function past_of(ensemble) {
  const day = ui.day ? Date.parse(ui.day) : '';
  return asked('past', {ensemble, day}, !ui.day || day + DAY_MS > now());
}

export function choose_minute(at) {
  ui.minute = Math.round(at);
  // The clients appear below these controls, and the click may have been far below.
  document.querySelector('.figures .tools')?.scrollIntoView({block: 'nearest'});
  changed();
}

function cause_row(cause, from, until) {
  const place = (at) => Math.min(100, Math.max(0, (100 * (at - from)) / (until - from)));
  const when = clock(cause.from) + (cause.to - cause.from >= 1000 ? ` to ${clock(cause.to)}` : '');
  return h(
    'li',
    {key: `${cause.id} ${cause.where} ${cause.from}`, class: cause.severity},
    h(
      'button',
      {type: 'button', class: 'line', 'aria-label': `Clients at ${when}`, onclick: () => choose_minute(cause.from)},
      h('i', {style: {left: `${place(cause.from)}%`, width: `${place(cause.to) - place(cause.from)}%`}}),
    ),
    h(
      'p',
      {},
      cause.severity === 'note' ? null : icon(cause.severity),
      h('span', {class: 'dim'}, `${when} `),
      h('b', {}, cause.where),
      with_code(`: ${cause.what}.`),
      cause.advice
        ? h('span', {class: 'dim', style: {'white-space': 'pre-wrap'}}, with_code(` ${sentence(cause.advice)}`))
        : null,
    ),
    cause.with.length
      ? h('p', {class: 'dim'}, with_code(`Related: ${cause.with.map((one) => `${one.where}: ${one.what}`).join('; ')}`))
      : null,
  );
}

export function causes_of(past, from, until) {
  if (!past.answer) return h('p', {class: 'causes dim'}, past.why || 'Loading the flight recorder…');
  const {causes, since} = past.answer;
  if (since === null) return h('p', {class: 'causes dim'}, 'These servers provide no flight recorder data.');
  const shown = causes.filter((one) => one.to >= from && one.from <= until);
  const start = since > until ? 'after this period' : `at ${clock(since)}`;
  const limit = since > from ? `The recorded data starts ${start}.` : '';
  return h(
    'div',
    {class: 'causes'},
    h(
      'ul',
      {},
      shown.map((one) => cause_row(one, from, until)),
    ),
    h(
      'p',
      {class: 'dim'},
      since > until || shown.length ? '' : 'No events were recorded. ',
      since > until ? '' : 'Click a chart to list the clients of that minute. ',
      limit,
    ),
  );
}

function heading([name, title, , , kind]) {
  const onclick = () => {
    ui.sort = name;
    changed();
  };
  return h(
    'th',
    {class: `num ${kind}`, 'aria-sort': ui.sort === name ? 'descending' : undefined},
    h('button', {type: 'button', class: 'plainly', onclick}, title),
  );
}

export const client_table = (clients) =>
  h(
    'table',
    {class: 'plain'},
    h('thead', {}, h('tr', {}, h('th', {}, 'Client'), COLUMNS.map(heading), h('th', {class: 'middle'}, 'Top request'))),
    h(
      'tbody',
      {},
      clients.map((one) =>
        h(
          'tr',
          {key: one.who},
          h('td', {class: 'who'}, one.who),
          COLUMNS.map(([, , key, text, kind]) => h('td', {class: `num ${kind}`}, one[key] ? text(one[key]) : '')),
          h('td', {class: 'middle'}, one.mostly),
        ),
      ),
    ),
  );

export function clients_of(ensemble) {
  if (ui.minute === null) return null;
  const {answer, why} = asked('top', {ensemble, at: ui.minute, sort: ui.sort}, ui.minute > now() - 60000);
  if (!answer) return h('p', {class: 'clients dim'}, why || 'Loading the clients…');
  if (!answer.to) return h('p', {class: 'clients dim'}, `No data was recorded at ${clock(ui.minute)}.`);
  const moment = `${new Date(ui.minute).toISOString().slice(0, 19)}Z`;
  return h(
    'div',
    {class: 'clients'},
    h('h3', {}, `Clients from ${clock(answer.from)} to ${clock(answer.to)}`),
    client_table(answer.clients),
    h('p', {class: 'dim who'}, answer.paths.map((one) => `${one.path} ${Math.round(one.percent)} %`).join(' · ')),
    copyable(topoctl(...(ensemble === 'global' ? [] : ['--cell', ensemble]), 'top', '--at', moment)),
  );
}
