// Lines over time as SVG that stretches with its box; words and numbers stay HTML, so that they keep
// their size. `null` is a time nobody measured: the line has a gap there.
import {h} from './dom.js';

const CHART_W = 300;
const CHART_H = 100;
const LABEL_DISTANCE = 0.6; // of the chart width
// The labelled positions on the two axes, as fractions.
const LEVELS = [0, 0.5, 1];
const TICKS = [0, 0.25, 0.5, 0.75, 1];

function nice_top(value) {
  if (!(value > 0)) return 1;
  const power = 10 ** Math.floor(Math.log10(value));
  return [1, 2, 4, 6, 8, 10].find((step) => step * power >= value) * power;
}

// Means of neighbours, so many that a line has no more points than pixels.
function thinned(values, most) {
  const per = Math.ceil(values.length / most);
  if (per < 2) return values;
  const means = [];
  for (let i = values.length % per; i + per <= values.length; i += per) {
    const known = values.slice(i, i + per).filter((value) => value !== null);
    means.push(known.length ? known.reduce((a, b) => a + b, 0) / known.length : null);
  }
  return means;
}

function line_path(values, top) {
  let path = '';
  let pen = 'M';
  values.forEach((value, i) => {
    if (value === null) {
      pen = 'M';
      return;
    }
    const x = (i / (values.length - 1)) * CHART_W;
    path += `${pen}${x.toFixed(1)},${(CHART_H - (value / top) * CHART_H).toFixed(1)}`;
    pen = 'L';
  });
  return path;
}

export function last_of(values) {
  for (let i = values.length - 1; i >= 0; --i) if (values[i] !== null) return values[i];
  return null;
}

export function sparkline(all, label) {
  const values = thinned(all, 60);
  const top = nice_top(Math.max(...values.map((value) => value || 0)));
  return h(
    'svg',
    {
      class: 'spark',
      viewBox: `0 0 ${CHART_W} ${CHART_H}`,
      role: 'img',
      preserveAspectRatio: 'none',
      'aria-label': label,
    },
    h('path', {d: line_path(values, top)}),
  );
}

// The labels of close marks would overlap, so only the latest of those marks gets a label.
function labelled(marks) {
  const kept = [];
  for (const mark of [...marks].sort((a, b) => b.at - a.at)) {
    if (!kept.length || kept.at(-1).at - mark.at >= LABEL_DISTANCE) kept.push(mark);
  }
  return kept;
}

// series: [{name, values, strong, serves}], all over the same times. marks: [{at: 0..1, text}].
export function line_chart({title, note, unit, series: whole_series, marks, at, time_at, onmove, onleave, onclick}) {
  const series = whole_series.map((one) => ({...one, values: thinned(one.values, 180)}));
  const top = nice_top(Math.max(...series.flatMap((one) => one.values.map((v) => v || 0))));
  const is_empty = series.every((one) => last_of(one.values) === null);
  const index = at === null ? null : Math.round(at * (series[0].values.length - 1));
  const shown = (one) => one.values[index === null ? one.values.length - 1 : index];
  // It serves, and nobody has asked for this. Of earlier times that is not known.
  const is_idle = (one) => at === null && one.serves;
  const text = (one) => {
    if (shown(one) !== null) return unit(shown(one));
    return is_idle(one) ? '–' : 'no data';
  };
  return h(
    'figure',
    {class: 'chart'},
    h('figcaption', {}, h('b', {}, title), ' ', h('span', {class: 'dim'}, note)),
    h(
      'div',
      {class: 'plot', onpointermove: onmove, onpointerleave: onleave, onclick},
      is_empty ? h('span', {class: 'nothing'}, 'no samples') : LEVELS.map((level) => h('span', {class: 'level', style: {bottom: `${level * 100}%`}}, unit(top * level))),
      h(
        'svg',
        {
          viewBox: `0 0 ${CHART_W} ${CHART_H}`,
          preserveAspectRatio: 'none',
          role: 'img',
          'aria-label': `${title}: ${series.map((s) => `${s.name} ${text(s)}`).join(', ')}`,
        },
        h('line', {class: 'grid', x1: 0, x2: CHART_W, y1: CHART_H / 2, y2: CHART_H / 2}),
        h('line', {class: 'grid', x1: 0, x2: CHART_W, y1: 0.5, y2: 0.5}),
        TICKS.map((tick) => h('line', {class: 'grid', x1: tick * CHART_W, x2: tick * CHART_W, y1: 0, y2: CHART_H})),
        h('line', {class: 'base', x1: 0, x2: CHART_W, y1: CHART_H, y2: CHART_H}),
        marks.map((mark) =>
          h('line', {class: 'mark', x1: mark.at * CHART_W, x2: mark.at * CHART_W, y1: 0, y2: CHART_H}),
        ),
        at === null
          ? null
          : h('line', {class: 'cross', x1: at * CHART_W, x2: at * CHART_W, y1: 0, y2: CHART_H}),
        series.map((one, i) =>
          h('path', {class: `s${i}${one.strong ? ' strong' : ''}`, d: line_path(one.values, top)}),
        ),
      ),
      labelled(marks).map((mark) =>
        h(
          'span',
          {class: `marktext${mark.at > 0.7 ? ' left' : ''}`, style: {left: `${mark.at * 100}%`}},
          mark.text,
        ),
      ),
    ),
    h('div', {class: 'span dim'}, TICKS.map((tick) => h('span', {}, time_at(tick)))),
    h(
      'ul',
      {class: 'legend'},
      series.map((one, i) =>
        h(
          'li',
          {class: `s${i}`},
          h('i', {}),
          one.name,
          one.strong ? ' (leader)' : '',
          ' ',
          h('b', {class: shown(one) === null && !is_idle(one) ? 'lost' : ''}, text(one)),
        ),
      ),
    ),
  );
}
