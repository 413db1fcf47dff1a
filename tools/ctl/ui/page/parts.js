// Words, numbers and small parts that several views use.
import {h, UNPRINTABLE, utf8_bytes} from './dom.js';
import {distinct_ensembles, now, state} from './state.js';
import {changed, ui} from './ui.js';

// ---- addresses -----------------------------------------------------------------------------------

// Names may hold anything; in an address all but slashes is written so that it stays a name.
const in_address = (text) => encodeURI(text).replace(/[?#]/g, encodeURIComponent);
export const to_node = (ensemble, path) => `#/tree/${in_address(ensemble + path)}`;
export const to_shard = (id) => `#/shards/${in_address(id)}`;
export const to_history = (ensemble, path) => `#/history/${in_address(ensemble + path)}`;
// One that topoctl has made.
export const to_link = (link) => `#${in_address(link.replace(/^#/, ''))}`;

// topoctl's messages put commands in backticks. A backtick inside shell quotes is part of a name.
const QUOTED = /((?<!\w)'[^']*'|`(?:'[^']*'|[^`'])+`)/;
export const with_code = (text, plain = (part) => part) =>
  text.split(QUOTED).map((part, i) => (i % 2 && part[0] === '`' ? h('code', {}, part.slice(1, -1)) : plain(part)));

// A sentence whose names of shards and tablets lead to them, and are not broken at their hyphens.
const NAMES = /([\w.]+-\d{10}|\w+\/[0-9a-f]*-[0-9a-f]*|\w+\/0\b)/;
function tablet_named(alias) {
  for (const list of state.tablets.values()) {
    const found = list.find((one) => one.alias === alias);
    if (found) return found;
  }
  return null;
}
function with_links(text) {
  return text.split(NAMES).map((part, i) => {
    if (i % 2 === 0) return part;
    const tablet = part.includes('/') ? null : tablet_named(part);
    const id = tablet ? `${tablet.keyspace}/${tablet.shard}` : part;
    return state.shards.has(id) ? h('a', {class: 'name-of', href: to_shard(id)}, part) : part;
  });
}
export const linked = (text) => with_code(text, with_links);

// ---- words and numbers ---------------------------------------------------------------------------

export const told = (value, text) => (value === null ? '' : text(value));
export const whole = (value) => Math.round(value).toLocaleString('en-US');
export const plural = (count, one, many) => `${whole(count)} ${count === 1 ? one : many || `${one}s`}`;
export const clock = (ms) => new Date(ms).toISOString().slice(11, 19);
export const day_and_clock = (ms) => new Date(ms).toISOString().slice(0, 19).replace('T', ' ');

// Advice of doctor and validate as a sentence. A command gets neither a capital letter nor a full
// stop, which would be pasted as a part of its last argument. An address keeps its case, too.
export function sentence(text) {
  const begun = /^(topoctl |\S*[\d./])/.test(text) ? text : text[0].toUpperCase() + text.slice(1);
  return /(^|: )topoctl /.test(text) ? begun : begun.replace(/[^.]$/, '$&.');
}

export function span_of(ms) {
  const s = Math.max(0, Math.floor(ms / 1000));
  if (s < 60) return `${s} s`;
  if (s < 3600) return `${Math.floor(s / 60)} min`;
  if (s < 86400) return `${Math.floor(s / 3600)} h ${Math.floor((s % 3600) / 60)} min`;
  return `${Math.floor(s / 86400)} d`;
}
// An instant as people ask for it: how long ago, the clock in its tooltip.
export const ago = (ms) =>
  h('time', {datetime: new Date(ms).toISOString(), title: `${day_and_clock(ms)} UTC`}, span_of(now() - ms));

export function bytes(count) {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
  let unit = 0;
  while (count >= 1024 && unit < units.length - 1) {
    count /= 1024;
    ++unit;
  }
  return `${count < 10 && unit ? count.toFixed(1) : Math.round(count)} ${units[unit]}`;
}

// Members tell latencies as p99 in their records, or only as means.
export function latency_kind(all_figures) {
  const kinds = new Set(all_figures.flatMap((one) => one.quantiles));
  if (kinds.size > 1) return 'p99 or mean';
  return kinds.has(true) ? 'p99' : 'mean';
}

export const short_number = (value) =>
  value >= 9950
    ? `${whole(value / 1000)} k`
    : value >= 1000
      ? `${(value / 1000).toFixed(1)} k`
      : whole(value);
export const per_second = (value) => `${value > 0 && value < 1 ? Number(value.toFixed(2)) : short_number(value)}/s`;
export const in_ms = (value) => `${value < 10 ? value.toFixed(value < 1 ? 2 : 1) : Math.round(value)} ms`;
export const short_alias = (alias) => alias.replace(/-0*(?=\d)/, '-');
// The name in a member's address. For an IP address or a socket, the name that the member reports.
export const host_of = (member) =>
  (/^([\d.]+:|\[|\/)/.test(member.address) && member.hostName) || member.address.replace(/:\d+$/, '');
// What a tablet is found by: its name is written in two ways.
export const tablet_text = (tablet) => `${tablet.alias} ${short_alias(tablet.alias)} ${tablet.host}`;

// ---- small parts that several views use ----------------------------------------------------------

const ICONS = {
  problem:
    'M8 1a7 7 0 1 0 0 14A7 7 0 0 0 8 1Zm-1 3h2l-.3 5H7.3L7 4Zm1 6.2a1.1 1.1 0 1 1 0 2.2 1.1 1.1 0 0 1 0-2.2Z',
  warning:
    'M8 1.2 15.4 14.6H.6L8 1.2Zm0 3.4L3.4 13h9.2L8 4.6Zm-.8 2.6h1.6L8.6 10H7.4l-.2-2.8Zm.8 3.5a.85.85 0 1 1 0 1.7.85.85 0 0 1 0-1.7Z',
  good: 'M6.3 12.6 2 8.3l1.4-1.4 2.9 2.9 6.3-6.4L14 4.8l-7.7 7.8Z',
  lock: 'M4 7V5a4 4 0 0 1 8 0v2h1v7H3V7h1Zm1.6 0h4.8V5a2.4 2.4 0 0 0-4.8 0v2Z',
};
const WORDS = {problem: 'problem', warning: 'warning', good: 'good', lock: 'locked'};
export const icon = (kind, label) =>
  h(
    'svg',
    {class: `icon ${kind}`, viewBox: '0 0 16 16', role: 'img', 'aria-label': label || WORDS[kind]},
    h('path', {d: ICONS[kind]}),
  );

// Where there is no room for a name, some of its middle is left out: those that begin alike differ
// at their end. `behind` it so many characters follow that must be seen, too.
const SEEN_AT_END = 14;
export function long_name(name, behind = 0) {
  const end = Math.max(0, name.length - Math.max(0, SEEN_AT_END - behind));
  return [end ? h('span', {class: 'start'}, name.slice(0, end)) : null, name.slice(end)];
}

export const ensemble_choice = (view, chosen) =>
  distinct_ensembles().length < 2
    ? null
    : h(
        'div',
        {class: 'choice', role: 'group', 'aria-label': 'Ensemble'},
        distinct_ensembles().map((name) =>
          h('a', {key: name, href: `#/${view}/${name}`, 'aria-current': name === chosen ? 'true' : undefined}, name),
        ),
      );

export const empty = (title, ...rest) => h('div', {class: 'empty'}, h('b', {}, title), h('p', {}, rest));

const DIFF_CLASSES = {'+': 'came', '-': 'went'};
// Each line starts with "+", "-" or a space.
export function diff_view(lines, omitted = 0) {
  if (!lines.length) return null;
  return h(
    'pre',
    {class: 'changes'},
    lines.map((line) => h('span', {class: DIFF_CLASSES[line[0]]}, `${line[0]} ${line.slice(1)}\n`)),
    omitted ? h('span', {class: 'dim'}, `The diff omits ${plural(omitted, 'more line')}.`) : null,
  );
}

// The page's counterparts of shell_word and shell_operand in proto/base/escape.h, with the same results.
const octal_escapes = (text) =>
  utf8_bytes(text).map((byte) => (byte === 0 ? '\\134000' : `\\${byte.toString(8).padStart(3, '0')}`)).join('');
export function in_shell(word) {
  if (/^(?!=)[\w@%+=:,./-]+$/.test(word)) return word;
  if (word.search(UNPRINTABLE) < 0) return `'${word.replace(/['\\]/g, "'\\$&'")}'`;
  return `$'${word.replace(/['\\]/g, octal_escapes).replace(UNPRINTABLE, octal_escapes)}'`;
}
export const shell_operand = (word) => `${word.startsWith('-') ? '-- ' : ''}${in_shell(word)}`;
// To the servers that this page is about.
export const topoctl = (...words) => ['topoctl', ...words, ...state.hello.options].map(in_shell).join(' ');

export function copyable(text) {
  const done = ui.copied === text;
  return h(
    'span',
    {class: 'command'},
    h('code', {}, text),
    h(
      'button',
      {
        type: 'button',
        onclick: () => {
          if (navigator.clipboard) navigator.clipboard.writeText(text);
          ui.copied = text;
          changed();
        },
      },
      done ? 'Copied' : 'Copy',
    ),
  );
}

// A command at the end of the advice goes into a box for copying. One of topoctl gets the options
// for these servers, and `cell`. The result is null if the advice ends otherwise.
export function with_command(advice, cell = []) {
  const [, text, cure] = /^(.*?(?::|run)) ((?:vtctldclient|topoctl) .*)$/s.exec(advice) || [];
  if (!cure) return null;
  const is_complete = !cure.startsWith('topoctl') || cure.startsWith('topoctl put');
  const options = [...(cure.includes(' --cell ') ? [] : cell), ...state.hello.options].map(in_shell);
  return [
    h('p', {class: 'advice'}, linked(sentence(text.replace(/:$/, '')).replace(/\.?$/, ':'))),
    copyable(is_complete ? cure : ['topoctl', ...options, cure.slice('topoctl '.length)].join(' ')),
  ];
}

function show_row(id, row, height) {
  const box = document.getElementById(id);
  if (!box) return;
  const is_above = row * height < box.scrollTop;
  const is_below = (row + 1) * height > box.scrollTop + box.clientHeight;
  const distance = Math.abs(row * height - box.scrollTop - (is_below ? box.clientHeight : 0));
  if (!is_above && !is_below) return;
  box.scrollTop =
    distance > 3 * height
      ? row * height - box.clientHeight / 2
      : is_above
        ? row * height
        : (row + 1) * height - box.clientHeight;
}

// After an address was followed, its row is brought into sight, once.
export function show_chosen(id, row, height) {
  if (!ui.show) return;
  ui.show = false;
  if (row >= 0) requestAnimationFrame(() => show_row(id, row, height));
}

// Only the rows that can be seen, between two spaces as high as the others.
export function windowed(id, rows, height, make_row, props) {
  const from_top = ui.scrolled[id] || 0;
  const first = ui.printing ? 0 : Math.max(0, Math.floor(from_top / height) - 8);
  const last = ui.printing
    ? rows.length
    : Math.min(rows.length, first + Math.ceil(window.innerHeight / height) + 16);
  return h(
    'div',
    {
      ...props,
      class: `window ${props.class || ''}`,
      tabindex: 0,
      'aria-rowcount': rows.length,
      id,
      onscroll: (event) => {
        ui.scrolled[id] = event.target.scrollTop;
        changed();
      },
    },
    h('div', {key: 'above', 'aria-hidden': 'true', style: {height: `${first * height}px`}}),
    rows.slice(first, last).map((row, i) => make_row(row, first + i)),
    h('div', {key: 'below', 'aria-hidden': 'true', style: {height: `${(rows.length - last) * height}px`}}),
  );
}

// A contender that gives no name is already called by its login.
export const login_of = (one) => (one.login && one.login !== one.who ? `logged in as ${one.login}` : '');
