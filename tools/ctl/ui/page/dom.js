// Elements from plain values. `h` describes one, `render` brings a part of the page to what is
// described and touches nothing that stays the same: focus, selection and scrolling survive.
// Text is only ever set as text, styles as properties: no value can become markup.
const SVG_TAGS = new Set(['svg', 'g', 'path', 'line', 'rect', 'circle', 'polyline', 'polygon']);

// As in proto/base/escape.h: control characters, line separators and changes of direction.
export const UNPRINTABLE = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu;
export const utf8_bytes = (text) => [...new TextEncoder().encode(text)];
const hex_escapes = (text) => utf8_bytes(text).map((byte) => `\\x${byte.toString(16).padStart(2, '0')}`).join('');
const escaped_lines = (text) => text.replace(UNPRINTABLE, (one) => ('\n\t'.includes(one) ? one : hex_escapes(one)));

export function h(tag, props, ...children) {
  return {tag, props: props || {}, key: props && props.key, children};
}

function set_prop(element, name, value, old) {
  if (name === 'key' || value === old) return;
  if (name.startsWith('on')) {
    element[name] = value || null;
  } else if (name === 'style') {
    for (const each of Object.keys(old || {})) {
      if (!value || !(each in value)) element.style.removeProperty(each);
    }
    for (const [each, to] of Object.entries(value || {})) element.style.setProperty(each, to);
  } else if (name === 'value' || name === 'checked' || name === 'open' || name === 'scrollTop') {
    if (element[name] !== value) element[name] = value;
  } else if (value === undefined || value === null || value === false) {
    element.removeAttribute(name);
  } else if (name === 'title') {
    element.setAttribute(name, escaped_lines(String(value)));
  } else {
    element.setAttribute(name, value === true ? '' : value);
  }
}

function update(element, node) {
  const old = element.props_ || {};
  for (const name of Object.keys(old)) {
    if (!(name in node.props)) set_prop(element, name, undefined, old[name]);
  }
  for (const [name, value] of Object.entries(node.props)) {
    set_prop(element, name, value, old[name]);
  }
  element.props_ = node.props;
  if (node.tag !== 'textarea') render(element, node.children);
}

function make(node) {
  const element = SVG_TAGS.has(node.tag)
    ? document.createElementNS('http://www.w3.org/2000/svg', node.tag)
    : document.createElement(node.tag);
  element.tag_ = node.tag;
  element.key_ = node.key;
  return element;
}

export function render(parent, described) {
  const nodes = [described]
    .flat(Infinity)
    .filter((each) => each !== null && each !== undefined && each !== false && each !== true);
  const by_key = new Map();
  for (const each of parent.childNodes) {
    if (each.key_ !== undefined) by_key.set(each.key_, each);
  }
  let at = parent.firstChild;
  for (const node of nodes) {
    if (typeof node !== 'object') {
      const text = escaped_lines(String(node));
      if (at && at.nodeType === Node.TEXT_NODE) {
        if (at.data !== text) at.data = text;
        at = at.nextSibling;
      } else {
        parent.insertBefore(document.createTextNode(text), at);
      }
      continue;
    }
    let element = node.key !== undefined ? by_key.get(node.key) : at;
    const fits = element && element.tag_ === node.tag && element.key_ === node.key;
    if (!fits) element = make(node);
    if (element === at) {
      at = at.nextSibling;
    } else {
      parent.insertBefore(element, at);
    }
    update(element, node);
  }
  while (at) {
    const next = at.nextSibling;
    at.remove();
    at = next;
  }
}
