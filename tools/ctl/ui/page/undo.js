// The dialog that shows the plan of an undo, and executes it after a confirmation.
import {change} from './api.js';
import {h} from './dom.js';
import {diff_view, icon, plural, sentence, with_code, with_command} from './parts.js';
import {ask, changed, close_dialog, say, ui} from './ui.js';

// An error of `execute` stays visible beside the new plan.
async function load_plan(undo) {
  undo.is_busy = true;
  changed();
  const result = await change('undo', undo.request).then(
    (plan) => ({plan}),
    (error) => ({plan: null, why: error.message}),
  );
  Object.assign(undo, result, {is_busy: false});
  changed();
}

// The token makes topoctl refuse any plan other than the one that the user has seen.
async function execute(undo) {
  Object.assign(undo, {is_busy: true, why: ''});
  changed();
  try {
    const done = await change('undo', {...undo.request, token: undo.plan.token});
    // The dialog stays open while it lists steps for the operator.
    Object.assign(undo, {is_done: true, is_busy: false});
    if (ui.dialog && ui.dialog.undo === undo && !undo.plan.nextSteps.length) close_dialog();
    say(`The changes were undone: ${done.summary}.`);
    undo.on_done();
  } catch (error) {
    Object.assign(undo, {why: error.message});
    if (!ui.dialog || ui.dialog.undo !== undo) say(`The undo failed: ${error.message}`);
    await load_plan(undo);
  }
}

const problem = (text) => h('p', {class: 'note', role: 'alert'}, icon('problem'), with_code(sentence(text)));

function znode_list(kind, title, list) {
  if (!list.length) return null;
  return h(
    'section',
    {class: kind},
    h('h3', {class: 'heading'}, title),
    h('ul', {}, list.map((one) => h('li', {}, h('span', {class: 'mono'}, one.path), ` ${one.why}`))),
  );
}

function step_list({steps, count, summary, conflicts}) {
  if (!count) return conflicts.length ? null : h('p', {}, 'There is nothing to undo.');
  const step_item = ({step, path, lines, linesLeftOut}) =>
    h(
      'li',
      {},
      h('p', {class: 'change'}, h('b', {}, step), h('span', {class: 'mono'}, path)),
      diff_view(lines, linesLeftOut),
    );
  return h(
    'section',
    {class: 'steps'},
    h('h3', {class: 'heading'}, plural(count, 'step'), h('span', {class: 'dim'}, ` (${summary})`)),
    [...new Set(steps.map((step) => step.ensemble))].map((ensemble) => [
      h('h4', {}, `Ensemble ${ensemble}`),
      h('ol', {}, steps.filter((step) => step.ensemble === ensemble).map(step_item)),
    ]),
  );
}

function next_steps({nextSteps}) {
  if (!nextSteps.length) return null;
  return h(
    'section',
    {class: 'next', key: 'next'},
    h('h3', {class: 'heading'}, 'Afterwards'),
    h('ol', {}, nextSteps.map((step) => h('li', {}, with_command(step) || sentence(step)))),
  );
}

function refusal_view({refused, refusal}) {
  if (!refused.length) return null;
  return h(
    'section',
    {class: 'refused', key: 'refused'},
    problem('this undo is refused, because it can harm a running Vitess'),
    with_command(refusal) || h('p', {}, with_code(sentence(refusal))),
  );
}

function skip_choice(undo) {
  const onchange = (event) => {
    undo.request.skipChanged = event.target.checked;
    undo.why = '';
    load_plan(undo);
  };
  return h(
    'label',
    {key: 'skip'},
    h('input', {type: 'checkbox', checked: undo.request.skipChanged, disabled: undo.is_busy, onchange}),
    'Skip the znodes that have changed since, and undo the rest',
  );
}

function content(undo) {
  const {plan} = undo;
  const close = h('button', {type: 'button', onclick: close_dialog}, 'Close');
  if (undo.is_done) return [h('h2', {}, 'The changes were undone'), next_steps(plan), h('p', {class: 'buttons'}, close)];
  // The error of an execution usually repeats the refusal of the new plan.
  const refusal = plan && plan.refusal && !plan.refused.length && !undo.why.endsWith(plan.refusal) ? plan.refusal : '';
  const problems = [undo.why, refusal, plan && plan.warning].filter(Boolean);
  const can_run = plan && plan.count > 0 && !plan.refusal && !undo.is_busy;
  return [
    h('h2', {}, 'Undo these changes?'),
    undo.title ? h('p', {}, sentence(undo.title)) : null,
    problems.map(problem),
    plan ? [refusal_view(plan), next_steps(plan)] : null,
    plan
      ? h(
          'div',
          {class: 'plan', key: 'plan', tabindex: 0},
          znode_list('conflicts', 'Other refused records', plan.refused.slice(1)),
          znode_list('conflicts', 'Conflicts', plan.conflicts),
          znode_list('skipped', 'Skipped znodes', plan.skipped),
          step_list(plan),
        )
      : null,
    undo.request.skipChanged || (plan && plan.conflicts.length) ? skip_choice(undo) : null,
    h(
      'p',
      {class: 'buttons', key: 'buttons'},
      h('button', {type: 'button', class: 'danger main', disabled: !can_run, onclick: () => execute(undo)}, 'Apply the plan'),
      close,
      undo.is_busy ? h('span', {class: 'dim', role: 'status'}, 'Waiting for topoctl…') : null,
    ),
  ];
}

// `request` selects the changes, as POST /api/undo expects it.
function ask_to_undo(title, request, on_done) {
  const undo = {title, request: {...request, skipChanged: false}, on_done, plan: null, why: ''};
  ask({title: 'Undo', undo, content: () => content(undo)});
  load_plan(undo);
}

// `scope` is the timeline in which `group` was listed. A group with a title may have several authors.
export function undo_button(label, {ensemble, path, recursive}, {title, zxids, first, last, author}, on_done) {
  const request = {ensemble, path, recursive, zxids, ...(title ? {} : {first, last, author})};
  return h('button', {type: 'button', class: 'undo', onclick: () => ask_to_undo(title, request, on_done)}, label);
}
