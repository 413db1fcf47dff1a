// What the reader has chosen and typed, and when the page is drawn: once per frame at most.
export const ui = {
  filter: '',
  looking: '',
  session: '',
  open: new Set(['global/']),
  scrolled: {},
  span: 1,
  day: '',
  at: null,
  minute: null,
  sort: 'requests',
  candidate: '',
  copied: '',
  said: '',
  draft: null,
  timeline: null,
  dialog: null,
  search: '',
  hit: 0,
  show: false,
  cut: 0,
  printing: false,
  theme: localStorage.getItem('theme') || '',
};

let is_due = false;
let draw = () => {};

export function draw_with(how) {
  draw = how;
}

export function changed() {
  if (is_due) return;
  is_due = true;
  requestAnimationFrame(() => {
    is_due = false;
    draw();
  });
}

export function ask(question) {
  ui.said = '';
  ui.dialog = {...question, typed: ''};
  changed();
}

export const close_dialog = () => document.querySelector('dialog').close();

export function say(text) {
  ui.said = text;
  changed();
}
