// Draws the data that page.cc writes. Texts reach the page only through textContent and fillText.
//
// A table is a flat array of integers with the columns that are named below. Times are nanoseconds, or positions in a
// history; an end of -1 means that the span is still open.
'use strict';
const data = JSON.parse(document.getElementById('data').textContent);
const $ = (id) => document.getElementById(id);

// A column that starts with $ refers to data.texts.
function table(name, columns) {
  const cells = data[name] || [];
  const keys = columns.map((column) => column.replace('$', ''));
  const rows = [];
  for (let at = 0; at < cells.length; at += columns.length) {
    const row = {};
    columns.forEach((column, i) => { row[keys[i]] = column[0] === '$' ? data.texts[cells[at + i]] : cells[at + i]; });
    rows.push(row);
  }
  return rows;
}

const ROUTINE = 1, SLICE = 2, VIOLATION = 4, LOST = 8, CONTEXT = 16, CLUSTER = 32;
const FAULT_KINDS = ['network', 'down', 'paused', 'disk', 'clock', 'other'];
const COLOURS = {
  leader: '#3fa66a', candidate: '#f2c94c', 'pre-candidate': '#f9e7ae', follower: '#bcd6f0', down: '#4b5563', paused: '#a3acb9',
  strong: '#e6eaef', eventual: '#a7e8e0', switching: '#f5b5d5', network: '#f08c7d', disk: '#b69cf0', clock: '#d9b382',
  watch: '#cfd4fb', lease: '#dbe8a6', ok: '#a9dcb8', fail: '#d4d9df', unknown: '#fbd9a5', slice: '#f59e0b', violation: '#d92d20',
};
const isRun = data.kind === 'run';
// A page about users' programs puts them and their keys above the nodes, and shows Raft only on request.
const isOfPrograms = data.subject === 'programs';
const PROGRAM_COLOURS = {
  ok: COLOURS.ok, error: COLOURS.fail, unknown: COLOURS.unknown, 'pause or kill': '#f5b5d5', other: '#eceff3',
  value: '#cfd4fb', 'value with TTL': '#dbe8a6',
};
const frames = table('frames', ['from', 'to', 'sender', 'receiver', 'flags', '$text', '$groups']);
const faults = table('faults', ['from', 'to', 'kind', 'nodes', '$text']);
const operations = table('operations', ['from', 'to', '$client', 'node', 'flags', '$request', '$result', '$group']);
if (isOfPrograms) operations.sort((a, b) => a.from - b.from);
const programNames = new Map(table('programs', ['$label', '$name']).map(({label, name}) => [label, name]));
const nameOfClient = (label) => programNames.get(label) || label;
const zones = table('zones', ['$name']).map(({name}) => name);  // of the nodes, from n1
const nameOfNode = (node) => zones.length ? `n${node} (${zones[node - 1]})` : `n${node}`;
const steps = isRun ? table('steps', ['event', 'at', 'node', 'flags', '$text', '$groups'])
  : operations.map((op) => ({event: op.client, at: op.from, node: 0, flags: op.flags, text: op.request, groups: ''}));
const lanes = table('lanes', ['from', 'to', 'kind', '$title', '$group']).map((lane) => ({...lane, kind: ['watch', 'lease'][lane.kind], events: []}));
for (const {lane, step, text} of table('lane_events', ['lane', 'step', '$text'])) lanes[lane].events.push({step: steps[step], text});
for (const lane of lanes) lane.text = `${lane.title} ${lane.events[0].text}`;
const states = new Map();  // by group, then by node: [{step, text}]
for (const state of table('states', ['step', 'node', '$group', '$text'])) {
  if (!states.has(state.group)) states.set(state.group, []);
  (states.get(state.group)[state.node] ||= []).push(state);
}
const nodeCount = steps.reduce((most, step) => Math.max(most, step.node), 0);
const hasSlice = steps.some((step) => step.flags & SLICE);
const end = [...faults, ...operations].reduce((last, span) => Math.max(last, isRun ? span.from : span.to + 1), steps.length ? steps.at(-1).at : 1);
for (const span of [...faults, ...operations, ...lanes]) span.to = span.to < 0 ? end : Math.min(span.to, end);
for (const fault of faults) fault.kind = FAULT_KINDS[fault.kind];
for (const op of operations) op.text = op.result ? `${op.request} → ${op.result}` : op.request;
const keys = new Map();  // by name: its values, each until it expires or the next one comes
for (const value of table('values', ['$key', 'from', 'expires', 'flags', '$writer', '$value', '$command', '$remark'])) {
  if (!keys.has(value.key)) keys.set(value.key, []);
  const previous = keys.get(value.key).at(-1);
  if (previous) previous.to = Math.min(previous.to, value.from);
  value.to = Math.max(value.from, Math.min(value.expires || end, end));
  keys.get(value.key).push(value);
}

// The number of leading items for which `test` holds.
function countWhile(items, test) {
  let low = 0;
  for (let high = items.length; low < high;) {
    const middle = (low + high) >> 1;
    if (test(items[middle])) low = middle + 1; else high = middle;
  }
  return low;
}

function timeText(at, digits = 6) {
  if (isOfPrograms && digits === 3) at -= at % 1e6;  // as in the story
  return isRun ? `${(at / 1e9).toFixed(digits)} s` : String(Math.round(at));
}

function parseState(text) {
  const words = text.split(' ');
  const state = {role: words[0], mode: 'strong'};
  for (let i = 1; i + 1 < words.length; i += 2) state[words[i]] = words[i + 1];
  return state;
}

function modeText(state) {
  return state.mode + (state.era ? ` era ${state.era}` : '') + (state.phase ? `, ${state.phase}` : '');
}

// ---- The axis maps times to positions. On the axis of steps, each moment gets space according to its importance.

let knots = [];  // [time, position], both ascending

function interpolate(value, from, to) {
  const i = Math.max(1, Math.min(knots.length - 1, countWhile(knots, (knot) => knot[from] <= value)));
  const [a, b] = [knots[i - 1], knots[i]];
  return a[to] + (b[to] - a[to]) * (value - a[from]) / (b[from] - a[from]);
}
const positionOf = (at) => interpolate(at, 0, 1);
const timeOf = (position) => interpolate(position, 1, 0);

function buildAxis() {
  const moments = isRun ? steps : operations.flatMap((op) => [{at: op.from, flags: op.flags}, {at: op.to, flags: op.flags}]);
  const plain = (moment) => isOfPrograms && moment.flags & (CLUSTER | ROUTINE) ? 0.002 : moment.flags & (ROUTINE | CONTEXT) ? 0.15 : 1;
  const inSlice = moments.filter((moment) => moment.flags & SLICE).length;
  const sliceWeight = Math.max(2, moments.reduce((sum, moment) => sum + plain(moment), 0) / Math.max(inSlice, 1));
  const weights = new Map([[0, 0.15], [Math.max(end, 1), 0.15]]);
  // A command of a program is drawn from its beginning, and needs space for its text.
  for (const op of isOfPrograms ? operations : []) weights.set(op.from, 1);
  for (const moment of moments) {
    weights.set(moment.at, Math.max(weights.get(moment.at) || 0, moment.flags & SLICE ? sliceWeight : plain(moment)));
  }
  let position = 0;
  knots = [...weights].sort((a, b) => a[0] - b[0]).map(([at, weight]) => [at, (position += weight) - weight / 2]);
  if ($('axis').value === 'time') knots = [[0, 0], [Math.max(end, 1), position]];
  for (const step of steps) step.x = positionOf(step.at);
  for (const spans of [frames, faults, operations, lanes, ...keys.values()]) spans.forEach(place);
}

function place(span) {
  span.x0 = positionOf(span.from);
  span.x1 = positionOf(span.to);
}

// ---- Lanes

const LEFT = isOfPrograms || zones.length ? 120 : 54, AXIS = 22, STRIP = 12, ROLE = 20, ROW = isRun && !isOfPrograms ? 17 : 24;
const gap = () => !isRun || (isOfPrograms && !$('show-frames').checked) ? 8 : nodeCount <= 3 ? 34 : nodeCount <= 5 ? 22 : 14;
const strips = {};  // offsets within a node's lane
let laneHeight = 0;
for (const name of ['network', 'role', 'mode', 'disk', 'clock']) {
  if (name !== 'role' && name !== 'mode' && !faults.some((fault) => fault.kind === name)) continue;
  strips[name] = laneHeight;
  laneHeight += name === 'role' ? ROLE : STRIP;
}
let nodesTop = AXIS + 16;
const laneTop = (node) => nodesTop + (node - 1) * (laneHeight + gap());
const laneMiddle = (node) => laneTop(node) + strips.role + ROLE / 2;

// Each client gets rows of its own, one for each overlapping operation. Among many clients only those of the slice do.
const rows = [];
{
  const clients = new Set(operations.map((op) => op.client));
  const named = new Set(operations.filter((op) => op.flags & SLICE).map((op) => op.client));
  const ownsRows = (client) => isOfPrograms || (isRun && clients.size <= 12) || (named.has(client) && named.size <= 30);
  const lanes = new Map();
  for (const op of operations) {
    const label = ownsRows(op.client) ? op.client : 'others';
    if (!lanes.has(label)) lanes.set(label, []);
    const lane = lanes.get(label);
    let row = lane.find((one) => one.operations.at(-1).to < op.from || (isOfPrograms && one.operations.at(-1).to === op.from));
    if (!row && lane.length < (label === 'others' ? 8 : 4)) lane.push(row = {label: lane.length ? '' : nameOfClient(label), operations: []});
    (row || lane.at(-1)).operations.push(op);
  }
  const order = (label) => label === 'others' ? Infinity : Number(label.slice(1));
  for (const label of [...lanes.keys()].sort((a, b) => order(a) - order(b))) rows.push(...lanes.get(label));
}

let roleSpans = [], modeSpans = [], laneRows = [];  // of the selected namespace

// Watch streams share rows as far as they do not overlap, and so do leases.
function packLanes(kind) {
  const packed = [];
  for (const lane of lanes.filter((one) => one.kind === kind && one.group === $('group').value)) {
    let row = packed.find((one) => one.lanes.at(-1).to < lane.from);
    if (!row && packed.length < 16) packed.push(row = {label: packed.length ? '' : kind, lanes: []});
    (row || packed.at(-1)).lanes.push(lane);
  }
  return packed;
}

function buildSpans() {
  const spansOf = (describe) => (states.get($('group').value) || []).flatMap((history, node) => {
    const spans = [];
    for (const {step, text} of history) {
      const [label, colour] = describe(parseState(text));
      if (spans.length && spans.at(-1).text === label) continue;
      if (spans.length) spans.at(-1).to = steps[step].at;
      spans.push({node, from: steps[step].at, to: end, text: label, colour});
    }
    return spans;
  });
  roleSpans = spansOf((state) => [`${state.role}, term ${state.term}`, COLOURS[state.role]]);
  modeSpans = spansOf((state) => [modeText(state), COLOURS[state.phase ? 'switching' : state.mode]]);
  [...roleSpans, ...modeSpans].forEach(place);
  laneRows = [...packLanes('watch'), ...packLanes('lease')];
}

// ---- Drawing

const canvas = $('picture');
const pen = canvas.getContext('2d');
const view = {x0: 0, x1: 1, width: 0, height: 0, cursor: 0};
let shapes = [];  // what the pointer can be over: {text, distance(x, y)}
const pixelOf = (position) => LEFT + (position - view.x0) / (view.x1 - view.x0) * (view.width - LEFT);
const positionAt = (pixel) => view.x0 + (pixel - LEFT) / (view.width - LEFT) * (view.x1 - view.x0);
const isInView = (span) => span.x1 >= view.x0 && span.x0 <= view.x1;

function label(text, x, y, room, colour = '#1f2933') {
  const letters = Math.floor(room / 6.1);
  if (letters < 4) return;
  pen.fillStyle = colour;
  pen.fillText(text.length > letters ? `${text.slice(0, letters - 1)}…` : text, x, y);
}

// Returns its left edge and width, or nothing if it is out of view.
function bar(span, y, height, colour, tip = span.text) {
  if (!isInView(span)) return null;
  const x = Math.max(pixelOf(span.x0), LEFT);
  const width = Math.max(Math.min(pixelOf(span.x1), view.width) - x, 2);
  pen.fillStyle = colour;
  pen.fillRect(x, y, width, height);
  shapes.push({text: tip, distance: (px, py) => px >= x - 1 && px <= x + width + 1 && py >= y && py <= y + height ? 4 : Infinity});
  return {x, width};
}

function labelledBar(span, y, height, colour, ink) {
  const drawn = bar(span, y, height - 1, colour);
  if (drawn) label(span.text, drawn.x + 3, y + height / 2, drawn.width - 4, ink);
}

function line(x0, y0, x1, y1, colour, width = 1) {
  pen.strokeStyle = colour;
  pen.lineWidth = width;
  pen.beginPath();
  pen.moveTo(x0, y0);
  pen.lineTo(x1, y1);
  pen.stroke();
}

function drawAxis() {
  const span = timeOf(view.x1) - timeOf(view.x0);
  for (let x = LEFT + 8; x < view.width - 70; x += 120) {
    const at = timeOf(positionAt(x));
    if (at < 0 || at > end) continue;
    line(x + 0.5, AXIS - 6, x + 0.5, view.height, '#eef1f4');
    label(timeText(at, span < 5e7 ? 6 : 3), x + 3, 10, 110, '#616e7c');
  }
}

function drawNodes() {
  const shown = faults.filter((fault) => isInView(fault) && ($('show-faults').checked || fault.kind === 'down'));
  const eachNode = (fault, paint) => {
    for (let node = 1; node <= nodeCount; ++node) if (!fault.nodes || fault.nodes >> node & 1) paint(laneTop(node));
  };
  for (const fault of shown.filter((one) => one.kind in strips)) {
    eachNode(fault, (top) => {
      bar(fault, top - 2, laneHeight + 3, `${COLOURS[fault.kind]}30`);
      labelledBar(fault, top + strips[fault.kind], STRIP, COLOURS[fault.kind]);
    });
  }
  for (const span of roleSpans) labelledBar(span, laneTop(span.node) + strips.role, ROLE, span.colour);
  for (const span of modeSpans) labelledBar(span, laneTop(span.node) + strips.mode, STRIP, span.colour, '#52606d');
  for (const fault of shown.filter((one) => one.kind === 'down' || one.kind === 'paused')) {
    eachNode(fault, (top) => labelledBar(fault, top + strips.role, ROLE + STRIP, COLOURS[fault.kind], '#fff'));
  }
}

function drawArrow(frame, colour, width, hasHead) {
  const [x0, y0] = [pixelOf(frame.x0), laneMiddle(frame.sender)];
  const down = Math.sign(frame.receiver - frame.sender);
  const reach = frame.flags & LOST ? 0.55 : 1;
  const [x1, y1] = [x0 + (pixelOf(frame.x1) - x0) * reach, y0 + (laneMiddle(frame.receiver) - down * ROLE / 2 - y0) * reach];
  const top = y0 + down * ROLE / 2;
  line(x0, top, x1, y1, colour, width);
  const angle = Math.atan2(y1 - top, x1 - x0);
  for (const side of hasHead ? [-1, 1] : []) {
    if (frame.flags & LOST) line(x1 - 3, y1 - 3 * side, x1 + 3, y1 + 3 * side, colour, width);
    else line(x1, y1, x1 - 7 * Math.cos(angle + side * 0.4), y1 - 7 * Math.sin(angle + side * 0.4), colour, width);
  }
  const length = Math.hypot(x1 - x0, y1 - top) || 1;
  shapes.push({
    text: `n${frame.sender} → n${frame.receiver}${frame.flags & LOST ? ', lost' : ''}: ${frame.text}`,
    distance: (x, y) => (y - top) * (y - y1) > 0 ? Infinity : Math.abs((x - x0) * (y1 - top) - (y - top) * (x1 - x0)) / length,
  });
}

// In a dense view, each link gets one arrow per few pixels.
function drawFrames() {
  const visible = selection.frames.filter(isInView);
  const isDense = visible.length > 600;
  const bucket = isDense ? Math.max(3, view.width * nodeCount * nodeCount / 2500) : 0.5;
  const taken = new Set();
  for (const frame of visible.filter((one) => !(one.flags & SLICE))) {
    const key = Math.floor(pixelOf(frame.x1) / bucket) * 4096 + frame.sender * 128 + frame.receiver * 2 + (frame.flags & LOST ? 1 : 0);
    if (taken.has(key)) continue;
    taken.add(key);
    drawArrow(frame, (frame.flags & LOST ? '#d92d20' : '#52606d') + (isDense ? '28' : hasSlice ? '60' : 'a0'), 1, !isDense);
  }
  for (const frame of visible.filter((one) => one.flags & SLICE)) drawArrow(frame, '#b45309', 1.5, true);
}

function drawSteps() {
  const taken = new Set();
  let labelled = -Infinity;
  if (isOfPrograms && !$('show-frames').checked) return;
  for (const step of selection.steps.filter((one) => one.node && one.x >= view.x0 && one.x <= view.x1)) {
    const [x, y] = [pixelOf(step.x), laneTop(step.node) + strips.role];
    const key = Math.floor(x / 2) * 64 + step.node;
    if (!(step.flags & SLICE) && taken.has(key)) continue;
    taken.add(key);
    shapes.push({text: `event ${step.event}: ${step.text}`, distance: (px, py) => Math.hypot(px - x, py - y) - 3});
    if (!(step.flags & SLICE)) {
      pen.fillStyle = '#1f293370';
      pen.fillRect(x, y, 1, 3);
      continue;
    }
    pen.fillStyle = COLOURS[step.flags & VIOLATION ? 'violation' : 'slice'];
    pen.beginPath();
    pen.arc(x, y, step.flags & VIOLATION ? 7 : 4.5, 0, 7);
    pen.fill();
    if (x - labelled < 30) continue;
    label(String(step.event), x + 6, y - 7, 60, '#92400e');
    labelled = x;
  }
}

function colourOf(op) {
  if (!isRun) return op.flags & VIOLATION ? '#fbb4ad' : op.flags & SLICE ? '#fcd98d' : '#eceff3';
  if (isOfPrograms) return PROGRAM_COLOURS[op.result.split(/[ :]/)[0] || (op.request.startsWith('is ') ? 'pause or kill' : 'other')];
  return COLOURS[op.result.startsWith('ok') ? 'ok' : op.result.startsWith('fail') ? 'fail' : 'unknown'];
}

function drawOperations(top) {
  rows.forEach((row, i) => {
    const y = top + i * ROW;
    const visible = row.operations.filter((op) => op.isSelected && isInView(op));
    let covered = -Infinity;
    const drawn = [];
    for (const op of visible) {
      if (pixelOf(op.x1) < covered + 1 && !(op.flags & SLICE)) continue;
      const box = bar(op, y, ROW - 3, colourOf(op), `${nameOfClient(op.client)}${op.node ? ` at n${op.node}` : ''}: ${op.text}`);
      covered = box.x + box.width;
      drawn.push({op, ...box});
    }
    drawn.forEach(({op, x, width}, j) => {
      const isCulprit = op.flags & VIOLATION || (isRun && violation && !violation.node && op.to === violation.at);
      if (op.flags & SLICE) {
        pen.strokeStyle = COLOURS[isCulprit ? 'violation' : 'slice'];
        pen.lineWidth = isCulprit ? 2 : 1.25;
        pen.strokeRect(x, y, width, ROW - 3);
      }
      const before = j > 0 ? drawn[j - 1].x + Math.max(drawn[j - 1].width, 6.1 * drawn[j - 1].op.text.length + 12) : LEFT;
      const room = (drawn[j + 1]?.x ?? view.width) - x - 6;
      const needs = 6.1 * op.text.length;
      // The last operation before a violation ends at the edge, so its text may start to the left of it.
      const start = needs > room && j + 1 === drawn.length && x - needs - 4 > before ? x - needs - 4 : x + 3;
      label(op.text, start, y + ROW / 2 - 1, start < x ? needs + 7 : room, op.flags & CONTEXT ? '#8792a0' : '#1f2933');
    });
  });
}

function drawKeys(top) {
  [...keys.values()].forEach((values, i) => {
    const y = top + i * ROW;
    let covered = -Infinity;
    for (const value of values.filter((one) => one.value && isInView(one))) {
      if (pixelOf(value.x1) < covered + 1 && !(value.flags & SLICE)) continue;
      const expiry = value.expires ? `, expires at ${timeText(value.expires, 3)}` : '';
      const tip = `${value.key} = ${value.value}${expiry}${value.writer && `; ${value.writer} ran ${value.command}`}${value.remark && `; ${value.remark}`}`;
      const {x, width} = bar(value, y, ROW - 3, PROGRAM_COLOURS[value.expires ? 'value with TTL' : 'value'], tip);
      covered = x + width;
      pen.strokeStyle = value.flags & SLICE ? COLOURS.slice : '#fff';
      pen.lineWidth = 1.25;
      pen.strokeRect(x, y, width, ROW - 3);
      label(width > 6.1 * (value.value.length + 5) || value.value.length > 8 ? `${value.writer} ${value.value}` : value.value, x + 3, y + ROW / 2 - 1, width - 2);
    }
  });
}

// A tick under the bar's text marks each event. Ticks that overlap share one tip.
function drawLane(lane, y) {
  labelledBar(lane, y, STRIP, COLOURS[lane.kind]);
  let covered = -Infinity;
  for (const {step, text} of lane.events) {
    const x = pixelOf(step.x);
    const isInSlice = step.flags & SLICE;
    if (x < LEFT || x > view.width) continue;
    const tip = `event ${step.event}, ${lane.title}: ${text}`;
    const isCovered = x < covered + 2;
    if (isCovered && shapes.at(-1).text.length < 600) shapes.at(-1).text += `; ${tip}`;
    if (isCovered && !isInSlice) continue;
    covered = x;
    pen.fillStyle = isInSlice ? COLOURS[step.flags & VIOLATION ? 'violation' : 'slice'] : '#52606d';
    pen.fillRect(x - 1, y + STRIP - 2, isInSlice ? 3 : 2, 6);
    if (!isCovered) shapes.push({text: tip, distance: (px, py) => py >= y && py < y + ROW ? Math.abs(px - x) : Infinity});
  }
}

function draw() {
  const showsClients = $('show-clients').checked;
  const shownLanes = showsClients ? laneRows : [];
  const clientsHeight = showsClients ? (laneRows.length + rows.length + keys.size) * ROW : 0;
  nodesTop = AXIS + 16 + (isOfPrograms ? clientsHeight + 8 : 0);
  const nodesBottom = laneTop(nodeCount + 1) - gap() / 2;
  const lanesTop = isOfPrograms ? AXIS + 12 : nodesBottom;
  const rowsTop = lanesTop + shownLanes.length * ROW;
  const scale = window.devicePixelRatio;
  view.width = canvas.clientWidth;
  view.height = nodesBottom + (isOfPrograms ? 0 : clientsHeight) + 6;
  canvas.style.height = `${view.height}px`;
  [canvas.width, canvas.height] = [view.width * scale, view.height * scale];
  pen.scale(scale, scale);
  pen.font = '10px ui-monospace, "DejaVu Sans Mono", monospace';
  pen.textBaseline = 'middle';
  shapes = [];
  drawAxis();
  drawNodes();
  if ($('show-frames').checked) drawFrames();
  shownLanes.forEach((row, i) => row.lanes.filter(isInView).forEach((lane) => drawLane(lane, lanesTop + i * ROW)));
  if (showsClients) drawOperations(rowsTop);
  if (showsClients) drawKeys(rowsTop + rows.length * ROW);
  if (isRun && data.verdict === 'fail') {
    const x = pixelOf(positionOf(violation ? violation.at : end));
    line(x, AXIS - 4, x, view.height, COLOURS.violation, 2);
    label(isOfPrograms ? '  failure' : 'violation', x - 59, AXIS + 2, 60, COLOURS.violation);
  }
  drawSteps();
  const cursor = steps[view.cursor];
  if (cursor) {
    pen.setLineDash([4, 3]);
    line(pixelOf(cursor.x), AXIS - 4, pixelOf(cursor.x), view.height, '#2563eb');
    pen.setLineDash([]);
  }
  pen.fillStyle = '#f7f8fa';
  pen.fillRect(0, 0, LEFT, view.height);
  pen.font = 'bold 12px system-ui, sans-serif';
  for (let node = 1; node <= nodeCount; ++node) label(nameOfNode(node), 8, laneMiddle(node), zones.length ? LEFT - 16 : LEFT);
  const labels = [...[...laneRows, ...rows].map((row) => row.label), ...keys.keys()];
  if (showsClients) labels.forEach((text, i) => label(text, 8, lanesTop + i * ROW + ROW / 2 - 1, keys.size ? LEFT - 16 : LEFT));
  canvas.dataset.span = timeOf(view.x1) - timeOf(view.x0);
}

let isDrawPending = false;
function drawSoon() {
  if (isDrawPending) return;
  isDrawPending = true;
  requestAnimationFrame(() => {
    isDrawPending = false;
    draw();
  });
}

// ---- Filters, the list of steps and the cursor

const MAX_LISTED = 200;
const selection = {steps: [], frames: [], listed: []};
steps.forEach((step, index) => { step.index = index; });
const violation = steps.find((step) => step.flags & VIOLATION);

function element(tag, text, parent) {
  const made = parent.appendChild(document.createElement(tag));
  made.textContent = text;
  return made;
}

function select() {
  const wanted = $('filter').value.toLowerCase();
  const group = $('group').value;
  const showsRoutine = $('show-routine').checked;
  const matches = (text) => !wanted || text.toLowerCase().includes(wanted);
  // A search covers all namespaces.
  const isInGroup = ({flags, groups}) => wanted || flags & SLICE || !groups || groups.split(',').includes(group);
  const passes = (item) => (showsRoutine || !(item.flags & ROUTINE)) && (item.flags & ROUTINE || isInGroup(item));
  const showsCluster = !isOfPrograms || $('show-frames').checked;
  $('cluster').hidden = !showsCluster;
  selection.steps = steps.filter((step) => (showsCluster || !(step.flags & CLUSTER)) && passes(step) && (!wanted || matches(`${step.event} n${step.node} ${step.text}`)));
  selection.frames = frames.filter((frame) => passes(frame) && matches(frame.text));
  for (const op of operations) op.isSelected = isInGroup({flags: op.flags, groups: op.group}) && (!wanted || matches(`${op.client} ${op.text}`));
  selection.listed = $('list').value === 'slice' ? selection.steps.filter((step) => step.flags & SLICE) : selection.steps;
  $('count').textContent = `${selection.listed.length} of ${steps.length}`;
  showCursor();
}

function showList() {
  const at = countWhile(selection.listed, (step) => step.index < view.cursor);
  const first = Math.max(0, Math.min(at - MAX_LISTED / 2, selection.listed.length - MAX_LISTED));
  $('steps').replaceChildren();
  selection.listed.slice(first, first + MAX_LISTED).forEach((step) => {
    const row = element('tr', '', $('steps'));
    for (const text of [step.event, timeText(step.at, isOfPrograms ? 3 : 6), step.node ? `n${step.node}` : '', step.text]) element('td', text, row);
    const classes = {slice: step.flags & SLICE, violation: step.flags & VIOLATION, routine: step.flags & (ROUTINE | CONTEXT), current: step.index === view.cursor};
    row.className = Object.keys(classes).filter((name) => classes[name]).join(' ');
    row.onclick = () => moveCursor(step);
  });
  const row = $('steps').children[Math.min(at, selection.listed.length - 1) - first];
  const scroller = $('scroller');
  if (row && (row.offsetTop < scroller.scrollTop || row.offsetTop + row.offsetHeight > scroller.scrollTop + scroller.clientHeight)) {
    scroller.scrollTop = row.offsetTop - scroller.clientHeight / 2;
  }
}

function showCursor() {
  const step = steps[view.cursor];
  showList();
  drawSoon();
  if (!step) return;
  $('cursor').textContent = isRun ? `${$('group').value} after event ${step.event}, at ${timeText(step.at)}` : `Open at position ${step.at}`;
  const activeFaults = faults.filter((fault) => fault.from <= step.at && (step.at < fault.to || fault.to === end));
  $('states').replaceChildren();
  for (let node = 1; node <= nodeCount; ++node) {
    const history = (states.get($('group').value) || [])[node] || [];
    const latest = history[countWhile(history, (state) => state.step <= view.cursor) - 1];
    const halted = activeFaults.find((fault) => fault.nodes >> node & 1 && (fault.kind === 'down' || fault.kind === 'paused'));
    const state = latest ? parseState(latest.text) : {role: 'absent'};
    const {role, term, last, commit, applied, mode, era, phase, ...other} = state;
    const row = element('tr', '', $('states'));
    row.className = halted ? 'down' : '';
    const rest = Object.entries(other).map((pair) => pair.join(' ')).join(', ');
    for (const text of [nameOfNode(node), halted ? halted.kind : role, term, last, commit, applied, mode && modeText(state), rest]) element('td', text ?? '', row);
  }
  $('active').replaceChildren();
  const open = operations.filter((op) => op.from <= step.at && step.at <= op.to).map((op) => `${op.client}: ${op.text}`);
  const openLanes = laneRows.flatMap((row) => row.lanes).filter((lane) => lane.events[0].step.index <= step.index && step.at <= lane.to)
    .map((lane) => `${lane.title}: ${lane.events.findLast((event) => event.step.index <= step.index).text}`);
  for (const text of [...activeFaults.map((fault) => fault.text), ...openLanes, ...open].slice(0, MAX_LISTED)) element('li', text, $('active'));
}

function moveCursor(step) {
  view.cursor = step.index;
  if (step.x < view.x0 || step.x > view.x1) show(step.x - (view.x1 - view.x0) / 2, view.x1 - view.x0);
  showCursor();
}

// ---- Zoom and pan

function show(from, length) {
  const [first, last] = [knots[0][1], knots.at(-1)[1]];
  const margin = (last - first) * 0.03;
  length = Math.min(Math.max(length, (last - first) * 1e-9), last - first + 2 * margin);
  view.x0 = Math.min(Math.max(from, first - margin), last + margin - length);
  view.x1 = view.x0 + length;
  drawSoon();
}

function zoom(factor, around) {
  const cursor = steps[view.cursor]?.x;
  around ??= cursor >= view.x0 && cursor <= view.x1 ? cursor : (view.x0 + view.x1) / 2;
  show(around - (around - view.x0) * factor, (view.x1 - view.x0) * factor);
}

function fitSlice() {
  const positions = isRun ? steps.filter((step) => step.flags & SLICE).map((step) => step.x)
    : operations.filter((op) => op.flags & SLICE).flatMap((op) => [op.x0, op.x1]);
  if (!positions.length) return show(-Infinity, Infinity);
  const first = positions.reduce((a, b) => Math.min(a, b));
  const length = Math.max(positions.reduce((a, b) => Math.max(a, b)) - first, 1);
  return show(first - length * 0.04, length * 1.08);
}

let drag = null;
canvas.onpointerdown = (event) => {
  drag = {x: event.offsetX, x0: view.x0, moved: false};
  canvas.setPointerCapture(event.pointerId);
};
canvas.onpointermove = (event) => {
  if (drag && (drag.moved ||= Math.abs(event.offsetX - drag.x) > 3)) {
    show(drag.x0 - (positionAt(event.offsetX) - positionAt(drag.x)), view.x1 - view.x0);
  }
  let [nearest, least] = [null, 4];
  for (const shape of drag ? [] : shapes) {
    const distance = shape.distance(event.offsetX, event.offsetY);
    if (distance <= least) [nearest, least] = [shape, distance];
  }
  const tip = $('tip');
  tip.hidden = !nearest;
  tip.textContent = nearest ? nearest.text : '';
  tip.style.left = `${Math.max(0, Math.min(event.clientX + 12, window.innerWidth - tip.offsetWidth - 24))}px`;
  tip.style.top = `${event.clientY + 14}px`;
};
canvas.onpointerup = (event) => {
  // Just past the pointer, so that a click on a step selects it.
  const index = Math.max(0, countWhile(steps, (step) => step.x <= positionAt(event.offsetX + 4)) - 1);
  if (drag && !drag.moved && steps.length) {
    view.cursor = index;
    showCursor();
  }
  drag = null;
};
canvas.onpointercancel = () => { drag = null; };
canvas.onpointerleave = () => { $('tip').hidden = true; };
canvas.addEventListener('wheel', (event) => {
  event.preventDefault();
  zoom(event.deltaY > 0 ? 1.3 : 1 / 1.3, positionAt(event.offsetX));
}, {passive: false});
document.onkeydown = (event) => {
  if (event.target.matches('input, select') || event.ctrlKey || event.metaKey || event.altKey) return;
  const next = event.key === 'ArrowRight' ? selection.listed[countWhile(selection.listed, (step) => step.index <= view.cursor)]
    : event.key === 'ArrowLeft' && selection.listed[countWhile(selection.listed, (step) => step.index < view.cursor) - 1];
  if (next) moveCursor(next);
  if (event.key === '+' || event.key === '-') zoom(event.key === '+' ? 0.5 : 2);
};
window.onresize = drawSoon;
$('zoom-in').onclick = () => zoom(0.5);
$('zoom-out').onclick = () => zoom(2);
$('fit-all').onclick = () => show(-Infinity, Infinity);
$('fit-slice').onclick = fitSlice;
$('axis').onchange = () => {
  const [from, to] = [timeOf(view.x0), timeOf(view.x1)];
  buildAxis();
  buildSpans();
  show(positionOf(from), positionOf(to) - positionOf(from));
};
$('group').onchange = () => {
  drawRequests();
  buildSpans();
  select();
};
for (const id of ['show-frames', 'show-routine', 'show-faults', 'show-clients', 'list', 'filter']) $(id).oninput = select;

// ---- Charts

function shape(tag, attributes, parent) {
  const made = parent.appendChild(document.createElementNS(parent.namespaceURI, tag));
  for (const [name, value] of Object.entries(attributes)) made.setAttribute(name, value);
  return made;
}

// The requests of the chosen namespace, by the interval in which they ended.
function requestIntervals(from) {
  const ended = operations.filter((op) => op.result && (isOfPrograms || op.group === $('group').value));
  const count = Math.min(60, Math.max(10, ended.length >> 2));
  const width = Math.max(end - from, 1) / count;
  const intervals = Array.from({length: count}, (_, i) => ({from: from + i * width, width, latencies: [], failed: 0}));
  for (const op of ended) {
    const interval = intervals[Math.max(0, Math.min(count - 1, Math.floor((op.to - from) / width)))];
    if (op.result.startsWith('ok')) interval.latencies.push((op.to - op.from) / 1e6); else interval.failed += 1;
  }
  for (const interval of intervals) interval.latencies.sort((a, b) => a - b);
  return ended.length ? intervals : [];
}

// Rate and latency on a time axis, behind which the faults are shaded.
function drawRequests() {
  const MAX_FAULTS = 100, HEIGHT = 56, RATE_BASE = 66, LATENCY_BASE = 140;
  const from = steps.length ? steps[0].at : 0;
  const intervals = requestIntervals(from);
  const chart = $('requests').querySelector('svg');
  chart.replaceChildren();
  $('requests').hidden = !intervals.length;
  if (!intervals.length) return;
  const share = (span) => 89 * span / Math.max(end - from, 1);
  const x = (at) => `${8 + share(Math.max(at, from) - from)}%`;
  const label = (text, at, y, anchor) => { shape('text', {x: at, y, 'text-anchor': anchor}, chart).textContent = text; };
  for (const fault of [...faults].sort((a, b) => (b.to - b.from) - (a.to - a.from)).slice(0, MAX_FAULTS)) {
    const width = `${Math.max(share(fault.to - Math.max(fault.from, from)), 0.15)}%`;
    const band = shape('rect', {class: 'fault', x: x(fault.from), width, height: LATENCY_BASE, fill: COLOURS[fault.kind] || COLOURS.paused}, chart);
    shape('title', {}, band).textContent = fault.text;
  }
  const rate = (count) => Number((count * 1e9 / intervals[0].width).toPrecision(3));
  const busiest = Math.max(...intervals.map((one) => one.latencies.length + one.failed));
  const decades = Math.ceil(Math.log10(Math.max(10, ...intervals.map((one) => one.latencies.at(-1) || 0)))) + 1;
  const latencyY = (ms) => LATENCY_BASE - HEIGHT * (Math.log10(Math.max(ms, 0.1)) + 1) / decades;
  for (const [text, y] of [[`${rate(busiest)}/s`, RATE_BASE - HEIGHT], ['0/s', RATE_BASE],
    [`${10 ** (decades - 1)} ms`, LATENCY_BASE - HEIGHT], ['0.1 ms', LATENCY_BASE]]) {
    shape('line', {x1: x(from), x2: x(end), y1: y, y2: y, stroke: '#d9dee4'}, chart);
    label(text, '7.5%', y + 4, 'end');
  }
  for (let i = 0; i <= 4; i++) label(timeText(from + (end - from) * i / 4, 2), x(from + (end - from) * i / 4), LATENCY_BASE + 16, 'middle');
  for (const {from: at, width, latencies, failed} of intervals) {
    const group = shape('g', {}, chart);
    const bar = (count, below, fill) => count && shape('rect', {
      x: x(at), width: `${share(width) * 0.9}%`, y: RATE_BASE - HEIGHT * (count + below) / busiest, height: HEIGHT * count / busiest, fill,
    }, group);
    bar(latencies.length, 0, COLOURS.leader);
    bar(failed, latencies.length, COLOURS.violation);
    let text = `${timeText(at, 2)}: ${rate(latencies.length)}/s ok, ${rate(failed)}/s failed or unknown`;
    if (latencies.length) {
      const median = latencies[latencies.length >> 1], middle = x(at + width * 0.45);
      shape('line', {x1: middle, x2: middle, y1: latencyY(median), y2: latencyY(latencies.at(-1)), stroke: '#2563eb'}, group);
      shape('circle', {cx: middle, cy: latencyY(median), r: 3, fill: '#2563eb'}, group);
      text += `; median ${median.toFixed(1)} ms, slowest ${latencies.at(-1).toFixed(1)} ms`;
    }
    shape('title', {}, group).textContent = text;
    group.onclick = () => moveCursor(steps[Math.max(countWhile(steps, (step) => step.at <= at) - 1, 0)]);
  }
}

// The result of `quorate-sim why`.
function drawLikelihood(points) {
  const chart = $('likelihood').querySelector('svg');
  const last = Math.max(points.at(-1).at, 1);
  const x = (at) => `${5 + 91 * at / last}%`;
  const y = (percent) => 106 - percent;
  for (const percent of [0, 50, 100]) {
    shape('line', {x1: x(0), x2: x(last), y1: y(percent), y2: y(percent), stroke: '#d9dee4'}, chart);
    shape('text', {x: '4%', y: y(percent) + 4, 'text-anchor': 'end'}, chart).textContent = `${percent}%`;
    shape('text', {x: x(last * percent / 100), y: 121, 'text-anchor': 'middle'}, chart).textContent = timeText(last * percent / 100, 3);
  }
  points.forEach((point, i) => {
    const colour = point.flags & VIOLATION ? COLOURS.violation : '#2563eb';
    const before = points[Math.max(i - 1, 0)];
    shape('line', {x1: x(before.at), y1: y(before.percent), x2: x(point.at), y2: y(point.percent), stroke: colour, 'stroke-width': 2}, chart);
    const dot = shape('circle', {cx: x(point.at), cy: y(point.percent), r: point.text ? 5 : 3, fill: colour}, chart);
    shape('title', {}, dot).textContent = `${point.percent}% after ${timeText(point.at)}\n${point.text}`;
    dot.onclick = () => moveCursor(steps[Math.max(countWhile(steps, (step) => step.at <= point.at) - 1, 0)]);
  });
  $('likelihood-summary').textContent = data.likelihood_summary;
  $('likelihood').hidden = false;
}

// ---- The keys and the output of programs

function listValues(key, values) {
  element('h2', `Values of ${key}`, $('keys'));
  const scroller = element('div', '', $('keys'));
  scroller.className = 'scroller';
  const body = element('tbody', '', element('table', '', scroller));
  const notable = values.findLastIndex((value) => value.flags & SLICE);
  const first = Math.max(0, Math.min(notable < 0 ? Infinity : notable - MAX_LISTED / 2, values.length - MAX_LISTED));
  for (const value of values.slice(first, first + MAX_LISTED)) {
    const row = element('tr', '', body);
    const notes = [value.expires && `expires at ${timeText(value.expires, 3)}`, value.remark].filter(Boolean).join('; ');
    for (const text of [timeText(value.from, 3), value.writer, value.value || 'deleted', notes]) element('td', text, row);
    row.title = value.command;
    row.className = value.flags & SLICE ? 'slice' : '';
    row.onclick = () => moveCursor(steps[Math.max(countWhile(steps, (step) => step.at <= value.from) - 1, 0)]);
  }
  scroller.scrollTop = (body.querySelector('.slice') || body.lastChild).offsetTop - 40;
}

function showPrograms() {
  document.body.classList.add('programs');
  $('show-frames').checked = false;
  $('show-frames').nextElementSibling.textContent = 'Raft';
  $('show-routine').nextElementSibling.textContent = 'polls and heartbeats';
  $('fit-slice').textContent = $('list').options[0].text = 'Story';
  for (const [key, values] of keys) listValues(key, values);
  const outputs = new Map();
  for (const {program, text} of table('outputs', ['$program', '$text'])) outputs.set(program, `${outputs.get(program) || ''}${text}\n`);
  for (const [program, text] of outputs) {
    const details = element('details', '', $('outputs'));
    details.open = $('outputs').children.length <= 4;
    element('summary', `Output of ${program}`, details);
    element('pre', text, details);
  }
}

// ---- Start

document.title = data.title;
document.body.className = `${data.kind} ${data.verdict}`;
for (const id of ['title', 'headline', 'finding', 'footer']) $(id).textContent = data[id];
const conditions = new Map();
for (const {heading, text} of table('conditions', ['$heading', '$text'])) conditions.set(heading, [...conditions.get(heading) || [], text]);
for (const [heading, texts] of conditions) {
  element('dt', heading, $('conditions'));
  element('dd', texts.join(heading.endsWith('settings') ? '; ' : '\n'), $('conditions'));
}
if (data.likelihood) drawLikelihood(table('likelihood', ['at', 'percent', 'flags', '$text']));
if (isOfPrograms) showPrograms();
const NODE_COLOURS = ['leader', 'follower', 'down', 'paused', 'network'].map((name) => [name, COLOURS[name]]);
const legend = isOfPrograms ? [...Object.entries(PROGRAM_COLOURS), ...NODE_COLOURS] : isRun ? Object.entries(COLOURS)
  : [['in the counterexample', colourOf({flags: SLICE})], ['cannot be placed', colourOf({flags: VIOLATION})], ['concurrent', colourOf({flags: 0})]];
for (const [name, colour] of legend) {
  const item = element('span', '', $('legend'));
  element('i', '', item).style.background = colour;
  item.append(name);
}
for (const group of states.keys()) element('option', group, $('group')).selected = group === data.group;
if (!isRun) [$('list').options[0].text, $('list').options[1].text] = ['Counterexample', 'All operations'];
$('list').value = hasSlice ? 'slice' : 'all';
$('axis').value = hasSlice || isOfPrograms ? 'steps' : 'time';
$('list').options[0].disabled = $('fit-slice').disabled = !hasSlice;
view.cursor = violation ? violation.index : steps.length - 1;
if (isRun) drawRequests();
buildAxis();
buildSpans();
fitSlice();
select();
draw();
