/// Number of events shown before the cursor, and after it.
const AROUND = 25;

function drawEvents(app) {
  const tab = $("events");
  const { moments } = app.recording;
  const list = make("ul", "list");
  const middle = app.moment;
  const wanted = app.query.toLowerCase();
  let here = null;
  const shown = [];
  for (let i = middle, n = 0; i >= 0 && n < AROUND; i--) if (matches(moments[i], wanted)) (shown.unshift(moments[i]), n++);
  for (let i = middle + 1, n = 0; i < moments.length && n < AROUND; i++) if (matches(moments[i], wanted)) (shown.push(moments[i]), n++);
  for (const moment of shown) {
    const row = momentRow(app, moment);
    if (moment.i === middle) {
      row.classList.add("here");
      row.setAttribute("aria-current", "true");
      here = row;
    }
    list.append(row);
  }
  tab.replaceChildren(shown.length ? list : make("p", "hint", "Nothing found."));
  if (here) tab.scrollTop = here.offsetTop - tab.clientHeight / 2;
}

function matches(moment, wanted) {
  return !wanted || moment.text.toLowerCase().includes(wanted) || moment.recording.name(moment.server).toLowerCase() === wanted;
}

function momentRow(app, moment) {
  const who = moment.server === undefined ? "" : app.recording.name(moment.server);
  const row = make("li", "", make("time", "", seconds(moment.at)), make("span", "who", who), make("span", "", moment.text));
  row.addEventListener("click", () => app.stop(moment));
  return row;
}
