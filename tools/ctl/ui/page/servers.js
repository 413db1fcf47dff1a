// Every server of every ensemble, and how the chosen ensemble has fared.
import {line_chart} from './chart.js';
import {h} from './dom.js';
import {ago, bytes, clock, day_and_clock, empty, ensemble_choice, host_of, icon, in_ms, latency_kind, per_second, short_number, told, whole, with_code} from './parts.js';
import {causes_of, choose_minute, clients_of, past_of} from './past.js';
import {distinct_ensembles, ensemble_of, has_finding, names_of, now, state} from './state.js';
import {changed, ui} from './ui.js';

const CHARTS = [
  ['requests', 'Requests', 'per second', per_second],
  ['writes', 'Write latency', 'until a quorum has fsynced', in_ms],
  ['reads', 'Read latency', 'until the reply', in_ms],
  ['flush', 'Fsync latency', 'of the WAL', in_ms],
  ['watches', 'Watches', 'set by clients', short_number],
  ['events', 'Watch events', 'sent per second', per_second],
];
const LATENCIES = new Set(['writes', 'reads', 'flush']);
const SPANS = [
  ['15 min', 181],
  ['1 h', 721],
];

function server_row(one) {
  const silent = one.state !== 'serves';
  const tight = has_finding('disk.low', one.address);
  return h(
    'tr',
    {key: one.address, class: silent ? 'stale' : ''},
    h('td', {class: 'num'}, told(one.id, String)),
    h('td', {class: 'host-name', title: host_of(one)}, host_of(one)),
    h('td', {class: 'middle'}, one.address),
    h('td', {class: 'wide'}, one.cell),
    h(
      'td',
      {},
      silent
        ? h(
            'span',
            {class: 'lost'},
            icon('problem', 'unavailable'),
            one.since === null ? 'not responding' : [one.state === 'waits' ? 'no leader for ' : 'unreachable for ', ago(one.since)],
          )
        : h('span', {class: `role ${one.role}`}, one.role),
    ),
    h('td', {class: 'num middle'}, silent ? '' : told(one.behind, whole)),
    h('td', {class: 'num wide'}, told(one.connections, whole)),
    h('td', {class: 'num wide'}, told(one.watches, whole)),
    h('td', {class: 'num wide'}, told(one.znodes, whole)),
    h('td', {class: `num ${tight ? 'tight' : ''}`}, tight ? icon('warning') : null, told(one.free, bytes)),
    h('td', {class: 'num wide'}, silent || one.since === null ? '' : ago(one.since)),
    h('td', {class: 'num wide'}, one.version),
  );
}

// Doctor's sentence on what may fail, if it is good news; else it stands among what is wrong.
function said_of_losses(name) {
  const good = state.findings ? state.findings.good : [];
  const found = good.find(([where, , id]) => where === name && id === 'good.quorum');
  return found ? with_code(`; ${found[1]}`) : '';
}

function choose_span(span, day) {
  Object.assign(ui, {span, day, minute: null});
  changed();
}

function figures_of(chosen, live) {
  const past = past_of(chosen.name);
  const figures = (ui.day && past.answer && past.answer.figures) || live;
  const all_points = figures.members.length ? figures.series.requests[0].length : 2;
  const points = figures === live ? SPANS[ui.span][1] : all_points;
  const until = figures.from + (all_points - 1) * figures.step;
  const from = until - (points - 1) * figures.step;
  const marks = state.events
    .filter((one) => one.kind === 'server' && one.where === chosen.name && one.at > from && one.at < until)
    .map((one) => ({at: (one.at - from) / (until - from), text: one.what.split(';')[0]}));
  const part_at = (event) => {
    const box = event.currentTarget.getBoundingClientRect();
    return Math.min(1, Math.max(0, (event.clientX - box.left) / box.width));
  };
  const onclick = (event) => choose_minute(from + part_at(event) * (until - from));
  const onmove = (event) => {
    ui.at = part_at(event);
    changed();
  };
  const onleave = () => {
    ui.at = null;
    changed();
  };
  return h(
    'section',
    {class: 'figures'},
    h(
      'div',
      {class: 'tools'},
      h('h2', {}, names_of(chosen.name)),
      ensemble_choice('servers', chosen.name),
      h(
        'div',
        {class: 'choice', role: 'group', 'aria-label': 'Time'},
        SPANS.map(([title], i) =>
          h(
            'button',
            {
              type: 'button',
              key: title,
              'aria-pressed': String(!ui.day && ui.span === i),
              onclick: () => choose_span(i, ''),
            },
            title,
          ),
        ),
      ),
      h('input', {
        type: 'date',
        'aria-label': 'Day',
        value: ui.day,
        max: day_and_clock(now()).slice(0, 10),
        onchange: (event) => choose_span(ui.span, event.target.value),
      }),
      h(
        'a',
        {
          class: 'download',
          href: `/api/record?ensemble=${encodeURIComponent(chosen.name)}`,
          download: `${chosen.name}.record`,
          title: 'topoctl doctor --record reads this file',
        },
        'Download the diagnostics bundle',
      ),
      h('span', {class: 'dim'}, ui.at === null ? '' : `at ${clock(from + ui.at * (until - from))}`),
    ),
    clients_of(chosen.name),
    h(
      'div',
      {class: 'charts'},
      (figures.members.length ? CHARTS : []).map(([key, title, note, unit]) =>
        line_chart({
          title,
          note: LATENCIES.has(key) ? `${latency_kind([figures])}, ${note}` : note,
          unit,
          marks,
          onmove,
          onleave,
          onclick,
          at: ui.at,
          time_at: (fraction) => clock(from + fraction * (until - from)).slice(0, until - from < 3e6 ? 8 : 5),
          series: figures.series[key].map((values, i) => {
            const id = figures.members[i];
            const member = chosen.members.find((one) => one.id === id) || {};
            return {
              name: `server ${id}${member.address ? ` on ${host_of(member)}` : ''}`,
              strong: figures === live && member.role === 'leader' && member.state === 'serves',
              serves: figures !== live || member.state === 'serves',
              values: values.slice(-points),
            };
          }),
        }),
      ),
    ),
    causes_of(past, from, until),
  );
}

export function servers_view(rest) {
  const ensembles = distinct_ensembles().map(ensemble_of);
  const chosen = state.ensembles.get(state.same_as.get(rest) || rest) || ensembles[0];
  if (!chosen) {
    return h('main', {class: 'page', id: 'main'}, empty('Loading…', 'No server has responded yet.'));
  }
  const figures = state.figures.get(chosen.name);
  const headings = [
    ['Id', 'num'],
    ['Host', ''],
    ['Address', 'middle'],
    ['Cell', 'wide'],
    ['Role', ''],
    ['Lag', 'num middle', 'Transactions that the member has not yet written to disk'],
    ['Connections', 'num wide'],
    ['Watches', 'num wide'],
    ['Znodes', 'num wide'],
    ['Disk free', 'num'],
    ['Uptime', 'num wide'],
    ['Version', 'num wide'],
  ];
  return h(
    'main',
    {class: 'page', id: 'main'},
    h(
      'table',
      {class: 'plain servers'},
      h(
        'thead',
        {},
        h(
          'tr',
          {},
          headings.map(([title, kind, hint]) => h('th', {class: kind, title: hint}, title)),
        ),
      ),
      ensembles.map((one) => {
        const serving = one.members.filter((member) => member.state === 'serves').length;
        return h(
          'tbody',
          {key: one.name, class: one.name === chosen.name ? 'chosen' : ''},
          h(
            'tr',
            {class: 'of'},
            h(
              'th',
              {colspan: headings.length, scope: 'rowgroup'},
              h('a', {href: `#/servers/${one.name}`}, names_of(one.name)),
              ' ',
              h(
                'span',
                {class: serving === one.members.length ? 'dim' : serving ? 'tight' : 'lost'},
                serving
                  ? [`${serving} of ${one.members.length} up`, said_of_losses(one.name)]
                  : one.members.length === 1
                    ? 'the only server is unavailable'
                    : `all ${one.members.length} servers are unavailable`,
              ),
            ),
          ),
          one.members.map((member) => server_row(member)),
        );
      }),
    ),
    figures && figures.members.length ? figures_of(chosen, figures) : null,
  );
}
