// --- small things ---------------------------------------------------------------------------------

const $ = (id) => document.getElementById(id);

function make(tag, className, ...children) {
  const element = document.createElement(tag);
  if (className) element.className = className;
  element.append(...children);
  return element;
}

/// Returns a link that calls `follow`, by mouse or by keyboard.
function link(text, follow) {
  const a = make("a", "", text);
  a.href = "#";
  a.addEventListener("click", (event) => {
    event.preventDefault();
    follow();
  });
  return a;
}

function clamp(value, least, most) {
  return Math.max(least, Math.min(value, most));
}

/// Returns a filter for increasing positions. It accepts those at least `gap` after the last accepted one of their kind.
function spacing(gap) {
  const last = new Map();
  return (kind, x) => {
    const isFar = x - (last.get(kind) ?? -Infinity) >= gap;
    if (isFar) last.set(kind, x);
    return isFar;
  };
}

/// Returns the first index in a sorted list at which `after(item)` holds.
function partition(list, after) {
  let low = 0, high = list.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (after(list[middle])) high = middle;
    else low = middle + 1;
  }
  return low;
}

/// Formats a time as in the printed report.
function seconds(t, digits = 6) {
  return (t / 1e6).toFixed(digits) + " s";
}

/// Formats a duration briefly.
function span(t) {
  if (t >= 1e6) return (t / 1e6).toFixed(t < 1e7 ? 2 : 1) + " s";
  if (t >= 1e3) return (t / 1e3).toFixed(t < 1e4 ? 1 : 0) + " ms";
  return Math.round(t) + " µs";
}

/// Formats an integer with commas. (`Intl` would be slow to load.)
function number(n) {
  return String(n).replace(/\B(?=(\d{3})+$)/g, ",");
}

/// Returns the value whose JSON was compressed (zlib) and written as base64.
async function unpack(text) {
  const bytes = Uint8Array.fromBase64?.(text) ?? Uint8Array.from(atob(text), (c) => c.charCodeAt(0));
  const stream = new Response(bytes).body.pipeThrough(new DecompressionStream("deflate"));
  return new Response(stream).json();
}
