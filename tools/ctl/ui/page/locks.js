// Locks and elections: who holds, who waits, for how long, and what went on in the last hour.
import {change, get} from './api.js';
import {h} from './dom.js';
import {ago, clock, copyable, empty, host_of, login_of, plural, span_of, topoctl} from './parts.js';
import {findings_on, has_vitess, lost_since, now, state} from './state.js';
import {ask, say} from './ui.js';

const HOUR = 60 * 60 * 1000;

function hold_line(queue) {
  const from = now() - HOUR;
  const x = (ms) => Math.max(0, ((ms - from) / HOUR) * 100);
  const bar = (kind, begin, end, row, title) =>
    h('i', {
      class: kind,
      title,
      style: {
        left: `${x(begin)}%`,
        width: `max(2px, ${x(end) - x(begin)}%)`,
        top: `${row * 24 + 6}px`,
      },
    });
  const rows = queue.holders.length + queue.waiters.length;
  return h(
    'div',
    {
      class: 'holds',
      role: 'img',
      'aria-label': `The lock was acquired ${plural(queue.past.length + queue.holders.length, 'time')} in the last hour`,
      style: {height: `${rows * 24}px`},
    },
    queue.past.map((one) => bar('held', one.from, one.to, 0, `${one.what}, ${span_of(one.to - one.from)}`)),
    queue.holders.map((one, i) => bar('holds-now', one.since, now(), i, one.reason)),
    queue.waiters.map((one, i) => bar('waits', one.since, now(), queue.holders.length + i, one.reason || one.who)),
  );
}

async function break_lock(queue) {
  const {path} = queue.holders[0];
  const node = await get('node', {ensemble: queue.ensemble, path});
  await change('delete', {ensemble: queue.ensemble, path, czxid: node.czxid, version: node.version});
  say(`The lock on ${queue.name} was broken.`);
}

const break_command = (queue) =>
  topoctl(
    ...(queue.ensemble === 'global' ? [] : ['--cell', queue.ensemble]),
    'locks',
    'break',
    '--token',
    queue.holders[0].token,
    queue.path,
  );

function server_name(address) {
  const members = [...state.ensembles.values()].flatMap((one) => one.members);
  const member = members.find((one) => one.address === address) || {address};
  return `${member.id ?? ''} ${host_of(member)}`.trim();
}

const contender_row = (one, place, is_first) =>
  h(
    'tr',
    {key: one.path, class: is_first ? 'first' : 'waiting'},
    h('td', {class: 'place'}, place),
    h(
      'td',
      {class: 'who', title: [one.who, one.reason, login_of(one)].filter(Boolean).join(', ')},
      one.who,
      one.reason ? h('span', {class: 'why'}, one.reason) : null,
      login_of(one) ? h('span', {class: 'why'}, login_of(one)) : null,
      // Where there is no room for columns.
      h('span', {class: 'through mono'}, one.session, one.client ? ` from ${one.client}` : ''),
    ),
    h('td', {class: `owner ${one.state}`, title: one.lease}, one.state),
    h('td', {class: 'age'}, ago(one.since)),
    h('td', {class: 'wide mono', title: `token ${one.token}`}, one.session),
    h('td', {class: 'wide mono'}, one.client),
    h('td', {class: 'wide mono', title: one.server}, server_name(one.server)),
  );

export function locks_view() {
  const queues = [...state.queues].sort(
    (a, b) => (a.kind === 'election') - (b.kind === 'election') || b.waiters.length - a.waiters.length,
  );
  const part = (title, kind, none) => {
    const list = queues.filter((queue) => (queue.kind === 'election') === (kind === 'election'));
    return h(
      'section',
      {class: 'locks', key: kind},
      h(
        'h2',
        {class: 'heading'},
        title,
        kind === 'lock' && list.length
          ? h(
              'span',
              {class: 'scale dim'},
              h('span', {}, clock(now() - HOUR).slice(0, 5)),
              h('span', {}, 'the last hour'),
              h('span', {}, 'now'),
            )
          : null,
      ),
      list.length
        ? list.map((queue) =>
            h(
              'article',
              {key: queue.ensemble + queue.path, class: queue.kind === 'lock' || findings_on(`lock on ${queue.name}`).length ? 'busy' : ''},
              h('h3', {}, queue.name),
              h(
                'table',
                {class: 'plain'},
                h(
                  'thead',
                  {},
                  h(
                    'tr',
                    {},
                    [
                      ['', 'place'],
                      ['Owner and reason', 'who'],
                      ['State', 'owner'],
                      ['Duration', 'age'],
                      ['Session', 'wide'],
                      ['Client', 'wide'],
                      ['Server', 'wide'],
                    ].map(([heading, name]) => h('th', {class: name}, heading)),
                  ),
                ),
                h(
                  'tbody',
                  {},
                  queue.holders.map((one) =>
                    contender_row(one, kind === 'election' ? 'leader' : 'holder', true),
                  ),
                  queue.waiters.map((one, i) => contender_row(one, `waiter ${i + 1}`, false)),
                ),
              ),
              hold_line(queue),
              queue.holders[0].lease ? h('p', {class: 'dim'}, `Lease: ${queue.holders[0].lease}`) : null,
              kind === 'lock' && !state.hello.write
                ? h(
                    'div',
                    {class: 'by-hand'},
                    h(
                      'span',
                      {class: 'dim'},
                      queue.holders.length > 1
                        ? 'If the first holder is stuck, this command takes the lock from it:'
                        : 'If the holder is stuck, this command breaks the lock:',
                    ),
                    copyable(break_command(queue)),
                  )
                : null,
              state.hello.write && kind === 'lock'
                ? h(
                    'p',
                    {},
                    h(
                      'button',
                      {
                        type: 'button',
                        class: 'danger',
                        onclick: () =>
                          ask({
                            title: `Break the lock on ${queue.name}?`,
                            text: `${queue.holders[0].who} loses the lock, and ${queue.holders.length > 1 ? 'the other holders keep' : 'the next waiter acquires'} it. The holder's operation (${queue.holders[0].reason || 'no reason given'}) may be left incomplete.`,
                            word: 'break',
                            button: 'Break the lock',
                            act: () => break_lock(queue),
                          }),
                      },
                      'Break this lock',
                    ),
                  )
                : null,
            ),
          )
        : empty(none[0], none[1]),
    );
  };
  return h(
    'main',
    {class: 'page', id: 'main'},
    part(has_vitess() ? 'Locks' : 'Locks and elections', 'lock', [
      lost_since('global') ? 'Locks are unknown: the ensemble is unavailable' : 'No locks are held',
      has_vitess()
        ? 'Vitess holds a lock while it reparents a shard, applies a schema or reshards a keyspace.'
        : 'The locks and elections of applications appear here, with their holders and waiters.',
    ]),
    (has_vitess() || queues.some((queue) => queue.kind === 'election')) &&
      part('Elections', 'election', [
        'No elections',
        'Leader elections among clients appear here, with the leader and the other candidates.',
      ]),
  );
}
